/* PostgreSQL's regular expressions (AREs), run by PCRE2. Only constructs whose meaning can be kept are accepted. Names are bytes, as
 * they are for PostgreSQL during a login. A compiled expression does not change: any thread may run it. */
#ifndef TANIST_CORE_HBA_REGEX_H
#define TANIST_CORE_HBA_REGEX_H

#include "replication/base/err.h"
#include "replication/base/str.h"

struct hba_regex;

/* Working memory of one thread. It begins zeroed, and the first run fills it. */
struct hba_regex_memory {
    void *match_data;
};

/* Compiles a pattern and puts it at the head of *list. Returns ERR_INVALID if it is malformed, and ERR_REFUSED if it has a construct
 * that is not supported. With capture it is for hba_regex_capture(), without for hba_regex_test(). */
int hba_regex_compile(struct hba_regex **list, const char *pattern, bool capture, struct err *e)
    MUST_CHECK;
/* Frees the whole list, which may be NULL. */
void hba_regex_free(struct hba_regex *list);

/* Returns 1 for a match, 0 for none, and a negative code if the limit of steps or memory was reached. */
int hba_regex_test(const struct hba_regex *r, const char *name, struct hba_regex_memory *m);
/* The same; *group becomes the part of name in the first parentheses. It is also an error if there is no such part, or if PostgreSQL
 * might choose another. */
int hba_regex_capture(const struct hba_regex *r, const char *name, struct hba_regex_memory *m,
                      struct slice *group);

void hba_regex_memory_fini(struct hba_regex_memory *m);

#endif
