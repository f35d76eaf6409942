/* Errors as values: a negative code plus bounded text. Pure.
 *
 * Fallible functions return int: 0, or a negative code of enum err_code (must be checked), and put
 * detail into a caller-owned struct err. Each layer may prefix the text once with err_wrap(). */
#ifndef TANIST_BASE_ERR_H
#define TANIST_BASE_ERR_H

#include "attrs.h"

enum err_code {
    ERR_NOMEM = -1,
    ERR_INVALID = -2, /* the caller's or user's value is wrong */
    ERR_PROTO = -3,   /* the peer broke its protocol */
    ERR_IO = -4,      /* a system call failed */
    ERR_EOF = -5,     /* the peer closed in order */
    ERR_TIMEOUT = -6,
    ERR_AUTH = -7,
    ERR_TLS = -8,
    ERR_LIMIT = -9, /* a stated bound was reached */
    ERR_NOTFOUND = -10,
    ERR_STATE = -11,   /* not possible in the present state */
    ERR_SERVER = -12,  /* a PostgreSQL server answered with an error */
    ERR_REFUSED = -13, /* policy says no; the text says why */
    ERR_CANCELED = -14,
    ERR_AGAIN = -15, /* would block; nothing was lost */
};

enum { ERR_TEXT_MAX = 256 };

struct err {
    int code;         /* 0 when no error */
    char sqlstate[6]; /* empty unless a server or the proxy gave one */
    char text[ERR_TEXT_MAX];
};

/* Sets code and text (truncated to fit), returns code. e may be NULL. */
int err_set(struct err *e, int code, const char *fmt, ...) PRINTF_LIKE(3, 4);

/* As err_set with strerror(errnum) appended: "text: No such file or directory". */
int err_errno(struct err *e, int errnum, const char *fmt, ...) PRINTF_LIKE(3, 4);

/* Prefixes the text: "prefix: text". Returns e->code (ERR_INVALID if e is NULL). */
int err_wrap(struct err *e, const char *fmt, ...) PRINTF_LIKE(2, 3);

void err_clear(struct err *e);

#endif
