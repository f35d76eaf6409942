/* What a session's reads must have reached: its floor. Pure.
 *
 * A floor is a position on a timeline. Positions are known by samples only, and a sample says something about what
 * happened before it was asked for, never about what came later:
 *
 * * A session that was on the primary at a moment may have written or seen anything up to the primary's position then. Any
 *   position of the primary that was asked for later bounds it. Until there is one the session is *dirty*.
 * * A session that read on a replica has seen anything up to that replica's replay position then. A later position of the
 *   replica (the same incarnation: a server that restarts may replay less at first) or of the primary bounds it. Until
 *   there is one the read is *open*: only that replica, or the primary, is certainly not older.
 * * A replica can also show the commit that it is still replaying. Every other server must then have passed its position.
 * * The primary has all that a replica shows, but it may show it later: a commit that waits for a standby is on replicas before
 *   it is seen on the primary (visible.h). So it is kept when the session read on a replica last (and what another one may
 *   have seen there, whose floor it took over), until the primary shows all that was flushed before.
 * * A floor from before a failover holds on the new timeline if it lies below the fork. Above it, the session's past is
 *   lost: the floor becomes the fork, and the session is told. A write that had no position yet is lost if the new primary
 *   gave its transaction id to another transaction (term.h). */
#ifndef TANIST_CORE_FRESHNESS_H
#define TANIST_CORE_FRESHNESS_H

#include <stddef.h>
#include <stdint.h>

#include "replication/base/attrs.h"
#include "replication/base/clock.h"
#include "replication/base/str.h"
#include "replication/core/topology.h"
#include "positions.h"

/* Each level promises what those before it do, but for ACKNOWLEDGED, which only adds to SESSION. A takeover passes these numbers. */
enum consistency {
    CONSISTENCY_EVENTUAL = 1, /* the lag limits, nothing else */
    CONSISTENCY_SESSION,      /* own writes, and never back in time */
    CONSISTENCY_BOUNDED,      /* and nothing older than max_lag before the read began */
    CONSISTENCY_GLOBAL, /* and every commit that was acknowledged to anybody before the read began */
    CONSISTENCY_PRIMARY, /* reads go to the primary */
    /* Every commit that this process has acknowledged to any client. */
    CONSISTENCY_ACKNOWLEDGED,
    CONSISTENCY_NR
};

/* Does the level promise that no read is older than max_lag? */
static inline bool consistency_bounds_age(enum consistency c)
{
    return c >= CONSISTENCY_BOUNDED && c != CONSISTENCY_ACKNOWLEDGED;
}

struct freshness {
    lsn_t lsn; /* the floor; 0: none */
    uint32_t timeline;
    uint32_t lost_timeline; /* of lost */
    bool async_commit;      /* may commit without waiting for its flush */
    bool dirty;
    bool dirty_async; /* dirty: the flush position does not bound it */
    /* dirty: by a notification, whose sender may have committed without a flush. */
    bool notified;
    /* dirty: other sessions of this process may have committed without a flush. */
    bool async_of_others;
    /* dirty: no commit of its own has flushed what it saw, which any program may have left unflushed. */
    bool saw_unflushed;
    /* Only that has raised lsn beyond the flush position, so the next commit will probably flush it. */
    bool flush_expected;
    /* seen_at stands for several replicas, and the last of them may be behind the others. */
    bool seen_on_several;
    bool open;
    /* The replica that was chosen last had the whole floor, and only reads there have raised it since. */
    bool met;
    int16_t node;        /* open: of the read */
    int64_t incarnation; /* open: of the server that it ran on; 0: not known */
    usec_t dirty_since;  /* moment of the last answer of the primary */
    usec_t read_at;      /* open: moment of the last answer */
    lsn_t seen;          /* the primary may not show that yet; 0: nothing */
    usec_t seen_at;      /* nor what replicas showed then; 0: nothing */
    lsn_t seen_upto;     /* which was no more than that; 0: not known */
    lsn_t lost; /* a floor that was on a lost suffix, until the session was told; 0: none */
    uint64_t
        xid; /* of the last write, while it may lie above lsn - margin; 0: none, or not known */
    usec_t xid_at;     /* it had been assigned then */
    uint64_t lost_xid; /* one that is lost, until the session was told; 0: none */
    /* The bytes of lsn that are there only in case a notification's commit was not flushed, or that the
     * quorum was not known to have. A failover that drops no more than these is not reported as a loss. */
    lsn_t margin;
    /* The bytes of lsn that are there only for async_of_others. */
    lsn_t others_bytes;
    /* The session needs the record that `lsn` lies in only because this server may have shown it. */
    struct {
        lsn_t lsn;
        int64_t incarnation;
        int16_t node;
    } unfinished;
    uint64_t system_identifier; /* all of it is of that cluster; 0: not known yet */
};

