/* The text of the council's registers: lines of "key value". A reader knows every key it is given or refuses the text: another
 * version's register is no register of ours. Only keys that begin with "note." are optional: a version that does not know one skips it. */
#ifndef TANIST_CORE_COUNCIL_TEXT_H
#define TANIST_CORE_COUNCIL_TEXT_H

#include "replication/base/str.h"
#include "council.h"

struct council_office {
    char name[TOPO_NAME_MAX]; /* empty: free */
    uint64_t boot, term;
    usec_t held;             /* for so long */
    enum quorum_reason safe; /* would a failover lose nothing? */
};

void council_write_state(const struct council_state *s, struct strbuf *b);
bool council_read_state(const char *text, struct council_state *out) MUST_CHECK;

void council_write_office(const struct council_office *o, struct strbuf *b);
bool council_read_office(const char *text, struct council_office *out) MUST_CHECK;

/* heard_at is written as an age, and read by the reader's clock. */
void council_write_member(const struct council_member *m, usec_t now, struct strbuf *b);
bool council_read_member(const char *text, usec_t now, struct council_member *out) MUST_CHECK;

/* An empty text is no roster. */
void council_write_roster(const struct roster *r, struct strbuf *b);
bool council_read_roster(const char *text, struct roster *out) MUST_CHECK;

/* The file in state_dir. Its first FAILSAFE_ID_BYTES are a record of nothing but the id. */
enum { FAILSAFE_ID_BYTES = 24, FAILSAFE_TEXT_MAX = 8192 };
void council_write_failsafe(const struct failsafe_record *r, struct strbuf *b);
bool council_read_failsafe(const char *text, struct failsafe_record *out) MUST_CHECK;

#endif
