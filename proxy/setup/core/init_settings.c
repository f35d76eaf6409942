#include "init_settings.h"

#include <stdio.h>
#include <string.h>

#include "replication/base/bug.h"

bool init_settings_listens_at(const struct init_host *h, const char *address)
{
    const char *list = h->server.listen_addresses;
    return init_facts_lists(list, "*") || init_facts_lists(list, address) ||
           init_facts_lists(list, strchr(address, ':') ? "::" : "0.0.0.0") ||
           (init_facts_lists("127.0.0.1 ::1", address) && init_facts_lists(list, "localhost"));
}

bool init_settings_is_local(const struct init_host *h)
{
    char name[INIT_VALUE_MAX];
    const char *list = h->server.listen_addresses, *between = ", \t\"";
    for (const char *p = list + strspn(list, between); *p; p += strspn(p, between)) {
        const struct slice word = {p, strcspn(p, between)};
        if (!slice_copy(name, sizeof name, word) ||
            !(slice_ieq(word, "localhost") || init_facts_is_loopback(name) ||
              (h->machine.loopback && slice_eq(word, h->name))))
            return false;
        p += word.n;
    }
    return true;
}

static bool asks_for_network(const struct init_facts *f)
{
    return *f->clients || (f->members && f->file != INIT_FILE_MEMBER);
}

bool init_settings_keeps_loopback(const struct init_facts *f)
{
    const struct init_host *primary = init_facts_primary(f);
    return primary && init_settings_is_local(primary) && !asks_for_network(f);
}

bool init_settings_opens_listener(const struct init_facts *f)
{
    return f->listens_locally && asks_for_network(f);
}

static unsigned count_staying(const struct init_facts *f)
{
    unsigned n = 0;
    for (int i = 0; i < f->n_hosts; i++)
        n += f->hosts[i].fate != INIT_FATE_LEAVES;
    return n;
}

struct init_settings init_settings_missing(const struct init_facts *f, const struct init_host *h)
{
    const struct init_server *s = &h->server;
    const bool replicated = f->n_servers > 1;
    const bool unreachable = !f->sql_only && !h->admits && !init_settings_listens_at(h, h->address);
    /* doc/servers.md explains both numbers. Each host may come to run a tanist. */
    const unsigned senders = (unsigned)f->n_servers + count_staying(f) + 2;
    const unsigned slots = (unsigned)f->n_servers + 3;
    const struct {
        bool missing, restart;
        const char *name, *text;
        unsigned number;
        const char *purpose;
    } rows[INIT_SETTINGS_MAX] = {
        {unreachable, true, "listen_addresses", "*", 0, "other hosts can connect"},
        {replicated && s->minimal_wal, true, "wal_level", "replica", 0, "replicas can stream"},
        {replicated && s->wal_senders < senders, true, "max_wal_senders", NULL, senders,
         "all replicas and tanists can stream"},
        {replicated && s->slots < slots, true, "max_replication_slots", NULL, slots,
         "each node has a slot"},
        {replicated && !s->rewindable, true, "wal_log_hints", "on", 0,
         "an old primary can be rewound"},
        {replicated && !s->hot_standby, true, "hot_standby", "on", 0, "replicas serve reads"},
        {replicated && !s->feedback, false, "hot_standby_feedback", "on", 0,
         "vacuum cancels no reads on replicas"},
        /* The limit would also invalidate the slots of other programs. */
        {replicated && !s->slots_limited && !s->other_slots && !f->hosts[0].server.other_slots,
         false, "max_slot_wal_keep_size", "10GB", 0, "slots keep a limited amount of WAL"},
    };
    struct init_settings out = {0};
    if (init_facts_manager(f) || !init_facts_in_cluster(f, h))
        return out;
    BUG_ON(!s->running);
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        if (!rows[i].missing)
            continue;
        struct init_setting *to = &out.all[out.n++];
        *to = (struct init_setting){.name = rows[i].name, .purpose = rows[i].purpose};
        if (rows[i].text)
            (void)str_copy(to->value, sizeof to->value, rows[i].text);
        else
            (void)snprintf(to->value, sizeof to->value, "%u", rows[i].number);
        out.restart |= rows[i].restart;
    }
    return out;
}
