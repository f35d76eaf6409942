#include "identity.h"

#include "replication/base/bug.h"
#include "proxy/wire/errresp.h"
#include "raw_name.h"

/* A row that was changed has another xmin; the moment at which a password expires changes no row, so the database's clock is
 * asked. pg_conf_load_time() stands for pg_hba.conf. A CONNECTION LIMIT above 0 is no matter of logins: it bounds the pool. */
/* clang-format off */
#define QUESTION(ROLES)                                                                            \
    "WITH seen AS (SELECT pg_is_in_recovery()::int || ':' || hashtextextended(concat_ws(' ', "     \
    "pg_conf_load_time(),"                                                                         \
    " (SELECT concat(sum(hashtextextended(version, oid::int8)), ' ',"                              \
    "  count(*) FILTER (WHERE rolvaliduntil < now())) FROM " ROLES " r),"                          \
    " (SELECT sum(hashtextextended(xmin::text, oid::int8)) FROM pg_database),"                     \
    " (SELECT sum(hashtextextended(xmin::text, setdatabase::int8 << 32 | setrole::int8))"          \
    "  FROM pg_db_role_setting),"                                                                  \
    " (SELECT sum(hashtextextended(xmin::text, roleid::int8 << 32 | member::int8))"                \
    "  FROM pg_auth_members)), 0) AS fingerprint)"                                                 \
    " SELECT fingerprint, p.d, p.u, coalesce(r.oid, 0),"                                           \
    " CASE WHEN r.oid IS NULL THEN 1 WHEN NOT r.rolcanlogin THEN 2 WHEN NOT may THEN 3 ELSE 0 "    \
    "END,"                                                                                         \
    " hashtextextended(concat_ws(' ', r.rolcanlogin, r.rolpassword, r.rolvaliduntil < now(), may," \
    "  NOT r.rolsuper AND (r.rolconnlimit = 0 OR b.datconnlimit = 0), b.datallowconn,"             \
    "  pg_conf_load_time()), 0),"                                                                  \
    " hashtextextended(concat_ws(' ', b.oid, s1.setconfig, '/', s2.setconfig, '/', s3.setconfig, " \
    "'/',"                                                                                         \
    "  s4.setconfig), 0),"                                                                         \
    " CASE WHEN r.rolsuper THEN -1 ELSE coalesce(r.rolconnlimit, -1) END,"                         \
    " CASE WHEN r.rolsuper THEN -1 ELSE coalesce(b.datconnlimit, -1) END"                          \
    " FROM seen LEFT JOIN (unnest($1::text[], $2::text[]) AS p(d, u)"                              \
    " LEFT JOIN " ROLES " r ON " RAW_NAME_SQL("r.rolname") " = p.u"                                              \
    " LEFT JOIN pg_database b ON " RAW_NAME_SQL("b.datname") " = p.d"                                            \
    " LEFT JOIN pg_db_role_setting s1 ON s1.setdatabase = 0 AND s1.setrole = 0"                    \
    " LEFT JOIN pg_db_role_setting s2 ON s2.setdatabase = b.oid AND s2.setrole = 0"                \
    " LEFT JOIN pg_db_role_setting s3 ON s3.setdatabase = 0 AND s3.setrole = r.oid"                \
    " LEFT JOIN pg_db_role_setting s4 ON s4.setdatabase = b.oid AND s4.setrole = r.oid"            \
    " CROSS JOIN LATERAL (SELECT has_database_privilege(r.oid, b.oid, 'CONNECT') AS may OFFSET "   \
    "0) m)"                                                                                        \
    " ON true"
/* clang-format on */

const char identity_sql[] = QUESTION("(SELECT *, xmin::text AS version FROM pg_authid)");
const char identity_sql_plain[] = QUESTION(
    "(SELECT oid, rolname, rolcanlogin, rolsuper, rolpassword, rolconnlimit, rolvaliduntil,"
    " concat_ws(' ', rolname, rolcanlogin, rolsuper, rolconnlimit, rolvaliduntil) AS version"
    " FROM pg_roles)") " WHERE NOT has_table_privilege('pg_authid', 'SELECT')";

unsigned identity_compare(const struct identity *was, const struct identity *is)
{
    return (was->role != is->role ? IDENTITY_ROLE : 0U) |
           (was->defaults != is->defaults ? IDENTITY_DEFAULTS : 0U) |
           (was->login != is->login ? IDENTITY_LOGIN : 0U);
}

int identity_ends(const struct identity *is, uint32_t role, struct identity_names n,
                  struct strbuf *text)
{
    switch (is->state) {
    case IDENTITY_GONE:
        strbuf_addf(text, "role \"%s\" does not exist", n.user);
        return ERRRESP_INVALID_AUTHORIZATION;
    case IDENTITY_NO_LOGIN:
        strbuf_addf(text, "role \"%s\" is not permitted to log in", n.user);
        return ERRRESP_INVALID_AUTHORIZATION;
    case IDENTITY_NO_CONNECT:
        strbuf_addf(text, "permission denied for database \"%s\"", n.database);
        return ERRRESP_INSUFFICIENT_PRIVILEGE;
    case IDENTITY_MAY:
    case IDENTITY_STATE_NR:
    default:
        break;
    }
    if (role == 0 || role == is->role)
        return 0;
    strbuf_addf(text, "terminating connection because \"%s\" is another role now", n.user);
    return ERRRESP_ADMIN_SHUTDOWN;
}

static bool read_number(const char *text, int64_t min, int64_t max, int64_t *out)
{
    return text && str_to_i64(text, out) && *out >= min && *out <= max;
}

int identity_parse(const char *const cols[IDENTITY_COLS - IDENTITY_FIRST], struct identity *out)
{
    int64_t role, state, login, defaults, role_limit, database_limit;
    if (!read_number(cols[0], 0, UINT32_MAX, &role) ||
        !read_number(cols[1], 0, IDENTITY_STATE_NR - 1, &state) ||
        !read_number(cols[2], INT64_MIN, INT64_MAX, &login) ||
        !read_number(cols[3], INT64_MIN, INT64_MAX, &defaults) ||
        !read_number(cols[4], INT32_MIN, INT32_MAX, &role_limit) ||
        !read_number(cols[5], INT32_MIN, INT32_MAX, &database_limit))
        return ERR_INVALID;
    *out = (struct identity){.role = (uint32_t)role,
                             .state = (enum identity_state)state,
                             .login = login,
                             .defaults = defaults,
                             .role_limit = (int32_t)role_limit,
                             .database_limit = (int32_t)database_limit};
    return 0;
}

bool identity_parse_oid(struct slice text, uint32_t *out)
{
    uint64_t oid = 0;
    for (size_t i = 0; i < text.n && oid <= UINT32_MAX; i++) {
        if (text.p[i] < '0' || text.p[i] > '9')
            return false;
        oid = oid * 10 + (uint64_t)(text.p[i] - '0');
    }
    if (oid == 0 || oid > UINT32_MAX)
        return false;
    *out = (uint32_t)oid;
    return true;
}

void identity_write_name(struct strbuf *b, const char *name)
{
    char hex[RAW_NAME_HEX_ROOM];
    raw_name_encode(name, hex);
    strbuf_addf(b, "%s\"%s\"", b->n > 1 ? "," : "", hex);
}
