/* The model of etcd for several daemons: its keys, transactions and failures. */
#ifndef TANIST_SIM_ETCD_H
#define TANIST_SIM_ETCD_H

#include "daemon.h"
#include "replication/etcd/etcd.h"

enum { SIM_DAEMONS_MAX = 5, SIM_REQUESTS_MAX = 256 };

/* Offsets in a text that only grows: a picture stays readable for ever. */
struct sim_etcd_key {
    uint32_t key, value;
    int64_t revision;
};

struct sim_picture {
    uint64_t id; /* of etcd */
    int64_t revision;
    int n;
    struct sim_etcd_key rows[KV_ROWS_MAX];
};

struct sim_request {
    uint64_t id; /* 0: free */
    bool coming; /* it has not reached etcd, and may do so long after nobody waits any more */
    bool awaited;
    /* It is about the key of the system identifier, which has a place of its own. */
    bool of_system;
    int site;
    /* Who waits for the answer. */
    uint64_t boot;
    etcd_answer_cb done;
    void *arg;
    struct kv_txn txn; /* its values are offsets: */
    uint32_t values[KV_OPS_MAX];
    enum kv_outcome outcome;
    struct sim_picture shown;
};

enum sim_restore { RESTORE_NOT = 0, RESTORE_SAVED, RESTORE_AWAY, RESTORE_DONE, RESTORE_CLEARED };

/* What a daemon's file says (files_coord.c). */
enum sim_file {
    FILE_COMMON = 0,
    /* Mistakes in one file: the other replication mode, a longer lease TTL. */
    FILE_OTHER_MODE,
    FILE_OTHER_TTL,
    /* A change that the operator makes in all files. */
    FILE_CHANGED
};

struct sim_files {
    enum sim_file of[SIM_DAEMONS_MAX];
    /* Daemon i gets the file `edit` at edit_at[i]; 0: never. A mistake is corrected when the faults end. */
    enum sim_file edit;
    usec_t edit_at[SIM_DAEMONS_MAX];
    /* The text of the key `settings`, as it was written last. */
    const char *recorded;
};

/* A session's application_name on a node. */
struct sim_message {
    int node, pid;
    uint64_t inc;
    usec_t at;
    char text[FAILSAFE_MESSAGE_MAX];
};

/* The rows of an answer, which are opaque to the product. An empty text is NULL. */
struct pgresult {
    int n_rows;
    char texts[SIM_DAEMONS_MAX][3][FAILSAFE_MESSAGE_MAX];
};

/* One daemon's part in failsafe mode (failsafe_coord.c). */
struct sim_failsafe {
    bool on;
    /* Its session, and the connect or query that has no answer yet (0: none). */
    struct pgconn conn;
    uint64_t session, request;
    pgconn_connect_cb on_connected;
    pgconn_query_cb on_answer;
    void *arg;
    /* The query is about the roster with this large object. It is a revocation if the text is empty. */
    uint64_t mark;
    char message[FAILSAFE_MESSAGE_MAX];
    struct sim_message shown;
    struct pgresult answer;
};

/* A long outage, during which the operator asks for a switchover. */
enum sim_outage {
    OUTAGE_NONE = 0,
    OUTAGE_ALL,
    /* One daemon is spared. */
    OUTAGE_OTHERS,
    /* The same, and that one has never reached etcd before. */
    OUTAGE_NEWCOMER,
    /* The same, and the others stand still until it has revoked their roster. */
    OUTAGE_REVOKED,
    /* etcd stays, but all daemons crash and lose their state_dir. */
    OUTAGE_REPLACED
};

enum { SIM_REVOKED_MAX = 16 };

struct sim_etcd {
    bool on;     /* false: one daemon that needs none */
    bool lost;   /* no quorum: nobody gets an answer that counts */
    bool silent; /* watches do not fire */
    bool behind; /* a member answers readings with what was */
    usec_t slow
        [SIM_DAEMONS_MAX]; /* answers to a daemon may take so much longer: the member that it asks is slow */
    int forgetful_percent; /* answers that are lost though the change was made */
    usec_t lost_at;
    /* By site. Only the etcd of [coordination] is restored from a backup. */
    struct sim_picture now[SIM_SITES_MAX], then[SIM_SITES_MAX], system[SIM_SITES_MAX], backup;
    /* The newest location that any of them has. */
    struct location location;
    struct sim_files files;
    struct sim_failsafe failsafe[SIM_DAEMONS_MAX];
    enum sim_outage outage;
    usec_t outage_at;
    int spared;
    /* The rosters that nodes have on their disks as revoked. */
    int n_revoked;
    struct {
        int node;
        uint64_t mark;
    } revoked[SIM_REVOKED_MAX];
    /* When failsafe mode last promised nothing to some daemon. */
    usec_t unready_at;
    enum sim_restore restore;
    uint64_t served_from; /* older requests are over */
    int founder;          /* the daemon that starts first after it */
    struct coord_mark mark, backup_mark;
    struct sim_request requests[SIM_REQUESTS_MAX];
    /* What `state` says there, and the record in it. */
    struct coord_state state;
    struct decide_memory record;
};

void sim_etcd_init(struct sim *s);
/* Gives a new process its clients. */
void sim_etcd_connect(const struct sim *s, struct sim_daemon *d);

void sim_etcd_event(struct sim *s, const struct sim_event *ev);
void sim_etcd_lag(struct sim *s, bool on);
/* Returns true if the active etcd has a key of that daemon. */
bool sim_etcd_has_member(const struct sim *s, int daemon);
void sim_etcd_delete(struct sim *s, int daemon);
void sim_etcd_restore(struct sim *s);
void sim_etcd_clear(struct sim *s);

/* files_coord.c */
void sim_files_init(struct sim *s);
/* Lets the daemon reload its file if that was edited. */
void sim_files_tick(struct sim *s, struct sim_daemon *d);
/* Returns true while some file has, or will get, a mistake. */
bool sim_files_mistaken(const struct sim *s);
/* The operator makes all files equal. */
void sim_files_correct(struct sim *s);
/* Invariants: the key `settings` is written; a daemon has authority. */
void sim_files_check_recorded(struct sim *s, const char *text);
void sim_files_check_leader(struct sim *s, const struct sim_daemon *d);

/* failsafe_coord.c */
void sim_failsafe_init(struct sim *s);
/* The daemon crashes, and starts again with an empty state_dir. */
void sim_failsafe_replace(struct sim *s, struct sim_daemon *d);
void sim_failsafe_tick(struct sim *s, struct sim_daemon *d);
void sim_failsafe_event(struct sim *s, struct sim_daemon *d, const struct sim_event *ev);
void sim_failsafe_check_refused(struct sim *s, const struct sim_daemon *d);
/* restore.c */
void sim_restore_init(struct sim *s);
void sim_restore_event(struct sim *s);
bool sim_restore_may_start(const struct sim *s, int daemon);

#endif
