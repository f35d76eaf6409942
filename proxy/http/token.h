/* The two tokens of HTTP: the full one from a file, and one that can only read. The second is derived
 * from the first, so one file renews both. Manager's thread; tokens_load uses files. */
#ifndef TANIST_PROXY_HTTP_TOKEN_H
#define TANIST_PROXY_HTTP_TOKEN_H

#include "replication/base/err.h"

struct config;

enum { TOKEN_MIN = 16, TOKEN_MAX = 255 };

/* Each text is followed by zeros. Zeroed: there are no tokens, and no request has one. */
struct tokens {
    char full[TOKEN_MAX + 1], reading[TOKEN_MAX + 1];
};

/* Reads http.token_file. If that is empty and HTTP is on, it reads http.token in state_dir, and
 * makes that file anew if it is missing or unfit. Where that fails too, it logs why and returns 0
 * without tokens, so that a full disk does not stop tanist. The caller wipes `out` after use. */
int tokens_load(const struct config *c, struct tokens *out, struct err *e) MUST_CHECK;

enum token_verdict { TOKEN_ABSENT = 0, TOKEN_WRONG, TOKEN_READING, TOKEN_FULL };

/* Judges the value of an Authorization header, or NULL. The time that it takes does not depend on
 * where the texts differ. */
enum token_verdict tokens_check(const struct tokens *t, const char *authorization);

#endif
