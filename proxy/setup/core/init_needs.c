#include "init_needs.h"

#include <string.h>

#include "init_conf.h"
#include "init_links.h"
#include "init_settings.h"
#include "init_sites.h"

/* ---- The servers ---- */

bool init_needs_password(const struct init_facts *f, const struct init_host *h)
{
    (void)h;
    return f->password == INIT_PASSWORD_NONE;
}

bool init_needs_role(const struct init_facts *f, const struct init_host *h)
{
    return h == init_facts_primary(f) && !h->server.has_role;
}

bool init_needs_grants(const struct init_facts *f, const struct init_host *h)
{
    return h == init_facts_primary(f) && h->server.lacks_grants;
}

bool init_needs_hba(const struct init_facts *f, const struct init_host *h)
{
    return init_facts_owns_machines(f) && init_facts_in_cluster(f, h) &&
           *init_host_text(h, INIT_TEXT_NEW_RULES);
}

bool init_needs_settings(const struct init_facts *f, const struct init_host *h)
{
    return init_settings_missing(f, h).n > 0;
}

/* A daemon that has a replica would take a restart of the primary for a failure. */
static bool daemon_restarts(const struct init_facts *f)
{
    int nodes = 0;
    for (const struct init_host *h = f->hosts; h < f->hosts + f->n_servers; h++)
        nodes += h->listed && init_facts_in_cluster(f, h);
    return f->daemon != INIT_DAEMON_NONE && nodes > 1;
}

static bool lacks_restart(const struct init_facts *f, const struct init_host *h)
{
    return !f->sql_only && init_settings_missing(f, h).restart;
}

bool init_needs_replica_restart(const struct init_facts *f, const struct init_host *h)
{
    return h->server.in_recovery && lacks_restart(f, h) && !(h->listed && daemon_restarts(f));
}

bool init_needs_primary_restart(const struct init_facts *f, const struct init_host *h)
{
    return !h->server.in_recovery && lacks_restart(f, h) && !daemon_restarts(f);
}

bool init_needs_roll(const struct init_facts *f, const struct init_host *h)
{
    for (h = f->hosts; h < f->hosts + f->n_servers; h++)
        if (h->listed && lacks_restart(f, h))
            return daemon_restarts(f);
    return false;
}

bool init_needs_ssh(const struct init_facts *f, const struct init_host *h)
{
    (void)h;
    return init_facts_owns_machines(f) && f->n_servers > 1;
}

bool init_needs_copy(const struct init_facts *f, const struct init_host *h)
{
    return !init_facts_in_cluster(f, h);
}

/* A host is listed only after it was prepared, but it may have been installed anew since. */
bool init_needs_vacating(const struct init_facts *f, const struct init_host *h)
{
    const bool prepared =
        h->listed && !h->server.running && init_facts_lists(h->machine.done, "access");
    return init_needs_copy(f, h) && !prepared;
}

/* ---- The links ---- */

/* This machine's file lacks an authority of --ca, or it needs a key to sign with. */
bool init_needs_nodes_authority(const struct init_facts *f, const struct init_host *h)
{
    const struct init_machine *here = &f->local.machine;
    bool signs = false;
    for (h = f->hosts; h < f->hosts + f->n_servers; h++)
        signs |= init_links_issues(f, h);
    return init_links_use_authority(f) &&
           (!here->knows_nodes_authority || (signs && !here->nodes_key));
}

/* The servers of another manager stream as that one says. */
bool init_needs_nodes_share(const struct init_facts *f, const struct init_host *h)
{
    return init_links_use_authority(f) && init_facts_owns_machines(f) && !h->machine.here &&
           h->fate != INIT_FATE_LEAVES && (h->port || h->runs_tanist) &&
           (!h->machine.knows_nodes_authority || init_needs_nodes_authority(f, h));
}

bool init_needs_verified_stream(const struct init_facts *f, const struct init_host *h)
{
    return init_facts_owns_machines(f) && init_links_verified(f) && h->machine.streams_unverified;
}

/* The step that gives access sets the limits too. */
bool init_needs_restricting(const struct init_facts *f, const struct init_host *h)
{
    return h->machine.key_outdated && (!init_facts_grows(f) || !init_needs_ssh(f, h) ||
                                       init_facts_lists(h->machine.done, "access"));
}

/* ---- The tanists ---- */

bool init_needs_files(const struct init_facts *f, const struct init_host *h)
{
    (void)f;
    return *init_host_text(h, INIT_TEXT_NEW_FILES);
}

bool init_needs_certificate(const struct init_facts *f, const struct init_host *h)
{
    (void)h;
    return f->file == INIT_FILE_NONE && !init_facts_primary(f)->machine.certificate_usable;
}

bool init_needs_server_certificate(const struct init_facts *f, const struct init_host *h)
{
    return f->file == INIT_FILE_NONE && h == init_facts_primary(f) &&
           h->machine.certificate_usable && !init_facts_lists(f->local.machine.done, "certificate");
}

static bool is_staying_member(const struct init_host *h)
{
    return init_facts_is_other_member(h) && h->fate != INIT_FATE_LEAVES;
}

bool init_needs_host_keys(const struct init_facts *f, const struct init_host *h)
{
    bool knows_all = h->machine.knows_hosts;
    for (int i = 0; i < f->n_servers; i++)
        knows_all &= init_facts_lists(f->hosts[i].machine.done, "access");
    return is_staying_member(h) && init_needs_ssh(f, h) && !knows_all;
}

/* A member may have the right file without having loaded it. */
bool init_needs_member_conf(const struct init_facts *f, const struct init_host *h)
{
    return is_staying_member(h) && (init_conf_changes(h) || f->command == INIT_PUSH);
}

