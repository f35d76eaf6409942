/* A note calls a function on another thread, with a copy of its argument. Any thread may send one. */
#ifndef TANIST_CONTEXT_NOTE_H
#define TANIST_CONTEXT_NOTE_H

#include <stddef.h>

struct loop;

/* owner is the struct proxy or struct worker of the receiving loop. The copy is wiped after the call. */
typedef void note_fn(void *owner, const void *copy);

/* Returns false if the note is dropped, for lack of memory. */
bool note_send(struct loop *to, note_fn *fn, const void *data, size_t size);

#endif
