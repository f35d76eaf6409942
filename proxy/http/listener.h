/* The listening socket and the token of a configuration. Not pure (files, sockets); manager's thread. */
#ifndef TANIST_PROXY_HTTP_LISTENER_H
#define TANIST_PROXY_HTTP_LISTENER_H

#include "replication/base/err.h"
#include "proxy/conf/proxy_conf.h"

struct inherited;

enum { TOKEN_MIN = 16, TOKEN_MAX = 255 };

struct token {
    char text[TOKEN_MAX + 1]; /* zeros behind it; empty: there is none */
};

/* Of the file's first line. No file: an empty token. */
int token_read(const char *file, bool group_readable, struct token *out, struct err *e) MUST_CHECK;

enum token_verdict { TOKEN_ABSENT = 0, TOKEN_WRONG, TOKEN_RIGHT };
/* The value of an Authorization header, or NULL. Takes the same time wherever they differ. */
enum token_verdict token_check(const struct token *t, const char *authorization);

/* Returns a socket that listens, or an error: one of had, if it is among them. beside: one of ours that will be closed and may have the same port, as with a change from
 * 127.0.0.1 to *; -1: none. */
int http_listener_open(const struct http_conf *c, struct inherited *had, int beside, struct err *e)
    MUST_CHECK;

#endif
