/* Input that could not be used yet: the cut beginning of a message, or requests that wait. Heap, only while not empty;
 * bounded by the owner. */
#ifndef TANIST_PROXY_INBUF_H
#define TANIST_PROXY_INBUF_H

#include <stddef.h>
#include <stdint.h>

#include "replication/base/attrs.h"

struct inbuf {
    uint8_t *p;
    size_t n, cap;
};

/* Room for `more` bytes behind the n; NULL without memory. */
uint8_t *inbuf_room(struct inbuf *b, size_t more) MUST_CHECK;
/* Adds n bytes that were written into that room. */
static inline void inbuf_wrote(struct inbuf *b, size_t n)
{
    b->n += n;
}
/* Returns the content, which the caller then owns, and leaves the buffer empty. */
static inline struct inbuf inbuf_take(struct inbuf *b)
{
    const struct inbuf content = *b;
    *b = (struct inbuf){0};
    return content;
}
/* Replaces the content by p[n], which may lie inside the buffer; n == 0 frees it. */
bool inbuf_keep(struct inbuf *b, const uint8_t *p, size_t n) MUST_CHECK;
/* Puts p[n] in front. */
bool inbuf_prepend(struct inbuf *b, const uint8_t *p, size_t n) MUST_CHECK;
void inbuf_free(struct inbuf *b);

#endif
