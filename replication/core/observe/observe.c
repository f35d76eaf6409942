#include "observe.h"

#include <string.h>

#include "replication/base/embed_sql.h"
#include "replication/base/fnv.h"
#include "replication/base/str.h"
#include "replication/core/database_names.h"
#include "replication/core/wal/wal_message.h"

/* clang-format off */
#define SELECT(columns) SQL_TEXT("SELECT " columns " FROM (") SQL_FILE("observe") SQL_TEXT(") s")
#define JOIN(file)      SQL_TEXT(", LATERAL (") SQL_FILE(file) SQL_TEXT(") " file)
#define JOIN_SETTINGS   JOIN("observe_settings") SQL_TEXT(", " DATABASE_NAMES_SQL " names")
/* The description of so many columns would be four times as long as their values. */
#define RECORD(joins)   SQL_TEXT("SELECT q FROM (") SELECT("*") joins SQL_TEXT(") q")
EMBED_SQL(observe_sql_base, RECORD());
EMBED_SQL(observe_sql_wal, RECORD(JOIN("observe_wal")));
EMBED_SQL(observe_sql_settings, RECORD(JOIN_SETTINGS));
EMBED_SQL(observe_sql_all, RECORD(JOIN("observe_wal") JOIN_SETTINGS));
EMBED_SQL(OBSERVE_MANAGER_SQL, SELECT("manager") JOIN("observe_settings"));
/* clang-format on */

const char *observe_sql(struct observe_parts parts)
{
    if (parts.wal)
        return parts.settings ? observe_sql_all : observe_sql_wal;
    return parts.settings ? observe_sql_settings : observe_sql_base;
}

/* A tiny WAL record that needs no table, no transaction id and no flush of its own (the WAL writer flushes it within
 * wal_writer_delay). It gives an otherwise idle primary something to send: replicas keep hearing it, and their lag can be
 * told from their silence. The CASE guards a node that became a replica meanwhile. It gives NULL where logical decoding
 * would show the message; since PostgreSQL 19 a logical slot turns that on, whatever wal_level says.
 * Its length varies, so that two histories seldom have a record with the same bounds. */
const char OBSERVE_BEAT_SQL[] =
    "SELECT CASE WHEN NOT pg_catalog.pg_is_in_recovery() AND "
    "coalesce(pg_catalog.current_setting('effective_wal_level', true), "
    "pg_catalog.current_setting('wal_level')) <> 'logical' THEN "
    "pg_catalog.pg_logical_emit_message(false, 'tanist', "
    "pg_catalog.repeat(' ', (pg_catalog.random() * 63)::pg_catalog.int4)) END";
/* The heartbeat there is the abort record of an empty transaction, which no output plugin gets. BEGIN comes second, so that an
 * error leaves no transaction open. */
const char OBSERVE_BEAT_UNDECODED_SQL[] =
    "SELECT CASE WHEN NOT pg_catalog.pg_is_in_recovery() THEN "
    "pg_catalog.txid_current() END; BEGIN; ROLLBACK";

const char OBSERVE_PEERS_SQL[] =
    "SELECT application_name, host(client_addr), state, flush_lsn, replay_lsn"
    " FROM pg_catalog.pg_stat_replication r WHERE " WAL_SENDER_IS_OTHER
    " ORDER BY application_name, pid";

