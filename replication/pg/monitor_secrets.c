#include "monitor_secrets.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/base/secret_file.h"
#include "replication/base/str.h"
#include "replication/core/conninfo.h"
#include "replication/core/topology.h"
#include "passfile.h"

struct passwords {
    char cluster[TOPO_NAME_MAX];
    char present[MONITOR_PASSWORD_MAX], previous[MONITOR_PASSWORD_MAX];
    /* Some node has accepted the present password. */
    bool accepted;
    /* A login with the previous password has been logged. */
    bool logged;
};

static struct {
    pthread_mutex_t mutex;
    bool group_readable;
    struct passwords clusters[MONITOR_CLUSTERS_MAX];
    int n_nodes;
    struct {
        char host[TOPO_HOST_MAX];
        uint16_t port;
        int cluster;
    } nodes[TOPO_NODES_MAX];
} table = {.mutex = PTHREAD_MUTEX_INITIALIZER};

static void change_password(struct passwords *p, const char *password)
{
    if (strcmp(p->present, password) == 0)
        return;
    if (p->accepted || !p->previous[0])
        memcpy(p->previous, p->present, sizeof(p->previous));
    if (!*password || strcmp(p->previous, password) == 0)
        explicit_bzero(p->previous, sizeof(p->previous));
    explicit_bzero(p->present, sizeof(p->present));
    BUG_ON(!str_copy(p->present, sizeof(p->present), password));
    p->accepted = p->logged = false;
}

void monitor_secrets_set(const struct monitor_node *nodes, int n, bool group_readable)
{
    BUG_ON(n > TOPO_NODES_MAX);
    pthread_mutex_lock(&table.mutex);
    table.group_readable = group_readable;
    table.n_nodes = n;
    for (int i = 0; i < n; i++) {
        BUG_ON(nodes[i].cluster < 0 || nodes[i].cluster >= MONITOR_CLUSTERS_MAX);
        struct passwords *p = &table.clusters[nodes[i].cluster];
        (void)str_copy(p->cluster, sizeof(p->cluster), nodes[i].cluster_name);
        change_password(p, nodes[i].password);
        (void)str_copy(table.nodes[i].host, sizeof(table.nodes[i].host), nodes[i].host);
        table.nodes[i].port = nodes[i].port;
        table.nodes[i].cluster = nodes[i].cluster;
    }
    pthread_mutex_unlock(&table.mutex);
}

/* ---- one login ---- */

static void copy_for_libpq(struct monitor_file *f, const char *path)
{
    f->fd = secret_file_private_copy(path);
    if (f->fd >= 0)
        (void)snprintf(f->path, sizeof(f->path), "/proc/self/fd/%d", f->fd);
}

static void copy_files(struct monitor_login *l, const char *conninfo)
{
    char path[CONNINFO_TEXT_MAX];
    const char *named_key = getenv("PGSSLKEY");
    passfile_find(conninfo, path);
    if (!l->password[0])
        copy_for_libpq(&l->passfile, path);
    if (conninfo_value(conninfo, "sslkey", path))
        copy_for_libpq(&l->sslkey, path);
    else if (named_key)
        copy_for_libpq(&l->sslkey, named_key);
}

void monitor_login_init(struct monitor_login *l, const char *conninfo, const char *host,
                        uint16_t port)
{
    *l = (struct monitor_login){0};
    pthread_mutex_lock(&table.mutex);
    const bool group_readable = table.group_readable;
    for (int i = 0; i < table.n_nodes; i++) {
        const struct passwords *p = &table.clusters[table.nodes[i].cluster];
        if (table.nodes[i].port != port || strcmp(table.nodes[i].host, host) != 0)
            continue;
        l->cluster = table.nodes[i].cluster;
        memcpy(l->password, p->present, sizeof(l->password));
        memcpy(l->previous, p->previous, sizeof(l->previous));
        break;
    }
    pthread_mutex_unlock(&table.mutex);
    if (group_readable)
        copy_files(l, conninfo ? conninfo : "");
}

const char *monitor_login_refused(struct monitor_login *l)
{
    if (l->uses_previous || !l->previous[0])
        return NULL;
    l->uses_previous = true;
    return l->previous;
}

void monitor_login_accepted(const struct monitor_login *l)
{
    char cluster[TOPO_NAME_MAX];
    if (!l->password[0])
        return;
    pthread_mutex_lock(&table.mutex);
    struct passwords *p = &table.clusters[l->cluster];
    memcpy(cluster, p->cluster, sizeof(cluster));
    const bool is_present = strcmp(p->present, l->password) == 0;
    const bool logs = is_present && l->uses_previous && !p->logged;
    p->accepted |= is_present && !l->uses_previous;
    p->logged |= logs;
    pthread_mutex_unlock(&table.mutex);
    if (logs)
        LOG_AT(LOG_WARNING, "password.previous", LOG_KV({"cluster", cluster}),
               "a node refuses the password in password_file, so tanist logs in with the previous "
               "one; change the role's password before tanist is restarted");
}

void monitor_login_fini(struct monitor_login *l)
{
    if (l->passfile.path[0])
        (void)close(l->passfile.fd);
    if (l->sslkey.path[0])
        (void)close(l->sslkey.fd);
    explicit_bzero(l, sizeof(*l));
}
