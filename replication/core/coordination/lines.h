/* Lines of "key value": the text of etcd's values (kv.h) and of the journal. Pure. */
#ifndef TANIST_CORE_LINES_H
#define TANIST_CORE_LINES_H

#include <stddef.h>
#include <stdint.h>

#include "replication/base/attrs.h"
#include "replication/base/str.h"

enum { LINES_MAX = 512 };

struct line {
    char key[LINES_MAX], value[LINES_MAX];
};

/* Takes the line from the text. False: there is none, or it is too long. */
bool line_next(struct slice *text, struct line *l) MUST_CHECK;
/* Is it this key, with a value of this kind? */
bool line_u64(const struct line *l, const char *key, uint64_t *out) MUST_CHECK;
bool line_text(const struct line *l, const char *key, char *out, size_t cap) MUST_CHECK;

/* For people: no harm in not knowing it. */
bool line_is_note(const struct line *l);

#endif