/* Each part of the row counts its columns from 0. */
enum base_column {
    COL_RECOVERY = 0,
    COL_START,
    COL_CLOCK,
    COL_WRITING,
    COL_IDLE,
    COL_NO_PROMOTE,
    COL_NO_SUPERUSER,
    COL_SIGN,
    COL_SETTINGS_VERSION,
    COL_LEADER,
    COL_LEADER_RECORD,
    BASE_COLUMNS
};
enum wal_column {
    COL_TIMELINE = 0,
    COL_TIMELINE_RECEIVED,
    COL_FLUSH,
    COL_INSERT,
    COL_RECEIVE,
    COL_REPLAY,
    COL_PAUSED,
    COL_STATUS,
    COL_HOST,
    COL_PORT,
    COL_SLOT,
    COL_LATEST_END,
    COL_AGE,
    COL_START_XID,
    COL_START_CHECKPOINT,
    COL_RECOVERED,
    COL_UNREAD_WAL,
    COL_SHOWN,
    COL_CONTROL_TIMELINE,
    COL_SENDERS_VERSION,
    COL_SLOTS_VERSION,
    WAL_COLUMNS
};
enum settings_column {
    COL_SYSID = 0,
    COL_VERSION,
    COL_FLUSHES,
    COL_READ_ONLY,
    COL_MAX_CONN,
    COL_SYNC_NAMES,
    COL_CONNINFO_HOST,
    COL_CONNINFO_PORT,
    COL_HAS_CONNINFO,
    COL_LISTEN_PORT,
    COL_RECEIVER_TIMEOUT,
    COL_MANAGER,
    COL_COMMIT_DEFAULTS,
    COL_PRIMARY_SLOT,
    COL_RESTORES,
    COL_DELAYED,
    COL_WAL_WRITER_DELAY,
    COL_NO_ALTER_SYSTEM,
    COL_PENDING_RESTART,
    COL_SEGMENT_SIZE,
    COL_LIMITS,
    COL_KEEPALIVE = COL_LIMITS + OBSERVE_LIMITS,
    COL_DEFAULTS_HASH,
    COL_SSL,
    COL_DATABASES_HASH,
    SETTINGS_COLUMNS
};
static_assert(BASE_COLUMNS + WAL_COLUMNS + SETTINGS_COLUMNS == OBSERVE_COLUMNS,
              "columns of observe_sql");

/* Typed readers over one row; the first that fails names its column and the rest do nothing. */
struct row {
    const char *const *f;
    struct err *e;
    int rc;
};

static void row_bad(struct row *r, int col)
{
    r->rc = err_set(r->e, ERR_PROTO, "column %d of the probe: \"%.40s\" is not understood", col,
                    r->f[col] ? r->f[col] : "(null)");
}

static bool row_bool(struct row *r, int col)
{
    const char *s = r->f[col];
    if (r->rc || !s)
        return false;
    if (!strcmp(s, "t") || !strcmp(s, "on"))
        return true;
    if (strcmp(s, "f") != 0 && strcmp(s, "off") != 0)
        row_bad(r, col);
    return false;
}

static uint64_t row_u64(struct row *r, int col, uint64_t max)
{
    uint64_t v = 0;
    if (r->rc || !r->f[col])
        return 0;
    if (!str_to_u64(r->f[col], &v) || v > max) {
        row_bad(r, col);
        return 0;
    }
    return v;
}

static int64_t row_i64(struct row *r, int col)
{
    int64_t v = 0;
    if (r->rc || !r->f[col])
        return 0;
    if (!str_to_i64(r->f[col], &v)) {
        row_bad(r, col);
        return 0;
    }
    return v;
}

static lsn_t row_lsn(struct row *r, int col)
{
    lsn_t v = 0;
    if (r->rc || !r->f[col])
        return 0;
    if (!lsn_parse(r->f[col], &v)) {
        row_bad(r, col);
        return 0;
    }
    return v;
}

/* Text is cut, not refused: it is only compared with names that fit, or shown. */
static void row_text(const struct row *r, int col, char *out, size_t cap)
{
    (void)str_copy(out, cap, r->f[col] ? r->f[col] : "");
}

/* Like row_text, for a comma-separated list. Items that do not fit are replaced by
 * OBSERVE_LIST_CUT. */
static void row_list(const struct row *r, int col, char *out, size_t cap)
{
    static const char cut[] = ", " OBSERVE_LIST_CUT;
    row_text(r, col, out, cap);
    if (!r->f[col] || strlen(r->f[col]) < cap)
        return;
    size_t end = cap - sizeof(cut);
    while (end > 0 && out[end] != ',')
        end--;
    memcpy(out + end, cut, sizeof(cut));
}

/* The same for the result of encode(bytes, 'escape'): a backslash is followed by another one, or by three octal digits. */
static void row_bytes(const struct row *r, int col, char *out, size_t cap)
{
    struct strbuf b;
    strbuf_init(&b, out, cap);
    for (const char *p = r->f[col]; p && *p; p++) {
        if (*p == '\\' && strspn(p + 1, "01234567") >= 3) {
            strbuf_addc(&b, (char)((p[1] - '0') * 64 + (p[2] - '0') * 8 + (p[3] - '0')));
            p += 3;
        } else {
            strbuf_addc(&b, *p);
            p += p[0] == '\\' && p[1] == '\\';
        }
    }
}

static void row_require(struct row *r, int col)
{
    if (!r->rc && !r->f[col])
        row_bad(r, col);
}

