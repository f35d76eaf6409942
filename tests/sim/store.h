/* The modelled store of several daemons: registers that are changed by comparing transactions, and all that etcd does wrong. */
#ifndef TANIST_SIM_STORE_H
#define TANIST_SIM_STORE_H

#include "../../replication/core/council.h"

struct sim;
struct sim_daemon;
struct sim_event;

enum { SIM_DAEMONS_MAX = 5, SIM_REQUESTS_MAX = 256 };

/* Offsets in a text that only grows: a picture stays readable for ever. */
struct sim_register {
    uint32_t key, value;
    int64_t revision;
};

struct sim_picture {
    uint64_t id; /* of the store */
    int64_t revision;
    int n;
    struct sim_register rows[REGISTER_ROWS_MAX];
};

struct sim_request {
    uint64_t id; /* 0: free */
    bool coming; /* it has not reached the store, and may do so long after nobody waits any more */
    bool awaited;
    struct register_txn txn; /* its values are offsets: */
    uint32_t values[REGISTER_OPS_MAX];
    enum register_outcome outcome;
    struct sim_picture shown;
};

enum sim_restore { RESTORE_NOT = 0, RESTORE_SAVED, RESTORE_AWAY, RESTORE_DONE, RESTORE_CLEARED };

struct sim_store {
    bool on;     /* false: one daemon that needs none */
    bool lost;   /* no quorum: nobody gets an answer that counts */
    bool silent; /* bells do not ring */
    bool behind; /* a member answers readings with what was */
    usec_t slow
        [SIM_DAEMONS_MAX]; /* answers to a daemon may take so much longer: the member that it asks is slow */
    int forgetful_percent; /* answers that are lost though the change was made */
    usec_t lost_at;
    struct sim_picture now, then, backup;
    enum sim_restore restore;
    uint64_t served_from; /* older requests are over */
    int founder;          /* the daemon that starts first after it */
    struct council_mark mark, backup_mark;
    struct sim_request requests[SIM_REQUESTS_MAX];
    /* What `state` says, and the record in it. */
    struct council_state state;
    struct decide_memory record;
};

void sim_store_init(struct sim *s);
void sim_store_ask(struct sim *s, struct sim_daemon *d, const struct register_txn *t);
void sim_store_event(struct sim *s, const struct sim_event *ev);
void sim_store_lag(struct sim *s, bool on);
void sim_store_delete(struct sim *s, int daemon);
void sim_store_restore(struct sim *s);
void sim_store_clear(struct sim *s);

/* restore.c */
void sim_restore_init(struct sim *s);
void sim_restore_event(struct sim *s);
bool sim_restore_may_start(const struct sim *s, int daemon);

#endif
