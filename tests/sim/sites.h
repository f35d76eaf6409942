/* Runs with standby sites (--sites): the layout, cuts and losses, moves and takeovers, and the rules.
 *
 * After a takeover there may be two clusters, because a site that is only cut off goes on. The rules
 * of the other files follow the newest takeover, and leave out what it has given up. */
#ifndef TANIST_SIM_SITES_H
#define TANIST_SIM_SITES_H

#include "etcd.h"
#include "replication/base/prng.h"
#include "replication/cluster/manager_cmd.h"

/* What a site is cut off from. */
enum sim_split {
    SPLIT_NONE = 0,
    /* All traffic across its link that is not for an etcd; all that is; both. */
    SPLIT_SERVERS = 1,
    SPLIT_ETCD = 2,
    SPLIT_LINK = 3,
    /* The same also within the site. */
    SPLIT_INSIDE = 4,
    SPLIT_LOST = 7
};

enum { SIM_TAKEOVERS_MAX = 128 };

/* What the plan of a takeover has said. */
struct sim_takeover {
    /* former_id is that of the last takeover which the member had read. */
    uint64_t id, former_id;
    int node;
    uint32_t branch;
    lsn_t kept;
};

struct sim_sites {
    /* The number of sites; 0 in other runs. */
    int n;
    struct prng prng;
    uint64_t recorded_id;
    /* The standby sites with an etcd of their own. That of [coordination] is at site 0, or at none. */
    uint64_t etcds;
    bool etcd_apart;
    /* The site of daemon 0. The others follow in turn. */
    int first_daemon;
    /* The operator of this run orders takeovers. */
    bool takes_over;

    /* The site that is cut off, and a set of enum sim_split. */
    int cut;
    unsigned split;
    usec_t cut_at, move_at, takeover_at, crash_at;

    int n_plans;
    struct sim_takeover plans[SIM_TAKEOVERS_MAX];
    /* The newest takeover that was recorded, until its primary is announced; else NULL. */
    const struct sim_takeover *pending;
    /* The node that its plan has named. */
    int node;
    /* The nodes that it has given up, and that have not followed its primary since. */
    uint64_t abandoned;
    /* Those of them that had rejoined when an old leader began a promotion at their site. */
    uint64_t reclaimed;
    /* The nodes of the site that had no power when the first takeover was recorded. */
    uint64_t were_off;
    /* The daemons that have read it in an etcd. */
    uint64_t informed;
    /* When there was last a leader. */
    usec_t led_at;
    int moves, etcd_moves, takeovers;
};

/* sites.c */
/* Replaces the number of nodes, and the mode, by ones that suit several sites. */
void sim_sites_configure(struct sim *s);
/* Places the nodes: two or three at the first site, and the last ones at the standby sites. */
void sim_sites_place(struct sim *s);
/* Does that, and draws the rest of the layout. */
void sim_sites_init(struct sim *s);
/* Returns the name of the etcd of a site, as a location has it, or NULL if the site has none. */
const char *sim_sites_etcd_name(const struct sim *s, int site);
/* Adds the sites to the settings of a daemon. */
void sim_sites_set(const struct sim *s, int daemon, struct repl_conf *conf);
/* Replaces the present cut by this one. With SPLIT_LOST, the site's processes end too. */
void sim_sites_split(struct sim *s, int site, unsigned split);
/* Asks d for the plan of a takeover, and then for the takeover. Returns false if it refuses. */
bool sim_sites_take_over(struct sim *s, struct sim_daemon *d, int site);
/* Sends d a command that names a site. */
void sim_sites_command(struct sim *s, struct sim_daemon *d, enum manager_cmd_kind kind, int site);
/* Cuts and mends links, and orders moves and takeovers. */
void sim_sites_tick(struct sim *s);

/* check_sites.c */
/* Returns true if d does not know of the newest takeover. */
bool sim_sites_is_outdated(const struct sim *s, const struct sim_daemon *d);
/* Returns true if the site of a node has too few nodes for a quorum, and may go without one. */
bool sim_sites_is_small(const struct sim *s, int node);
/* The takeover with that id is now the newest one. */
void sim_sites_recorded(struct sim *s, uint64_t id);
/* Notes which abandoned nodes have come back. */
void sim_sites_watch(struct sim *s);
/* Rules: d accepts a takeover; a primary is announced; d publishes t; d sends an order to a node. */
void sim_sites_check_plan(struct sim *s, const struct sim_daemon *d, int site);
void sim_sites_check_announced(struct sim *s, int primary);
void sim_sites_check_publish(struct sim *s, const struct sim_daemon *d, const struct topology *t);
void sim_sites_check_order(struct sim *s, const struct sim_daemon *d,
                           const struct failover_effect *fx);
/* Checks a run after each of its steps. */
void sim_sites_check_run(struct sim *s, const struct failover *f);
/* Returns true if a remote node is the only relay of its site, or streams from that relay. */
bool sim_sites_in_place(const struct sim *s, int node, int primary);
/* Returns what is still to happen after moves and takeovers, or NULL. */
const char *sim_sites_unsettled(const struct sim *s, int primary);

#endif
