#include "identity.h"

#include "proxy/wire/errresp.h"
#include "raw_name.h"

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
    if (!slice_to_u64(text, &oid) || oid == 0 || oid > UINT32_MAX)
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