static void parse_receiver(struct row *r, struct observation *o)
{
    const char *status = r->f[COL_STATUS];
    o->receiver = status != NULL;
    o->streaming = status && !strcmp(status, "streaming");
    row_text(r, COL_HOST, o->sender_host, sizeof(o->sender_host));
    o->sender_port = (uint16_t)row_u64(r, COL_PORT, UINT16_MAX);
    row_text(r, COL_SLOT, o->receiver_slot, sizeof(o->receiver_slot));
    o->latest_end_lsn = row_lsn(r, COL_LATEST_END);
    o->message_age_known = r->f[COL_AGE] != NULL;
    o->message_age = row_i64(r, COL_AGE);
    if (o->message_age < 0) /* The node's clock was set back since the message. */
        o->message_age = 0;
}

/* "epoch:id" */
static uint64_t row_xid(struct row *r, int col)
{
    uint64_t epoch = 0, id = 0;
    char head[16];
    const char *s = r->f[col];
    const char *colon = s ? strchr(s, ':') : NULL;
    if (r->rc || !s)
        return 0;
    if (!colon || (size_t)(colon - s) >= sizeof(head)) {
        row_bad(r, col);
        return 0;
    }
    (void)str_copy(head, (size_t)(colon - s) + 1, s);
    if (!str_to_u64(head, &epoch) || !str_to_u64(colon + 1, &id) || epoch > UINT32_MAX ||
        id > UINT32_MAX)
        row_bad(r, col);
    return r->rc ? 0 : epoch << 32 | id;
}

static void parse_base(struct row *r, struct observation *o)
{
    row_require(r, COL_RECOVERY);
    o->role = row_bool(r, COL_RECOVERY) ? ROLE_REPLICA : ROLE_PRIMARY;
    o->postmaster_start = row_i64(r, COL_START);
    o->clock = row_i64(r, COL_CLOCK);
    o->flush_due = row_bool(r, COL_WRITING) && !o->no_positions;
    o->no_promote = row_bool(r, COL_NO_PROMOTE);
    o->no_superuser = row_bool(r, COL_NO_SUPERUSER);
    o->leader = leader_info_parse(r->f[COL_LEADER]);
    o->leader_record = leader_info_parse_record(r->f[COL_LEADER_RECORD]);
    o->settings_version = fnv_add(fnv_add(fnv64(slice_of(r->f[COL_SIGN])), o->role),
                                  (uint64_t)row_i64(r, COL_SETTINGS_VERSION));
}

static void parse_wal(struct row *r, struct observation *o)
{
    row_require(r, o->role == ROLE_PRIMARY ? COL_FLUSH : COL_REPLAY);
    o->timeline = (uint32_t)row_u64(r, COL_TIMELINE, UINT32_MAX);
    o->control_timeline = (uint32_t)row_u64(r, COL_CONTROL_TIMELINE, UINT32_MAX);
    if (o->timeline < o->control_timeline)
        o->timeline = o->control_timeline;
    o->timeline_received = row_bool(r, COL_TIMELINE_RECEIVED);
    o->flush_lsn = row_lsn(r, COL_FLUSH);
    o->insert_lsn = row_lsn(r, COL_INSERT);
    const lsn_t received = row_lsn(r, COL_RECEIVE);
    o->receive_lsn = o->role == ROLE_REPLICA ? received : 0;
    o->replay_lsn = row_lsn(r, COL_REPLAY);
    o->replay_paused = row_bool(r, COL_PAUSED);
    o->start_checkpoint = row_lsn(r, COL_START_CHECKPOINT);
    o->recovered_lsn = row_lsn(r, COL_RECOVERED);
    o->promoted_lsn = o->role == ROLE_PRIMARY && received ? o->recovered_lsn : 0;
    o->unread_wal = row_bool(r, COL_UNREAD_WAL);
    o->shown = shown_parse(r->f[COL_SHOWN]);
    o->senders_version = (uint64_t)row_i64(r, COL_SENDERS_VERSION);
    o->slots_version = (uint64_t)row_i64(r, COL_SLOTS_VERSION);
    parse_receiver(r, o);
    /* The first timeline has no ancestors; those of others stand in a file. */
    o->lineage.timeline = o->role == ROLE_PRIMARY && o->timeline == 1 ? 1 : 0;
    o->lineage.n = 0;
    o->start_xid = row_xid(r, COL_START_XID);
}

