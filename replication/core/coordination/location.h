/* The location of a cluster: which etcd its members use, where sites have their own. Pure.
 *
 * One etcd is active. Each of the others has a copy of its keys, and every member reads all of them.
 * The key `location` names the active one; without it, that is the etcd of [coordination].
 *
 * One rule changes the location: a member that reads a newer one turns to the etcd that it names,
 * and copies the keys to every etcd that has an older one. A copy rewrites `state` and `decider`,
 * which every renewal of a lease compares. So no lease is renewed in an etcd that has been left.
 *
 * A move is written first into the active etcd, and only if no key has changed. Nothing is lost.
 * A takeover cannot use that etcd. It is written into the first one that answers, in the order of
 * their names, so that one of two takeovers fails. It outranks whatever the lost site does.
 *
 * The key location and the journal count the moves and takeovers. */
#ifndef TANIST_CORE_LOCATION_H
#define TANIST_CORE_LOCATION_H

#include "coord.h"

/* Locations are ordered by their numbers. */
struct location {
    uint64_t takeovers;
    /* A random number for each takeover, which orders two that could not see each other. */
    uint64_t takeover_id;
    uint64_t moves;
    /* The name of a section [site]; empty: [coordination]. */
    char etcd[TOPO_NAME_MAX];
};

enum location_key {
    LOCATION_STATE,
    LOCATION_LEADER,
    LOCATION_SETTINGS,
    LOCATION_ROSTER,
    LOCATION_KEYS
};

/* The keys that outlast a change of the location. An empty value stands for a missing key. */
struct location_copy {
    struct location location;
    /* The age of the state. The revision is 0 if the active etcd may not have these keys yet. */
    struct coord_mark mark;
    char values[LOCATION_KEYS][KV_VALUE_MAX];
    int64_t revisions[LOCATION_KEYS];
};

/* What a member knows of one etcd. */
struct location_etcd {
    char name[TOPO_NAME_MAX];
    bool configured;
    /* A request of locator_next() is under way; a request has ended, with or without an answer. */
    bool asked, tried;
    /* When the last request and the last write were sent, and the last request that was answered. */
    usec_t sent_at, written_at, answered_at;
    /* The last request has asked only for the key `location`, which changes with each copy. All keys are read from `whole_at` on. */
    bool brief;
    usec_t whole_at;
    uint64_t id;
    /* Its key `location`, and the age of its state. */
    struct location location;
    int64_t revision;
    struct coord_mark mark;
};

/* It begins zeroed, with the journal's location in `newest`. Index 0 is that of [coordination]. */
struct locator {
    struct location_etcd etcds[KV_ETCDS_MAX];
    struct location_copy newest;
    /* A move or takeover of this member, which is written into etcds[arbiter] once. */
    enum { PROPOSAL_NONE = 0, PROPOSAL_DUE, PROPOSAL_SENT } proposing;
    int arbiter;
    struct location_copy proposal;
    char text[4 * TOPO_NAME_MAX];
};

struct line;
/* Returns a negative number if a is older than b, 0 if they are the same, else a positive one. */
int location_compare(const struct location *a, const struct location *b);
/* Appends the lines of a location, for etcd and the journal. The first location has none. */
void location_write(const struct location *l, struct strbuf *b);
/* Returns true if `line` is one of those, and stores its value. */
bool location_read_line(const struct line *line, struct location *l);

/* Returns the index of the etcd with that name, or -1. */
int locator_find(const struct locator *l, const char *name);
/* Returns the index of the active etcd, or -1 if the configuration lacks it. */
int locator_active(const struct locator *l);
/* Returns true if etcd i has answered so recently that no takeover in it can have a leader yet. */
bool locator_answers(const struct locator *l, int i, usec_t now);
/* Returns true if etcd i answers, and has the newest location. */
bool locator_is_current(const struct locator *l, int i, usec_t now);
/* Returns true if every etcd but the active one has been asked. */
bool locator_all_tried(const struct locator *l);

/* Returns true and fills in t if a request to etcd i is due. Only the leader renews the copies.
 * t points into l. Call locator_ended() with the answer. */
bool locator_next(struct locator *l, int i, bool leads, usec_t now, struct kv_txn *t);
/* Returns true if the answer is one for locator_learn(). */
bool locator_ended(struct locator *l, int i, const struct kv_answer *a);
/* A watch has shown that a location may have changed, so all keys are read soon. */
void locator_watch_fired(struct locator *l);
/* Takes an answer of etcd i to any request that was sent at `sent_at`. Returns true if it is an
 * answer of the active etcd with the newest location. */
bool locator_learn(struct locator *l, int i, const struct kv_answer *a, usec_t sent_at);

/* Proposes etcd `to` as the active one, if both are current. l->newest shows whether it worked. */
void locator_move(struct locator *l, int to, usec_t now);
/* Proposes a takeover with that id and state in etcd `to`, which must answer. `s` has the newest known
 * generation, and gets a new one and a term. Requires PROPOSAL_NONE. */
void locator_take_over(struct locator *l, int to, uint64_t id, struct coord_state *s, usec_t now);

#endif
