#include "observe_slots.h"

#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/embed_sql.h"
#include "replication/base/str.h"

EMBED_SQL(observe_slots_sql_13, SQL_FILE("slots_13"));
EMBED_SQL(observe_slots_sql_17, SQL_FILE("slots_17"));

enum column {
    COL_NAME = 0,
    COL_PHYSICAL,
    COL_ACTIVE,
    COL_TEMPORARY,
    COL_INVALID,
    COL_XMIN,
    COL_RESTART,
    COL_RECOVERY,
    COL_CHECKPOINT,
    COL_REDO,
    COL_SEGMENT_SIZE,
    COL_MAX_SLOTS,
    COL_MAY_MANAGE,
    COL_DATABASE,
    COL_FEEDBACK,
    COL_FAILOVER,
    COL_SYNCED,
    COL_SYNCS,
    COL_LACKS_DBNAME,
    COL_STANDBY_SLOTS,
    COL_STREAMED,
    COL_RECOVERY_TARGET,
    COL_FIXED_TIMELINE,
    COL_COPIED_PASSWORD,
    COL_STREAM_TLS,
    COL_NR
};
static_assert((int)COL_NR == (int)OBSERVE_SLOTS_COLUMNS, "columns of SLOTS_SQL");

const char *observe_slots_sql(int server_version_num)
{
    return server_version_num >= OBSERVE_SLOT_SYNC_VERSION ? observe_slots_sql_17
                                                           : observe_slots_sql_13;
}

void observe_slots_clear(struct observe_slots *s, usec_t asked_at)
{
    s->asked_at = asked_at;
    s->server.role = ROLE_UNKNOWN;
    s->n = 0;
    s->more = false;
}

static bool is_true(const char *field)
{
    return field && field[0] == 't';
}

static bool parse_lsn(const char *field, lsn_t *out)
{
    return !field || lsn_parse(field, out);
}

static bool parse_number(const char *field, uint64_t *out)
{
    return field && str_to_u64(field, out) && *out <= INT32_MAX;
}

static bool parse_server(const char *const *f, struct observe_slot_server *out)
{
    uint64_t max_slots = 0;
    struct observe_slot_server s = {.role = is_true(f[COL_RECOVERY]) ? ROLE_REPLICA : ROLE_PRIMARY,
                                    .may_manage = is_true(f[COL_MAY_MANAGE]),
                                    .syncs = is_true(f[COL_SYNCS]),
                                    .feedback = is_true(f[COL_FEEDBACK]),
                                    .lacks_dbname = is_true(f[COL_LACKS_DBNAME]),
                                    .recovery_target = is_true(f[COL_RECOVERY_TARGET]),
                                    .fixed_timeline = is_true(f[COL_FIXED_TIMELINE]),
                                    .copied_password = is_true(f[COL_COPIED_PASSWORD]),
                                    .stream = sslmode_protection(f[COL_STREAM_TLS])};
    if (!parse_lsn(f[COL_CHECKPOINT], &s.checkpoint_lsn) || !parse_lsn(f[COL_REDO], &s.redo_lsn) ||
        !parse_number(f[COL_SEGMENT_SIZE], &s.segment_size) || s.segment_size == 0 ||
        !parse_number(f[COL_MAX_SLOTS], &max_slots))
        return false;
    s.max_slots = (int)max_slots;
    (void)str_copy(s.database, sizeof(s.database), f[COL_DATABASE] ? f[COL_DATABASE] : "");
    /* A value that is cut must not be written back. */
    const char *names = f[COL_STANDBY_SLOTS];
    s.may_set_standby_slots = names && strlen(names) < sizeof(s.standby_slots);
    (void)str_copy(s.standby_slots, sizeof(s.standby_slots), names ? names : "");
    *out = s;
    return true;
}

int observe_slots_add(struct observe_slots *s, const char *const *fields, int n, struct err *e)
{
    if (n != OBSERVE_SLOTS_COLUMNS)
        return err_set(e, ERR_PROTO, "pg_replication_slots gave %d columns instead of %d", n,
                       OBSERVE_SLOTS_COLUMNS);
    struct observe_slot slot = {.physical = is_true(fields[COL_PHYSICAL]),
                                .active = is_true(fields[COL_ACTIVE]),
                                .temporary = is_true(fields[COL_TEMPORARY]),
                                .invalid = is_true(fields[COL_INVALID]),
                                .has_xmin = is_true(fields[COL_XMIN]),
                                .failover = is_true(fields[COL_FAILOVER]),
                                .synced = is_true(fields[COL_SYNCED]),
                                .streamed = is_true(fields[COL_STREAMED])};
    if (!parse_lsn(fields[COL_RESTART], &slot.restart_lsn) ||
        (s->server.role == ROLE_UNKNOWN && !parse_server(fields, &s->server)))
        return err_set(e, ERR_PROTO, "a row of pg_replication_slots is not understood");
    if (!fields[COL_NAME])
        return 0;
    /* Some reasons for an invalidation leave the position, although no WAL is kept for it. */
    if (slot.invalid)
        slot.restart_lsn = 0;
    (void)str_copy(slot.name, sizeof(slot.name), fields[COL_NAME]);
    if (s->n < OBSERVE_SLOTS_MAX)
        s->slots[s->n++] = slot;
    else
        s->more = true;
    return 0;
}

const struct observe_slot *observe_slots_find(const struct observe_slots *s, const char *name)
{
    for (int i = 0; i < s->n; i++)
        if (strcmp(s->slots[i].name, name) == 0)
            return &s->slots[i];
    return NULL;
}

void observe_slots_take(struct observe_slots *known, const struct observe_slots *answer)
{
    BUG_ON(known == answer);
    usec_t unused_since[OBSERVE_SLOTS_MAX], used_at[OBSERVE_SLOTS_MAX];
    bool streamed[OBSERVE_SLOTS_MAX];
    const int n = answer->n;
    if (known->server.role != answer->server.role)
        known->n = 0;
    for (int i = 0; i < n; i++) {
        const struct observe_slot *was = observe_slots_find(known, answer->slots[i].name);
        const bool active = answer->slots[i].active;
        unused_since[i] = active ? 0 : was && !was->active ? was->unused_since : answer->asked_at;
        used_at[i] = active ? answer->asked_at : was ? was->used_at : 0;
        streamed[i] = answer->slots[i].streamed || (was && was->streamed);
    }
    for (int i = 0; i < n; i++) {
        known->slots[i] = answer->slots[i];
        known->slots[i].unused_since = unused_since[i];
        known->slots[i].used_at = used_at[i];
        known->slots[i].streamed = streamed[i];
    }
    known->asked_at = answer->asked_at;
    known->server = answer->server;
    known->n = n;
    known->more = answer->more;
}
