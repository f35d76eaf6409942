#include "init_host.h"

#include <stdio.h>
#include <string.h>

#include "replication/base/bug.h"

enum fact_type { FACT_FLAG = 1, FACT_NUMBER, FACT_TEXT, FACT_LIST };

/* clang-format off */
#define MACHINE(key, type) \
    {#key, type, offsetof(struct init_host, machine.key), sizeof((struct init_machine){0}.key)}
#define SERVER(key, type) \
    {#key, type, offsetof(struct init_host, server.key), sizeof((struct init_server){0}.key)}
/* clang-format on */

static const struct fact {
    const char *key;
    enum fact_type type;
    size_t offset, size;
} facts[] = {
    MACHINE(here, FACT_FLAG),
    MACHINE(away, FACT_FLAG),
    MACHINE(login, FACT_TEXT),
    MACHINE(loopback, FACT_FLAG),
    MACHINE(addresses, FACT_TEXT),
    MACHINE(installed, FACT_TEXT),
    MACHINE(data, FACT_TEXT),
    MACHINE(data_directory, FACT_TEXT),
    MACHINE(cluster, FACT_TEXT),
    MACHINE(restart_command, FACT_TEXT),
    MACHINE(free_kb, FACT_NUMBER),
    MACHINE(tanist, FACT_FLAG),
    MACHINE(service, FACT_FLAG),
    MACHINE(certificate, FACT_TEXT),
    MACHINE(certificate_usable, FACT_FLAG),
    MACHINE(certificate_file, FACT_TEXT),
    MACHINE(key_file, FACT_TEXT),
    MACHINE(tls, FACT_TEXT),
    MACHINE(streams_unverified, FACT_FLAG),
    MACHINE(has_own_roots, FACT_FLAG),
    MACHINE(hides_folder, FACT_FLAG),
    MACHINE(knows_nodes_authority, FACT_FLAG),
    MACHINE(nodes_key, FACT_FLAG),
    MACHINE(key_outdated, FACT_FLAG),
    MACHINE(own_certificate, FACT_FLAG),
    MACHINE(streams_as_tanist, FACT_FLAG),
    MACHINE(former_replica, FACT_FLAG),
    MACHINE(own_authority, FACT_FLAG),
    MACHINE(authority_key, FACT_FLAG),
    MACHINE(knows_authority, FACT_FLAG),
    MACHINE(knows_hosts, FACT_FLAG),
    MACHINE(etcd_data, FACT_FLAG),
    MACHINE(virtual_address, FACT_TEXT),
    MACHINE(keepalived_outdated, FACT_FLAG),
    MACHINE(off_link, FACT_FLAG),
    MACHINE(certificate_lacks_address, FACT_FLAG),
    MACHINE(etcd, FACT_TEXT),
    MACHINE(etcd_version, FACT_TEXT),
    MACHINE(conf, FACT_TEXT),
    MACHINE(done, FACT_LIST),
    MACHINE(stage, FACT_TEXT),
    MACHINE(leads, FACT_FLAG),
    MACHINE(checkpoint, FACT_TEXT),
    MACHINE(rehearsal_s, FACT_NUMBER),
    MACHINE(large_objects, FACT_NUMBER),
    MACHINE(large_objects_ms, FACT_NUMBER),
    MACHINE(files, FACT_NUMBER),
    MACHINE(status_kb, FACT_NUMBER),
    MACHINE(tables, FACT_NUMBER),
    MACHINE(sampled_kb, FACT_NUMBER),
    MACHINE(delayed, FACT_FLAG),
    MACHINE(other_libc, FACT_TEXT),
    MACHINE(other_icu, FACT_TEXT),
    SERVER(running, FACT_FLAG),
    SERVER(major, FACT_NUMBER),
    SERVER(system_id, FACT_NUMBER),
    SERVER(in_recovery, FACT_FLAG),
    SERVER(manager, FACT_TEXT),
    SERVER(superuser, FACT_FLAG),
    SERVER(creates_roles, FACT_FLAG),
    SERVER(has_role, FACT_FLAG),
    SERVER(verifier, FACT_TEXT),
    SERVER(lacks_grants, FACT_FLAG),
    SERVER(md5_passwords, FACT_FLAG),
    SERVER(database, FACT_TEXT),
    SERVER(libc, FACT_TEXT),
    SERVER(icu, FACT_TEXT),
    SERVER(icu_tailored, FACT_TEXT),
    SERVER(replicas, FACT_TEXT),
    SERVER(size_kb, FACT_NUMBER),
    SERVER(encrypted, FACT_FLAG),
    SERVER(ssl, FACT_FLAG),
    SERVER(listen_addresses, FACT_TEXT),
    SERVER(wal_senders, FACT_NUMBER),
    SERVER(slots, FACT_NUMBER),
    SERVER(minimal_wal, FACT_FLAG),
    SERVER(rewindable, FACT_FLAG),
    SERVER(hot_standby, FACT_FLAG),
    SERVER(feedback, FACT_FLAG),
    SERVER(slots_limited, FACT_FLAG),
    SERVER(other_slots, FACT_FLAG),
    SERVER(synchronous, FACT_FLAG),
};

bool init_host_parse(struct init_host *h, const char *text)
{
    const char *colon = strchr(text, ':'), *bracket = strchr(text, ']'), *rest = "";
    struct slice host = slice_of(text);
    uint64_t port = 5432;
    if (*text == '[' && bracket) {
        host = (struct slice){text + 1, (size_t)(bracket - text - 1)};
        rest = bracket + 1;
    } else if (colon && !strchr(colon + 1, ':')) {
        host.n = (size_t)(colon - text);
        rest = colon;
    }
    if (*rest && (*rest != ':' || !str_to_u64(rest + 1, &port) || port < 1 || port > UINT16_MAX))
        return false;
    for (size_t i = 0; i < host.n; i++)
        if (!str_is_alnum(host.p[i]) && !strchr(".:_-", host.p[i]))
            return false;
    h->port = (unsigned)port;
    /* ssh would take a leading hyphen for an option. */
    return host.n > 0 && host.p[0] != '-' && slice_copy(h->host, sizeof h->host, host) &&
           slice_copy(h->name, sizeof h->name, host);
}

static void store_fact(const struct fact *fact, void *field, const char *value)
{
    const size_t used = fact->type == FACT_LIST ? strlen(field) : 0;
    if (fact->type == FACT_FLAG)
        *(bool *)field = strcmp(value, "yes") == 0 || strcmp(value, "true") == 0;
    else if (fact->type == FACT_NUMBER)
        (void)str_to_u64(value, field);
    else
        (void)snprintf((char *)field + used, fact->size - used, "%s%s", used ? " " : "", value);
}

void init_host_take(struct init_host *h, const char *line)
{
    static const char prefix[] = "tanist: ";
    const char *equals = strchr(line, '=');
    if (!equals || !slice_starts(slice_of(line), prefix))
        return;
    const char *key = line + strlen(prefix);
    for (size_t i = 0; i < ARRAY_LEN(facts); i++)
        if (slice_eq((struct slice){key, (size_t)(equals - key)}, facts[i].key))
            store_fact(&facts[i], (char *)h + facts[i].offset, equals + 1);
}

const char *init_host_text(const struct init_host *h, enum init_text kind)
{
    BUG_ON(kind >= INIT_TEXT_NR);
    return h->texts[kind] ? h->texts[kind] : "";
}