static void parse_settings(struct row *r, struct observation *o)
{
    o->system_identifier = row_u64(r, COL_SYSID, UINT64_MAX);
    o->segment_size = (uint32_t)row_u64(r, COL_SEGMENT_SIZE, UINT32_MAX);
    o->server_version_num = (int)row_u64(r, COL_VERSION, 10000000);
    o->commit_flushes = row_bool(r, COL_FLUSHES);
    o->read_only = row_bool(r, COL_READ_ONLY);
    o->max_connections = (int)row_u64(r, COL_MAX_CONN, INT32_MAX);
    row_text(r, COL_SYNC_NAMES, o->synchronous_standby_names, sizeof(o->synchronous_standby_names));
    row_text(r, COL_CONNINFO_HOST, o->primary_conninfo_host, sizeof(o->primary_conninfo_host));
    o->primary_conninfo_port = (uint16_t)row_u64(r, COL_CONNINFO_PORT, UINT16_MAX);
    if (!o->primary_conninfo_port && o->primary_conninfo_host[0])
        o->primary_conninfo_port = 5432;
    o->restores = row_bool(r, COL_RESTORES);
    o->delayed = row_bool(r, COL_DELAYED);
    row_text(r, COL_PRIMARY_SLOT, o->primary_slot, sizeof(o->primary_slot));
    row_bytes(r, COL_COMMIT_DEFAULTS, o->commit_defaults, sizeof(o->commit_defaults));
    row_text(r, COL_MANAGER, o->manager, sizeof(o->manager));
    o->receiver_timeout = row_i64(r, COL_RECEIVER_TIMEOUT);
    o->has_primary_conninfo = row_bool(r, COL_HAS_CONNINFO);
    o->wal_writer_delay = row_i64(r, COL_WAL_WRITER_DELAY);
    o->no_alter_system = row_bool(r, COL_NO_ALTER_SYSTEM);
    for (int i = 0; i < OBSERVE_LIMITS; i++)
        o->limits[i] = (uint32_t)row_u64(r, COL_LIMITS + i, INT32_MAX);
    o->keepalive = keepalive_parse(r->f[COL_KEEPALIVE]);
    o->defaults_hash = (uint64_t)row_i64(r, COL_DEFAULTS_HASH);
    o->offers_tls = row_bool(r, COL_SSL);
    o->databases_hash = (uint64_t)row_i64(r, COL_DATABASES_HASH);
    row_list(r, COL_PENDING_RESTART, o->pending_restart, sizeof(o->pending_restart));
    row_text(r, COL_LISTEN_PORT, o->listen_port, sizeof(o->listen_port));
}

int observe_split(char *record, const char *fields[OBSERVE_COLUMNS])
{
    char *in = record, separator = *in;
    int n = 0;
    while (separator == (n ? ',' : '(') && n < OBSERVE_COLUMNS) {
        char *const start = ++in, *out = start;
        for (bool quoted = false; *in && (quoted || (*in != ',' && *in != ')')); in++) {
            if ((*in == '\\' && in[1]) || (quoted && *in == '"' && in[1] == '"'))
                *out++ = *++in;
            else if (*in == '"')
                quoted = !quoted;
            else
                *out++ = *in;
        }
        fields[n++] = in == start ? NULL : start;
        separator = *in;
        *out = '\0';
    }
    return separator == ')' ? n : 0;
}

const char *observe_snapshot(const char *const *fields, struct observe_parts parts)
{
    return parts.wal ? fields[BASE_COLUMNS + COL_SHOWN] : NULL;
}

int observe_parse(const char *const *fields, int n, struct observe_parts parts,
                  struct observation *out, struct err *e)
{
    static const char *const no_wal[WAL_COLUMNS] = {
        [COL_TIMELINE] = "1", [COL_FLUSH] = "0/0", [COL_REPLAY] = "0/0"};
    const int settings_at = BASE_COLUMNS + (parts.wal ? WAL_COLUMNS : 0);
    const int expected = settings_at + (parts.settings ? SETTINGS_COLUMNS : 0);
    if (n != expected)
        return err_set(e, ERR_PROTO, "the probe gave %d columns instead of %d", n, expected);

