#include "lookup_sources.h"

#include <errno.h>
#include <ifaddrs.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>

#include "replication/base/str.h"
#include "replication/service/query.h"
#include "proxy/context/proxy.h"
#include "proxy/core/identity.h"
#include "proxy/core/raw_name.h"
#include "proxy/metadata/failed_checks.h"

enum { QUERY_SEC = 10, OID_QUERY_SEC = 2, PASSWD_ROOM = 16 * 1024 };
enum { COL_RECOVERY, COL_CAN_LOGIN, COL_MEMBER_OF, COL_OID, COL_NR };

/* Every grant counts, with or without INHERIT and SET, and a superuser has no others: is_member_of_role_nosuper() in acl.c. */
/* clang-format off */
#define ROLE_SQL(condition)                                                                        \
    "WITH RECURSIVE u AS (SELECT oid, rolcanlogin FROM pg_roles WHERE " condition "),"             \
    " m(oid) AS (SELECT oid FROM u UNION SELECT roleid FROM pg_auth_members a, m"                  \
    "  WHERE a.member = m.oid)"                                                                    \
    " SELECT pg_is_in_recovery(), (SELECT rolcanlogin FROM u),"                                    \
    " (SELECT " RAW_NAME_SQL("rolname") " FROM pg_roles r WHERE r.oid = m.oid)"                    \
    ", (SELECT oid FROM u) FROM (SELECT) one LEFT JOIN m ON true"
#define OID_SQL(condition)                                                                         \
    "SELECT pg_is_in_recovery(), rolcanlogin, NULL, oid FROM (SELECT) one"                         \
    " LEFT JOIN pg_roles ON " condition
/* clang-format on */

/* Only a name in ASCII is the same in every encoding, and can use the index. */
#define BY_ASCII "rolname = $1::name"
#define BY_BYTES RAW_NAME_SQL("rolname") " = $1"
static const char *const ascii_sql[] = {OID_SQL(BY_ASCII), ROLE_SQL(BY_ASCII)};
static const char *const raw_sql[] = {OID_SQL(BY_BYTES), ROLE_SQL(BY_BYTES)};

struct role_query {
    struct proxy *proxy;
    int cluster;
    bool memberships;
    lookup_role_cb done;
    void *arg;
};

static struct looked_up *value_new(size_t extra, struct err *e)
{
    struct looked_up *v = calloc(1, sizeof(*v) + extra);
    if (!v)
        err_set(e, ERR_NOMEM, "out of memory");
    return v;
}

static struct looked_up *role_of(const struct query_result *r, struct err *e)
{
    const int n = query_n_rows(r);
    if (n < 1 || query_n_cols(r) != COL_NR) {
        err_set(e, ERR_PROTO, "the query for a role gave an unexpected result");
        return NULL;
    }
    struct looked_up *v = value_new((size_t)n * (sizeof(char *) + RAW_NAME_MAX + 1), e);
    if (!v)
        return NULL;
    const char **names = (const char **)(v + 1);
    char *name = (char *)(names + n);
    v->from_replica = slice_eq(slice_of(query_text(r, 0, COL_RECOVERY)), "t");
    v->exists = identity_parse_oid(slice_of(query_text(r, 0, COL_OID)), &v->oid);
    v->can_login = slice_eq(slice_of(query_text(r, 0, COL_CAN_LOGIN)), "t");
    v->roles.names = names;
    for (int row = 0; row < n; row++, name += RAW_NAME_MAX + 1)
        if (raw_name_decode(query_text(r, row, COL_MEMBER_OF), name))
            names[v->roles.n++] = name;
    return v;
}

static void on_role(void *arg, const struct query_result *r, const struct err *failure)
{
    const struct role_query q = *(struct role_query *)arg;
    const struct background_check check = {.kind = BACKGROUND_MEMBERS, .cluster = q.cluster};
    struct err e = *failure;
    free(arg);
    struct looked_up *v = r ? role_of(r, &e) : NULL;
    q.done(q.arg, v, &e,
           !q.memberships || failed_checks_record(q.proxy, check, &e) == CHECK_BROKEN);
}

static bool is_ascii(const char *s)
{
    while (*s && (unsigned char)*s < 128)
        s++;
    return *s == '\0';
}

void lookup_role(struct proxy *p, const struct role_lookup *what, lookup_role_cb done, void *arg)
{
    const char *user = what->user;
    struct err e;
    char hex[RAW_NAME_HEX_ROOM];
    struct role_query *q = malloc(sizeof(*q));
    if (!q) {
        err_set(&e, ERR_NOMEM, "out of memory");
        done(arg, NULL, &e, false);
        return;
    }
    *q = (struct role_query){.proxy = p,
                             .cluster = what->cluster,
                             .memberships = what->memberships,
                             .done = done,
                             .arg = arg};
    raw_name_encode(user, hex);
    const bool ascii = is_ascii(user);
    const struct query_spec spec = {.cluster = what->cluster,
                                    .sql = (ascii ? ascii_sql : raw_sql)[what->memberships],
                                    .params = {ascii ? user : hex},
                                    .n_params = 1,
                                    .timeout = (what->memberships ? QUERY_SEC : OID_QUERY_SEC) *
                                               USEC_PER_SEC,
                                    .repeated = true};
    err_clear(&e);
    if (manager_query(p->manager, &spec, on_role, q, &e) < 0)
        on_role(q, NULL, &e);
}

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

struct looked_up *lookup_interfaces(struct err *e)
{
    struct ifaddrs *all = NULL;
    size_t n = 0;
    if (getifaddrs(&all) < 0) {
        err_errno(e, errno, "cannot list the network interfaces");
        return NULL;
    }
    for (const struct ifaddrs *a = all; a; a = a->ifa_next)
        n++;
    struct looked_up *v = value_new(n * sizeof(struct hba_interface), e);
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

struct looked_up *lookup_system_user(uid_t uid, struct err *e)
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
    struct looked_up *v = value_new(size, e);
    if (v)
        v->system_user = memcpy(v + 1, found->pw_name, size);
    return v;
}
