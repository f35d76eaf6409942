/* The conditions in the table of init_plan.c. Pure. Each returns whether its step is needed at h, for
 * the commands and the places that the table gives it. h is f->local for a step on this machine. */
#ifndef TANIST_CORE_INIT_NEEDS_H
#define TANIST_CORE_INIT_NEEDS_H

#include "init_facts.h"

/* ---- The servers ---- */

bool init_needs_password(const struct init_facts *f, const struct init_host *h);
bool init_needs_role(const struct init_facts *f, const struct init_host *h);
bool init_needs_grants(const struct init_facts *f, const struct init_host *h);
bool init_needs_hba(const struct init_facts *f, const struct init_host *h);
bool init_needs_settings(const struct init_facts *f, const struct init_host *h);
bool init_needs_replica_restart(const struct init_facts *f, const struct init_host *h);
bool init_needs_primary_restart(const struct init_facts *f, const struct init_host *h);
bool init_needs_roll(const struct init_facts *f, const struct init_host *h);
bool init_needs_ssh(const struct init_facts *f, const struct init_host *h);
bool init_needs_copy(const struct init_facts *f, const struct init_host *h);
bool init_needs_vacating(const struct init_facts *f, const struct init_host *h);

/* ---- The links ---- */

bool init_needs_nodes_authority(const struct init_facts *f, const struct init_host *h);
bool init_needs_nodes_share(const struct init_facts *f, const struct init_host *h);
bool init_needs_verified_stream(const struct init_facts *f, const struct init_host *h);
bool init_needs_restricting(const struct init_facts *f, const struct init_host *h);

/* ---- The tanists ---- */

bool init_needs_files(const struct init_facts *f, const struct init_host *h);
bool init_needs_certificate(const struct init_facts *f, const struct init_host *h);
bool init_needs_server_certificate(const struct init_facts *f, const struct init_host *h);
bool init_needs_host_keys(const struct init_facts *f, const struct init_host *h);
bool init_needs_member_conf(const struct init_facts *f, const struct init_host *h);
bool init_needs_conf(const struct init_facts *f, const struct init_host *h);
bool init_needs_start(const struct init_facts *f, const struct init_host *h);
bool init_needs_reload(const struct init_facts *f, const struct init_host *h);
bool init_needs_joining(const struct init_facts *f, const struct init_host *h);
bool init_needs_member(const struct init_facts *f, const struct init_host *h);

/* ---- etcd ---- */

bool init_needs_etcd(const struct init_facts *f, const struct init_host *h);
bool init_needs_site_etcd(const struct init_facts *f, const struct init_host *h);
bool init_needs_etcd_added(const struct init_facts *f, const struct init_host *h);
bool init_needs_etcd_removed(const struct init_facts *f, const struct init_host *h);
bool init_needs_new_authority(const struct init_facts *f, const struct init_host *h);
bool init_needs_authority(const struct init_facts *f, const struct init_host *h);
bool init_needs_etcd_erased(const struct init_facts *f, const struct init_host *h);

/* ---- Hosts that leave ---- */

bool init_needs_switchover(const struct init_facts *f, const struct init_host *h);
bool init_needs_drain(const struct init_facts *f, const struct init_host *h);
bool init_needs_purge(const struct init_facts *f, const struct init_host *h);
bool init_needs_purge_here(const struct init_facts *f, const struct init_host *h);
bool init_needs_revoking(const struct init_facts *f, const struct init_host *h);
bool init_needs_reset(const struct init_facts *f, const struct init_host *h);
bool init_needs_role_dropped(const struct init_facts *f, const struct init_host *h);
bool init_needs_halt(const struct init_facts *f, const struct init_host *h);
bool init_needs_slots_dropped(const struct init_facts *f, const struct init_host *h);
bool init_needs_hba_removed(const struct init_facts *f, const struct init_host *h);
bool init_needs_forgetting(const struct init_facts *f, const struct init_host *h);

#endif