    struct observation o = *out;
    struct row r = {.f = fields, .e = e, .rc = 0};
    o.no_positions = !parts.wal;
    parse_base(&r, &o);
    const bool awaits_wal = row_bool(&r, COL_IDLE);
    o.in_restore_command = fields[COL_IDLE] && !awaits_wal;
    r.f = parts.wal ? fields + BASE_COLUMNS : no_wal;
    parse_wal(&r, &o);
    /* A primary divides a record only at the end of a page, whose size is a multiple of 1 kB. */
    o.torn_lsn = awaits_wal && !o.streaming && o.receive_lsn % 1024 == 0 ? o.receive_lsn : 0;
    r.f = fields + settings_at;
    if (parts.settings)
        parse_settings(&r, &o);
    if (r.rc)
        return r.rc;
    if (o.system_identifier == 0 || o.timeline == 0)
        return err_set(e, ERR_PROTO, "the probe gave no system identifier or timeline");
    o.outcome = OBSERVE_OK;
    o.sqlstate[0] = '\0';
    o.detail[0] = '\0';
    *out = o;
    return 0;
}

static enum observe_peer_state peer_state(const char *s)
{
    static const struct {
        const char *name;
        enum observe_peer_state state;
    } names[] = {
        {"startup", PEER_STARTUP}, {"catchup", PEER_CATCHUP},   {"streaming", PEER_STREAMING},
        {"backup", PEER_BACKUP},   {"stopping", PEER_STOPPING},
    };
    for (size_t i = 0; s && i < ARRAY_LEN(names); i++)
        if (!strcmp(s, names[i].name))
            return names[i].state;
    return PEER_NONE;
}

/* A switch reserves the rest of its segment, so the insert position shows that the primary has made it. Source: ReserveXLogSwitch in
 * xlog.c. */
lsn_t observe_discount_switch(const struct observation *primary, lsn_t replayed)
{
    const lsn_t flushed = primary->flush_lsn, size = primary->segment_size;
    const bool ends_segment =
        size != 0 && flushed % size != 0 && replayed == flushed - flushed % size + size;
    return ends_segment && primary->insert_lsn >= replayed ? flushed : replayed;
}

int observe_peers_add(struct observe_peers *p, const char *const *fields, int n, struct err *e)
{
    if (n != OBSERVE_PEERS_COLUMNS)
        return err_set(e, ERR_PROTO, "pg_stat_replication gave %d columns instead of %d", n,
                       OBSERVE_PEERS_COLUMNS);
    if (p->n == TOPO_NODES_MAX) {
        p->more = true;
        return 0;
    }
    struct row r = {.f = fields, .e = e, .rc = 0};
    struct observe_peer w = {.state = peer_state(fields[2])};
    row_text(&r, 0, w.application_name, sizeof(w.application_name));
    row_text(&r, 1, w.client_addr, sizeof(w.client_addr));
    w.flush_lsn = row_lsn(&r, 3);
    w.replay_lsn = row_lsn(&r, 4);
    if (r.rc)
        return r.rc;
    p->peers[p->n++] = w;
    return 0;
}

enum observe_outcome observe_outcome_of_sqlstate(const char *sqlstate)
{
    static const struct {
        const char *state;
        enum observe_outcome outcome;
    } exact[] = {
        {"57P03", OBSERVE_STARTING}, {"53300", OBSERVE_TOO_MANY}, {"57P01", OBSERVE_CLOSED},
        {"57P02", OBSERVE_CLOSED},   {"57P04", OBSERVE_CLOSED},   {"08006", OBSERVE_CLOSED},
        {"08P01", OBSERVE_PROTOCOL},
    };
    if (!sqlstate || !sqlstate[0])
        return OBSERVE_PROTOCOL;
    for (size_t i = 0; i < ARRAY_LEN(exact); i++)
        if (!strcmp(sqlstate, exact[i].state))
            return exact[i].outcome;
    /* 28: invalid authorization; 3D: the monitoring database does not exist; 42501 on connect: no privilege. */
    if (!strncmp(sqlstate, "28", 2) || !strncmp(sqlstate, "3D", 2) || !strcmp(sqlstate, "42501"))
        return OBSERVE_AUTH;
    return OBSERVE_QUERY;
}

const char *observe_outcome_name(enum observe_outcome o)
{
    static const char *const names[OBSERVE_NR] = {
        [OBSERVE_NONE] = "none",         [OBSERVE_OK] = "ok",
        [OBSERVE_REFUSED] = "refused",   [OBSERVE_TIMEOUT] = "timeout",
        [OBSERVE_CLOSED] = "closed",     [OBSERVE_UNREACHABLE] = "unreachable",
        [OBSERVE_AUTH] = "auth",         [OBSERVE_STARTING] = "starting",
        [OBSERVE_TOO_MANY] = "too-many", [OBSERVE_QUERY] = "query",
        [OBSERVE_PROTOCOL] = "protocol",
    };
    return (unsigned)o < OBSERVE_NR ? names[o] : "invalid";
}
