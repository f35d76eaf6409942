#include "lookup_sources.h"

#include <errno.h>
#include <ifaddrs.h>
#include <pthread.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "proxy/context/worker.h"
#include "metadata.h"

enum { ROLE_QUERIES_MAX = 512, THREADS_MAX = 256 };
enum { QUERY_SEC = 10, OID_QUERY_SEC = 2, PASSWD_ROOM = 16 * 1024 };
enum { COL_RECOVERY, COL_CAN_LOGIN, COL_MEMBER_OF = LOOKUP_COL_MEMBER_OF, COL_OID, COL_DEFAULTS };

/* Every grant counts, with or without INHERIT and SET, and a superuser has no others: is_member_of_role_nosuper() in acl.c. */
/* clang-format off */
#define ROLE_SQL(condition, more)                                                                  \
    "WITH RECURSIVE u AS (SELECT oid, rolcanlogin FROM pg_roles WHERE " condition "),"             \
    " m(oid) AS (SELECT oid FROM u UNION SELECT roleid FROM pg_auth_members a, m"                  \
    "  WHERE a.member = m.oid)"                                                                    \
    " SELECT pg_is_in_recovery(), (SELECT rolcanlogin FROM u),"                                    \
    " (SELECT " RAW_NAME_SQL("rolname") " FROM pg_roles r WHERE r.oid = m.oid)"                    \
    ", (SELECT oid FROM u)" more " FROM (SELECT) one LEFT JOIN m ON true"
#define OID_SQL(condition, more)                                                                   \
    "SELECT pg_is_in_recovery(), rolcanlogin, NULL, oid" more " FROM (SELECT) one"                 \
    " LEFT JOIN pg_roles ON " condition
/* The first index says whether the query reads memberships, the second whether it reads defaults. */
#define VARIANTS(condition)                                                                        \
    {{OID_SQL(condition, ""), OID_SQL(condition, ROLES_DEFAULTS_SQL("pg_roles.oid"))},             \
     {ROLE_SQL(condition, ""), ROLE_SQL(condition, ROLES_DEFAULTS_SQL("(SELECT oid FROM u)"))}}
/* clang-format on */

/* Only a name in ASCII is the same in every encoding, and can use the index. */
#define BY_ASCII "rolname = $1::name"
#define BY_BYTES RAW_NAME_SQL("rolname") " = $1"
static const char *const ascii_sql[][2] = VARIANTS(BY_ASCII);
static const char *const raw_sql[][2] = VARIANTS(BY_BYTES);

const char *lookup_memberships_sql(void)
{
    return raw_sql[1][0];
}

static const struct check_kind members_check = {.name = "memberships",
                                                .effect = "logins that need it are refused"};

static struct login_value *role_of(const struct query_result *r, struct err *e)
{
    const int n = query_n_rows(r);
    if (n < 1 || query_n_cols(r) <= COL_OID) {
        err_set(e, ERR_PROTO, "the query for a role gave an unexpected result");
        return NULL;
    }
    struct login_value *v = login_value_new((size_t)n * (sizeof(char *) + RAW_NAME_MAX + 1), e);
    if (!v)
        return NULL;
    const char **names = (const char **)(v + 1);
    char *name = (char *)(names + n);
    v->from_replica = slice_eq(slice_of(query_text(r, 0, COL_RECOVERY)), "t");
    v->reusable = !v->from_replica;
    v->exists = identity_parse_oid(slice_of(query_text(r, 0, COL_OID)), &v->oid);
    v->defaults = roles_parse_defaults(r, COL_DEFAULTS);
    v->can_login = slice_eq(slice_of(query_text(r, 0, COL_CAN_LOGIN)), "t");
    v->roles.names = names;
    for (int row = 0; row < n; row++, name += RAW_NAME_MAX + 1)
        if (raw_name_decode(query_text(r, row, COL_MEMBER_OF), name))
            names[v->roles.n++] = name;
    return v;
}

