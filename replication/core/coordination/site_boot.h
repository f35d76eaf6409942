/* A site whose members and primary were all down cannot know whether another site has taken over meanwhile. Pure.
 *
 * So a member neither leads nor serves while the etcd of a standby site is silent, unless it has a proof that its cluster has gone on:
 *
 *   - The primary answers, and has not restarted since it was last served.
 *   - Another member renews the leader lease. That one has followed the same rule.
 *   - The operator has released the site.
 *
 * A proof lasts as long as the process. Only a member at a standby site loses it, when it loses the active site: its own uptime says
 * nothing about that site. */
#ifndef TANIST_CORE_SITE_BOOT_H
#define TANIST_CORE_SITE_BOOT_H

#include "coord.h"

/* It begins zeroed. */
struct site_boot {
    bool proven;
    /* The leader's key at the last look. */
    uint64_t etcd_id, leader_boot;
    int64_t leader_revision;
};

struct site_boot_facts {
    const struct coord *coord;
    const struct view *view;
    const struct decide_memory *memory;
    /* The nodes of standby sites whose etcd is silent. */
    uint64_t unconfirmed;
    /* This member is at a standby site, and reaches neither the primary nor the active etcd. */
    bool lost_active_site;
};

/* Looks for a proof. Call it after each answer of etcd or of a node. */
void site_boot_watch(struct site_boot *b, const struct site_boot_facts *f);
/* Returns the nodes of the sites that the member waits for, or 0 if it may lead and serve. */
uint64_t site_boot_awaited(const struct site_boot *b, const struct site_boot_facts *f);

#endif
