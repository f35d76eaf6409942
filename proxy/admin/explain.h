/* How a statement would be routed now, without running it. Manager's thread. */
#ifndef TANIST_PROXY_EXPLAIN_H
#define TANIST_PROXY_EXPLAIN_H

struct proxy;
struct table;

struct explain {
    const char *database, *user;
    const char *floor; /* of the session, as SHOW tanist.floor tells it; empty: none */
    /* For rules. Empty: no application_name, 127.0.0.1, the first listener. */
    const char *application, *address, *listener;
    const char *sql;
};

/* Rows of (item, value, explanation). */
void explain(struct proxy *p, const struct explain *x, struct table *out);

#endif
