/* Text that grows, up to a bound: bodies of HTTP answers. Not pure (malloc); one thread at a time.
 *
 * Beyond the bound or without memory nothing more is added and `failed` is set; the sender of the text checks that once, at the
 * end. */
#ifndef TANIST_PROXY_HTTP_OUTBUF_H
#define TANIST_PROXY_HTTP_OUTBUF_H

#include <stddef.h>

#include "replication/base/attrs.h"

enum { OUTBUF_MAX = 64 * 1024 * 1024 };

struct outbuf {
    char *p; /* heap; NULL while empty */
    size_t n, cap;
    bool failed;
};

void outbuf_add(struct outbuf *b, const char *p, size_t n);
void outbuf_adds(struct outbuf *b, const char *cstr);
void outbuf_addf(struct outbuf *b, const char *fmt, ...) PRINTF_LIKE(2, 3);
/* A JSON string with its quotes; NULL gives null. */
void outbuf_add_json(struct outbuf *b, const char *cstr);
void outbuf_fini(struct outbuf *b);

#endif