/* The session was on the primary, or nobody knows where: the answer came now. async: somebody may commit there without
 * waiting for the flush, so that what was seen may be above the flush position. */
void freshness_primary(struct freshness *f, bool async, usec_t now);
/* The same answer was not that of a commit which has waited for its flush. */
void freshness_only_saw(struct freshness *f);
/* The same answer told that a transaction of the session had committed. */
void freshness_wrote(struct freshness *f, const struct topology *t, uint64_t xid, usec_t learned);
/* The session receives a notification now, and so knows of the commit that sent it. */
void freshness_notified(struct freshness *f, usec_t now);

/* The session read on a replica. incarnation is 0 if the connection is newer than what is known of the server. */
void freshness_replica(struct freshness *f, int node, int64_t incarnation, usec_t now);

/* Bounds a dirty session by the first position in the primary's history that can. That is lower
 * than the snapshot's, so call this before freshness_update. */
void freshness_bound(struct freshness *f, const struct topology *t,
                     const struct positions *primary);
/* Returns true if a failover has lost a part of the session's past, which the session has not been
 * told yet. It costs little unless the primary has changed. */
bool freshness_is_lost(struct freshness *f, const struct topology *t, usec_t now);
/* Takes over what the snapshot says. */
void freshness_update(struct freshness *f, const struct topology *t, usec_t now);

/* Returns true unless an open read has run on another server than that of node i. */
static inline bool freshness_allows(const struct freshness *f, const struct topology *t, int i)
{
    return !f->open ||
           (i == f->node && f->incarnation && t->nodes[i].incarnation == f->incarnation);
}

/* Returns what node i must have replayed for the session's past up to `lsn`. */
static inline lsn_t freshness_needed(const struct freshness *f, const struct topology *t, int i,
                                     lsn_t lsn)
{
    const bool is_source = lsn && lsn == f->unfinished.lsn && i == f->unfinished.node &&
                           t->nodes[i].incarnation == f->unfinished.incarnation;
    return is_source ? lsn - 1 : lsn;
}

/* After freshness_update: is everything below the floor on node i, and everything that is not known as a floor yet? */
bool freshness_has(const struct freshness *f, const struct topology *t, int i);

/* After freshness_update: does the primary show all that the session has seen on replicas? */
static inline bool freshness_shown(const struct freshness *f)
{
    return (f->seen | (lsn_t)f->seen_at) == 0;
}

/* Returns true if a part of the session's past stands only for unflushed commits of this process's
 * other sessions. The stream cannot tell their tables yet, but their statements have. */
static inline bool freshness_has_inferred_part(const struct freshness *f)
{
    return f->others_bytes || f->async_of_others;
}

/* Nothing is open: the floor alone says what reads must have reached. */
static inline bool freshness_settled(const struct freshness *f)
{
    return !f->dirty && !f->open;
}

/* Commits that were acknowledged before a moment, perhaps without a flush. */
struct unflushed {
    usec_t at;
    lsn_t upto; /* they end before it; 0: not known yet */
};
/* Learns from a sample. True: they are flushed. */
bool freshness_flushed(struct unflushed *u, const struct topo_sample *s);

/* What was sampled of the node holds for a connection only if it was asked for after the connection was there: the server may
 * have been restarted in between, and replays less at first. */
static inline bool freshness_knows(const struct topo_node *n, usec_t connected_at)
{
    return n->replay_at > connected_at;
}

/* The floor as a token that another session may take over: "timeline/lsn", "2/0/3000148". "0" is no floor. */
enum { FRESHNESS_TOKEN_MAX = 40 };
const char *freshness_token(const struct freshness *f, char out[FRESHNESS_TOKEN_MAX]);
/* Raises the floor to a token's. 0, or ERR_INVALID. */
int freshness_take_token(struct freshness *f, const char *text) MUST_CHECK;

const char *consistency_name(enum consistency c);
/* Returns the weakest level that promises all that both do. Either may be 0, which promises nothing. */
enum consistency consistency_join(enum consistency a, enum consistency b);
bool consistency_parse(struct slice text, enum consistency *out);

#endif
