/* The link that opens the dashboard. Pure. */
#ifndef TANIST_PROXY_HTTP_DASHBOARD_LINK_H
#define TANIST_PROXY_HTTP_DASHBOARD_LINK_H

struct http_conf;
struct strbuf;

/* Appends the link, with the token in its fragment, which browsers send to no server. A link without
 * TLS always leads to loopback, because the page sends no token in clear to another host. Appends to
 * `advice` how a browser on another host gets there, if the link alone is not enough. */
void dashboard_link(const struct http_conf *c, const char *token, struct strbuf *link,
                    struct strbuf *advice);

#endif