/* A failure of LOOKUP_ROLE_OID refuses no login, so it is not reported. */
static void on_role(void *arg, const struct query_result *r, const struct err *failure)
{
    struct login_entry *e = arg;
    const struct background_check check = {.kind = &members_check,
                                           .cluster = e->key.subject.cluster};
    struct err why = *failure;
    struct login_value *v = r ? role_of(r, &why) : NULL;
    const bool lasting = e->key.kind == LOOKUP_ROLE_OID ||
                         failed_checks_record(e->cache->proxy, check, &why) == CHECK_BROKEN;
    login_cache_finish(e, v, &why, lasting);
}

static void read_role(struct login_entry *e, const struct login_request *first)
{
    const char *user = first->key.subject.user;
    const bool ascii = slice_is_ascii(slice_of(user)), memberships = e->key.kind == LOOKUP_ROLE;
    const bool defaults = roles_read_defaults(&e->read_terms);
    struct err why = {0};
    char hex[RAW_NAME_HEX_ROOM];
    raw_name_encode(user, hex);
    const struct query_spec spec = {.cluster = e->key.subject.cluster,
                                    .sql = (ascii ? ascii_sql : raw_sql)[memberships][defaults],
                                    .params = {ascii ? user : hex},
                                    .n_params = 1,
                                    .timeout =
                                        (memberships ? QUERY_SEC : OID_QUERY_SEC) * USEC_PER_SEC,
                                    .repeated = true};
    if (manager_query(e->cache->proxy->manager, &spec, on_role, e, &why) < 0)
        on_role(e, NULL, &why);
}

/* Made-up names must leave room in the monitor's queue. Roles that existed before are always read. */
static int admit_role(const struct login_entry *e, const struct login_request *r, struct err *why)
{
    const struct list *reading = e->cache->reading;
    if (e->reading || r->uncached || (e->value && e->value->exists) ||
        reading[LOOKUP_ROLE].count + reading[LOOKUP_ROLE_OID].count < ROLE_QUERIES_MAX)
        return 0;
    return err_set(why, ERR_LIMIT, "too many lookups are under way");
}

/* -- This host --------------------------------------------------------------------------------- */

/* As in PostgreSQL's ifaddr.c, an address without a mask is a network of its own. */
static struct hba_address mask_of(const struct ifaddrs *a, enum hba_family family)
{
    static const uint8_t zeros[16];
    struct hba_address mask = hba_address_of(a->ifa_netmask);
    if (mask.family != family || memcmp(mask.bytes, zeros, sizeof(zeros)) == 0) {
        mask = (struct hba_address){.family = family};
        memset(mask.bytes, 0xff, family == HBA_IPV4 ? 4 : sizeof(mask.bytes));
    }
    return mask;
}

struct login_value *lookup_interfaces(struct err *e)
{
    struct ifaddrs *all = NULL;
    size_t n = 0;
    if (getifaddrs(&all) < 0) {
        err_errno(e, errno, "cannot list the network interfaces");
        return NULL;
    }
    for (const struct ifaddrs *a = all; a; a = a->ifa_next)
        n++;
    struct login_value *v = login_value_new(n * sizeof(struct hba_interface), e);
    struct hba_interface *out = v ? (struct hba_interface *)(v + 1) : NULL;
    for (const struct ifaddrs *a = all; v && a; a = a->ifa_next) {
        const struct hba_address address = hba_address_of(a->ifa_addr);
        if (address.family != HBA_UNIX)
            out[v->n_interfaces++] =
                (struct hba_interface){.address = address, .mask = mask_of(a, address.family)};
    }
    if (v)
        v->interfaces = out;
    freeifaddrs(all);
    return v;
}

static struct login_value *lookup_system_user(uid_t uid, struct err *e)
{
    struct passwd entry, *found = NULL;
    char room[PASSWD_ROOM];
    const int rc = getpwuid_r(uid, &entry, room, sizeof(room), &found);
    if (!found) {
        if (rc)
            err_errno(e, rc, "could not look up local user ID %lu", (unsigned long)uid);
        else
            err_set(e, ERR_NOTFOUND, "local user with ID %lu does not exist", (unsigned long)uid);
        return NULL;
    }
    const size_t size = strlen(found->pw_name) + 1;
    struct login_value *v = login_value_new(size, e);
    if (v)
        v->system_user = memcpy(v + 1, found->pw_name, size);
    return v;
}

