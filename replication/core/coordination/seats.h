/* The members of the council as an operator sees them: who decides, whom each one follows, and what its loss would mean. Pure. */
#ifndef TANIST_CORE_SEATS_H
#define TANIST_CORE_SEATS_H

#include "council.h"

enum seat_state {
    SEAT_FOLLOWING = 1, /* does what the decider recorded last */
    SEAT_DRAINING,      /* the same, but transactions on an older writer have not ended */
    SEAT_BEHIND,        /* has not answered the last record yet */
    SEAT_SILENT,        /* it has not reached the store for the patience */
    SEAT_LEFT,          /* ended in order */
    SEAT_DIFFERS,       /* its configuration is not the cluster's */
    SEAT_STATE_NR
};
const char *seat_state_name(enum seat_state s);
/* What is wrong, and what to do; empty: nothing. */
const char *council_trouble_text(enum council_trouble t);

/* Returns true if etcd's database has reached half of its quota (0: not known), and then appends what to do to b, unless that is NULL.
 * Ten idle members need days for the other half. */
bool council_quota_low(uint64_t size, uint64_t quota, struct strbuf *b);

struct seat {
    const char *name, *address, *version; /* borrowed from the council */
    bool here;                            /* the one that is asked */
    bool decides;
    bool may_decide;
    bool may_write; /* its clients may; in quorum mode always */
    enum seat_state state;
    /* How its configuration differs from the cluster's; NULL: it does not. */
    const char *difference;
    bool writes_barred;
    /* The members renew its write lease without etcd. */
    bool failsafe;
    const char *writer;   /* gets the writes of its clients; NULL: none, or not known */
    usec_t permit_age;    /* since its permit was renewed; -1: it has none */
    usec_t decides_since; /* -1: it does not decide */
};

int seats_n(const struct council *c);
/* 0 is the one that is asked. */
struct seat seats_get(const struct council *c, int i, usec_t now);
/* "b or c decides within 4 s" */
void seats_if_lost(const struct council *c, int i, usec_t now, char *out, size_t cap);

#endif
