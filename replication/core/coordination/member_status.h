/* The members of the coordination as an operator sees them: who decides, whom each one follows, and what its loss would mean. Pure. */
#ifndef TANIST_CORE_MEMBER_STATUS_H
#define TANIST_CORE_MEMBER_STATUS_H

#include "coord.h"

enum member_state {
    MEMBER_FOLLOWING = 1, /* does what the leader recorded last */
    MEMBER_DRAINING,      /* the same, but transactions on an older primary have not ended */
    MEMBER_BEHIND,        /* has not answered the last record yet */
    MEMBER_SILENT,        /* it has not reached etcd for the lease TTL */
    MEMBER_LEFT,          /* ended in order */
    MEMBER_DIFFERS,       /* its configuration is not the cluster's */
    MEMBER_STATE_NR
};
const char *member_state_name(enum member_state s);
/* What is wrong, and what to do; empty: nothing. */
const char *coord_trouble_text(enum coord_trouble t);

/* Returns true if etcd's database has reached half of its quota (0: not known), and then appends what to do to b, unless that is NULL.
 * Ten idle members need days for the other half. */
bool coord_quota_low(uint64_t size, uint64_t quota, struct strbuf *b);

struct member_status {
    const char *name, *address, *version; /* borrowed from the coordination */
    bool here;                            /* the one that is asked */
    bool decides;
    bool may_decide;
    bool may_write; /* its clients may; in quorum mode always */
    enum member_state state;
    /* How its configuration differs from the cluster's; NULL: it does not. */
    const char *difference;
    bool writes_refused;
    /* The members renew its write lease without etcd. */
    bool failsafe;
    const char *primary;    /* gets the writes of its clients; NULL: none, or not known */
    usec_t write_lease_age; /* since its write lease was renewed; -1: it has none */
    usec_t decides_since;   /* -1: it does not decide */
};

int member_status_count(const struct coord *c);
/* 0 is the one that is asked. */
struct member_status member_status_get(const struct coord *c, int i, usec_t now);
/* "b or c decides within 4 s" */
void member_status_if_lost(const struct coord *c, int i, usec_t now, char *out, size_t cap);

#endif