bool init_needs_conf(const struct init_facts *f, const struct init_host *h)
{
    return init_conf_changes(h) && !init_facts_departs_here(f);
}

bool init_needs_start(const struct init_facts *f, const struct init_host *h)
{
    return f->daemon == INIT_DAEMON_NONE && h->machine.service;
}

bool init_needs_reload(const struct init_facts *f, const struct init_host *h)
{
    return f->daemon != INIT_DAEMON_NONE &&
           (f->daemon == INIT_DAEMON_RUNS || f->command == INIT_PUSH || init_needs_conf(f, h));
}

bool init_needs_joining(const struct init_facts *f, const struct init_host *h)
{
    const bool starts_as_member =
        f->file == INIT_FILE_MEMBER && (init_needs_start(f, h) || f->daemon == INIT_DAEMON_RUNS);
    return f->members && f->daemon != INIT_DAEMON_MEMBER && !starts_as_member;
}

bool init_needs_member(const struct init_facts *f, const struct init_host *h)
{
    return h->runs_tanist && !h->machine.here &&
           (h->fate == INIT_FATE_JOINS || (f->members && h->fate == INIT_FATE_STAYS));
}

/* ---- etcd ---- */

bool init_needs_etcd(const struct init_facts *f, const struct init_host *h)
{
    (void)h;
    return f->members && f->file != INIT_FILE_MEMBER;
}

bool init_needs_site_etcd(const struct init_facts *f, const struct init_host *h)
{
    return h->runs_etcd && h->fate == INIT_FATE_JOINS && init_sites_gets_etcd(f, h->etcd_site);
}

/* A member that has lost its data must not come back under its old id. Nor is a learner of an
 * interrupted run trusted to have its data. */
bool init_needs_etcd_added(const struct init_facts *f, const struct init_host *h)
{
    return f->file == INIT_FILE_MEMBER && h->runs_etcd && h->fate == INIT_FATE_JOINS &&
           !init_needs_site_etcd(f, h) && !init_sites_is_replaced(f, h->etcd_site) &&
           (!h->etcd_id || h->etcd_learner || !h->machine.etcd_data);
}

bool init_needs_etcd_removed(const struct init_facts *f, const struct init_host *h)
{
    return h->etcd_id && (h->fate == INIT_FATE_LEAVES || init_needs_etcd_added(f, h));
}

static bool gets_etcd_keys(const struct init_facts *f, const struct init_host *h)
{
    return init_needs_etcd_added(f, h) || init_needs_site_etcd(f, h);
}

bool init_needs_new_authority(const struct init_facts *f, const struct init_host *h)
{
    for (h = f->hosts; h < f->hosts + f->n_hosts; h++)
        if (gets_etcd_keys(f, h))
            return !f->local.machine.authority_key;
    return false;
}

bool init_needs_authority(const struct init_facts *f, const struct init_host *h)
{
    return f->file == INIT_FILE_MEMBER && !f->foreign_etcd && h->fate != INIT_FATE_LEAVES &&
           (h->runs_etcd ? !gets_etcd_keys(f, h) : is_staying_member(h)) &&
           (!h->machine.knows_authority || init_needs_new_authority(f, h));
}

/* All members of a new etcd begin empty, also after an interruption. It had only a copy of the keys. */
bool init_needs_etcd_erased(const struct init_facts *f, const struct init_host *h)
{
    return (init_facts_departs(f, h) || init_needs_site_etcd(f, h)) && h->runs_etcd &&
           strcmp(h->machine.etcd, "ours") == 0;
}

/* ---- Hosts that leave ---- */

bool init_needs_switchover(const struct init_facts *f, const struct init_host *h)
{
    return h->fate == INIT_FATE_LEAVES && h == init_facts_primary(f);
}

/* The leader starts no node that is drained. */
bool init_needs_drain(const struct init_facts *f, const struct init_host *h)
{
    return h->fate == INIT_FATE_LEAVES && h->port && f->daemon != INIT_DAEMON_NONE;
}

bool init_needs_purge(const struct init_facts *f, const struct init_host *h)
{
    return init_facts_departs(f, h) && init_facts_is_other_member(h);
}

bool init_needs_purge_here(const struct init_facts *f, const struct init_host *h)
{
    (void)h;
    return init_facts_departs_here(f);
}

bool init_needs_revoking(const struct init_facts *f, const struct init_host *h)
{
    return init_facts_departs(f, h) && h->port;
}

bool init_needs_reset(const struct init_facts *f, const struct init_host *h)
{
    return init_facts_departs(f, h) && init_facts_in_cluster(f, h) && h->server.running;
}

bool init_needs_role_dropped(const struct init_facts *f, const struct init_host *h)
{
    return h == init_facts_primary(f) && h->server.has_role;
}

/* After an undo, a replica with a login of its own goes on. */
bool init_needs_halt(const struct init_facts *f, const struct init_host *h)
{
    return init_needs_reset(f, h) &&
           (h->fate == INIT_FATE_LEAVES || (h->server.in_recovery && h->machine.streams_as_tanist));
}

bool init_needs_slots_dropped(const struct init_facts *f, const struct init_host *h)
{
    return init_needs_reset(f, h) && !init_needs_halt(f, h);
}

bool init_needs_hba_removed(const struct init_facts *f, const struct init_host *h)
{
    return init_facts_in_cluster(f, h) && *init_host_text(h, INIT_TEXT_OLD_LINES);
}

bool init_needs_forgetting(const struct init_facts *f, const struct init_host *h)
{
    (void)f;
    return h->fate == INIT_FATE_LEAVES && h->runs_tanist;
}
