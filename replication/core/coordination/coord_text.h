/* The values of the coordination's etcd keys, as lines of "key value". A reader refuses a text with a line that it does not know,
 * because another version wrote it. Only lines that begin with "note." are optional: a version that does not know one skips it. */
#ifndef TANIST_CORE_COORD_TEXT_H
#define TANIST_CORE_COORD_TEXT_H

#include "replication/base/str.h"
#include "coord.h"

struct coord_leader_lease {
    char name[TOPO_NAME_MAX]; /* empty: free */
    uint64_t boot, term;
    usec_t held;             /* for so long */
    enum quorum_reason safe; /* would a failover lose nothing? */
    struct lost_commits lost;
    char change[PRIMARY_CHANGE_TEXT_MAX];
    struct minimum_lsn minimum;
    struct reused_lsns reused;
    struct collation_record collations;
    uint64_t forgotten_on;
};

void coord_write_state(const struct coord_state *s, struct strbuf *b);
bool coord_read_state(const char *text, struct coord_state *out) MUST_CHECK;

void coord_write_leader_lease(const struct coord_leader_lease *o, struct strbuf *b);
bool coord_read_leader_lease(const char *text, struct coord_leader_lease *out) MUST_CHECK;

/* heard_at is written as an age, and read by the reader's clock. */
void coord_write_member(const struct coord_member *m, usec_t now, struct strbuf *b);
bool coord_read_member(const char *text, usec_t now, struct coord_member *out) MUST_CHECK;

/* An empty text is no roster. */
void coord_write_roster(const struct roster *r, struct strbuf *b);
bool coord_read_roster(const char *text, struct roster *out) MUST_CHECK;

/* The file in state_dir. Its first FAILSAFE_ID_BYTES are a record of nothing but the id. */
enum { FAILSAFE_ID_BYTES = 24, FAILSAFE_TEXT_MAX = 8192 };
void coord_write_failsafe(const struct failsafe_record *r, struct strbuf *b);
bool coord_read_failsafe(const char *text, struct failsafe_record *out) MUST_CHECK;

#endif