struct host_threads {
    pthread_mutex_t lock;
    int running;
    bool abandoned;
};

/* The entry may be used only under the lock, and only until the threads are abandoned. */
struct host_read {
    struct host_threads *all;
    struct login_entry *entry;
    struct login_key key;
};

struct host_threads *host_threads_new(void)
{
    struct host_threads *all = calloc(1, sizeof(*all));
    BUG_ON(all && pthread_mutex_init(&all->lock, NULL) != 0);
    return all;
}

static void unlock_or_free(struct host_threads *all)
{
    const bool last = all->abandoned && all->running == 0;
    pthread_mutex_unlock(&all->lock);
    if (!last)
        return;
    pthread_mutex_destroy(&all->lock);
    free(all);
}

void host_threads_abandon(struct host_threads *all)
{
    pthread_mutex_lock(&all->lock);
    all->abandoned = true;
    unlock_or_free(all);
}

static void *run_host_read(void *arg)
{
    const struct host_read h = *(struct host_read *)arg;
    const uid_t uid = (uid_t)strtoul(h.key.subject.user, NULL, 10);
    struct err why = {0};
    free(arg);
    struct login_value *v =
        h.key.kind == LOOKUP_INTERFACES ? lookup_interfaces(&why) : lookup_system_user(uid, &why);
    if (v)
        v->reusable = true;
    pthread_mutex_lock(&h.all->lock);
    if (h.all->abandoned)
        login_value_unref(v);
    else
        login_cache_post(h.entry, v, &why);
    h.all->running--;
    unlock_or_free(h.all);
    return NULL;
}

static void read_host(struct login_entry *e, const struct login_request *first)
{
    static const struct err full = {.code = ERR_LIMIT, .text = "too many lookups are under way"};
    struct host_threads *all = e->cache->proxy->metadata->host_threads;
    struct host_read *h = malloc(sizeof(*h));
    pthread_t thread = 0;
    if (h)
        *h = (struct host_read){all, e, first->key};
    pthread_mutex_lock(&all->lock);
    const bool started =
        h && all->running < THREADS_MAX && pthread_create(&thread, NULL, run_host_read, h) == 0;
    all->running += started;
    pthread_mutex_unlock(&all->lock);
    if (started) {
        pthread_detach(thread);
        return;
    }
    free(h);
    login_cache_finish(e, NULL, &full, true);
}

/* -- The table --------------------------------------------------------------------------------- */

static void read_password(struct login_entry *e, const struct login_request *first)
{
    static const struct err full = {
        .code = ERR_LIMIT, .sqlstate = "53200", .text = "no memory to check the password"};
    const struct proxy *p = e->cache->proxy;
    const struct password_job job = {e, first};
    struct loop *last = &p->workers[p->n_workers - 1]->loop;
    if (!note_send(last, p->metadata->ops->check_password, &job, sizeof(job)))
        login_cache_finish(e, NULL, &full, true);
}

const struct login_source login_sources[LOOKUP_NR] = {
    [LOOKUP_VERIFIER] = {REUSE_WITHOUT_ANSWER, 10000, verifiers_admit, verifiers_read},
    [LOOKUP_ROLE] = {REUSE_WITHOUT_PRIMARY, 10000, admit_role, read_role},
    [LOOKUP_ROLE_OID] = {REUSE_WITHOUT_PRIMARY, 10000, admit_role, read_role},
    [LOOKUP_INTERFACES] = {REUSE_BRIEFLY, REPL_CLUSTERS_MAX, NULL, read_host},
    [LOOKUP_SYSTEM_USER] = {REUSE_BRIEFLY, 1024, NULL, read_host},
    [LOOKUP_PASSWORD] = {REUSE_WHILE_WATCHED, 2048, NULL, read_password},
};
