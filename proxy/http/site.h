/* Whether a browser may ask: guards against other web sites that use an operator's browser. Pure.
 *
 * A page of another site can make a browser send requests to any address that the browser reaches, and by DNS rebinding it can even
 * read the answers: then the name in the Host header is that of the page. Programs that are no browsers send neither Origin nor
 * Sec-Fetch-Site and are not concerned. */
#ifndef TANIST_PROXY_HTTP_SITE_H
#define TANIST_PROXY_HTTP_SITE_H

/* Header values; NULL: not sent. */
struct site_headers {
    const char *host, *origin, *fetch_site, *fetch_mode;
    bool reads; /* GET or HEAD: a link on another site may open a page here */
};

enum site_verdict {
    SITE_OK = 0,
    SITE_BAD_HOST,  /* neither an address, nor localhost, nor one of the names */
    SITE_BAD_OWNER, /* sent for a page of another site */
};

/* names: comma-separated, besides addresses and localhost. */
enum site_verdict site_check(const struct site_headers *h, const char *names);

#endif
