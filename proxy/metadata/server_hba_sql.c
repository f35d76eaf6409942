#include "server_hba_sql.h"

#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/embed_sql.h"
#include "replication/base/str.h"
#include "replication/base/table.h"
#include "proxy/core/hba/hba_rows.h"

EMBED_SQL(server_hba_state_sql, SQL_FILE("hba_state"));
EMBED_SQL(server_hba_files_script, SQL_FILE("hba_files"));

/* Both queries have these four values side by side. */
enum { LOAD_SERVER, LOAD_PID, LOAD_TIME, LOAD_RECOVERY, LOAD_NR };

enum {
    STATE_VERSION = LOAD_NR,
    STATE_READS_FILES,
    STATE_DENIED,
    STATE_ROLE,
    STATE_DATABASE,
    STATE_NR
};

/* The files' rows have a kind, a file, a line and up to seven values. Two kinds may follow the row
 * of the server: source says that the files themselves were read, and crl that it has revocation lists. */
enum { COL_KIND, COL_FILE, COL_LINE, COL_VALUES };
/* The row of the server has its own address as the file, its version as the line, and these values. */
enum { COL_EDITED = COL_VALUES + LOAD_NR, COL_KEYWORD_DATABASES, COL_KEYWORD_ROLES };

const struct err server_hba_edited = {
    .code = ERR_INVALID,
    .text = "pg_hba.conf or pg_ident.conf on the primary was changed after the last reload; run "
            "SELECT pg_reload_conf(), and "
            "correct postgresql.conf if the server logs an error in it"};

static bool is_true(const char *text)
{
    return slice_eq(slice_of(text), "true");
}

static bool read_number(const struct table *t, int row, int column, int64_t *out)
{
    const char *text = table_get(t, row, column);
    return text && str_to_i64(text, out);
}

static bool read_load(const struct table *t, int first, struct server_hba_load *out)
{
    out->in_recovery = is_true(table_get(t, 0, first + LOAD_RECOVERY));
    return read_number(t, 0, first + LOAD_SERVER, &out->server) &&
           read_number(t, 0, first + LOAD_PID, &out->pid) &&
           read_number(t, 0, first + LOAD_TIME, &out->loaded_at);
}

bool server_hba_state_parse(const struct table *rows, struct server_hba_state *out)
{
    *out = (struct server_hba_state){0};
    if (table_n_rows(rows) != 1 || table_n_cols(rows) != STATE_NR ||
        !read_load(rows, 0, &out->load))
        return false;
    out->version = (int)table_number(rows, 0, STATE_VERSION);
    out->reads_files = is_true(table_get(rows, 0, STATE_READS_FILES));
    const char *denied = table_get(rows, 0, STATE_DENIED);
    if (denied) {
        err_set(&out->denied, ERR_SERVER,
                "the monitoring role may not read pg_hba.conf; set auth_hba = off, or in database "
                "%s, run GRANT EXECUTE ON FUNCTION %s TO %s",
                table_get(rows, 0, STATE_DATABASE), denied, table_get(rows, 0, STATE_ROLE));
        str_copy(out->denied.sqlstate, sizeof(out->denied.sqlstate), "42501");
    }
    return true;
}

/* A session begins with the postmaster's time, and notes its own, later time when it follows a reload. So an earlier time in another
 * session is no reload. */
bool server_hba_reloaded(const struct server_hba_load *seen, const struct server_hba_load *now)
{
    if (seen->server != now->server)
        return true;
    return seen->pid == now->pid ? now->loaded_at != seen->loaded_at
                                 : now->loaded_at > seen->loaded_at;
}

/* This does what psql does with the file's \if and \endif. */
void server_hba_files_sql(const struct server_hba_state *state, bool with_maps,
                          char sql[SERVER_HBA_SQL_MAX])
{
    const bool maps = with_maps && state->version >= HBA_VERSION_WITH_MAPS;
    bool skips = false;
    struct strbuf b;
    strbuf_init(&b, sql, SERVER_HBA_SQL_MAX);
    for (const char *p = server_hba_files_script, *end; (end = strchr(p, '\n')); p = end + 1) {
        const struct slice line = {p, (size_t)(end - p)};
        if (*p == '\\')
            skips = (slice_eq(line, "\\if :reads_files") && !state->reads_files) ||
                    (slice_eq(line, "\\if :maps") && !maps);
        else if (!skips)
            strbuf_addf(&b, "%.*s\n", (int)line.n, p);
    }
    BUG_ON(b.truncated);
}

static bool add_decoded(struct table *t, const char *hex)
{
    if (!hex) {
        table_cell(t, NULL);
        return true;
    }
    const size_t n = strlen(hex) / 2;
    char *text = calloc(1, n + 1);
    bool valid = text && hex[2 * n] == '\0';
    for (size_t i = 0; valid && i < n; i++) {
        const int high = str_hex_digit(hex[2 * i]), low = str_hex_digit(hex[2 * i + 1]);
        valid = high >= 0 && low >= 0 && high + low > 0;
        text[i] = (char)(high * 16 + low);
    }
    if (valid)
        table_cell(t, text);
    free(text);
    return valid;
}

static bool is_kind(const struct table *t, int row, const char *kind)
{
    return slice_eq(slice_of(table_get(t, row, COL_KIND)), kind);
}

static bool has_note(const struct table *t, const char *kind)
{
    for (int row = 1; row <= 2 && row < table_n_rows(t); row++)
        if (is_kind(t, row, kind))
            return true;
    return false;
}

/* Returns owned; NULL if the rows are incomplete or no result of the query. */
static struct table *decode_rows(const struct table *rows)
{
    static const char *const names[SERVER_HBA_COLUMNS] = {"", "", "", "", "", "", "", "", "", ""};
    struct table *t = table_new(names, SERVER_HBA_COLUMNS);
    bool valid = t && table_n_cols(rows) == SERVER_HBA_COLUMNS && !table_truncated(rows);
    for (int row = 0; valid && row < table_n_rows(rows); row++)
        for (int column = 0; valid && column < SERVER_HBA_COLUMNS; column++)
            valid = add_decoded(t, table_get(rows, row, column));
    if (valid && !table_truncated(t) && table_n_rows(t) > 0 && is_kind(t, 0, "server"))
        return t;
    table_free(t);
    return NULL;
}

/* A line without its first value could not be parsed. The column error cannot tell that: it also has warnings. */
static void check_file(const struct table *t, const char *kind, const char *name, struct err *e)
{
    for (int row = 1; row < table_n_rows(t); row++) {
        if (!is_kind(t, row, kind) || table_get(t, row, COL_VALUES))
            continue;
        const char *file = table_get(t, row, COL_FILE), *slash = file ? strrchr(file, '/') : NULL;
        err_set(e, ERR_INVALID,
                "line %d of %s on the primary is invalid; correct it, then run SELECT "
                "pg_reload_conf()",
                (int)table_number(t, row, COL_LINE), slash ? slash + 1 : name);
        return;
    }
}

bool server_hba_files_parse(const struct table *rows, struct server_hba_files *out)
{
    *out = (struct server_hba_files){0};
    struct table *t = decode_rows(rows);
    const bool valid = t && read_load(t, COL_VALUES, &out->load);
    if (valid) {
        check_file(t, "rule", "pg_hba.conf", &out->rules);
        check_file(t, "map", "pg_ident.conf", &out->maps);
        const char *own = table_get(t, 0, COL_FILE);
        out->from_own_host = own && str_copy(out->own_address, sizeof(out->own_address), own);
        out->edited = is_true(table_get(t, 0, COL_EDITED));
    }
    for (int row = 1; valid && row < table_n_rows(t); row++)
        out->has_maps |= is_kind(t, row, "map");
    if (valid && table_n_rows(t) == 1 + has_note(t, "source"))
        err_set(&out->rules, ERR_INVALID,
                "pg_hba.conf on the primary has no entries; add some, then run SELECT "
                "pg_reload_conf()");
    table_free(t);
    return valid;
}

static bool same_cell(const struct table *a, const struct table *b, int row, int column)
{
    const char *x = table_get(a, row, column), *y = table_get(b, row, column);
    return x && y ? strcmp(x, y) == 0 : x == y;
}

bool server_hba_same_lines(const struct table *a, const struct table *b)
{
    bool same = table_n_rows(a) == table_n_rows(b) && table_n_cols(a) == table_n_cols(b);
    for (int row = 1; same && row < table_n_rows(a); row++)
        for (int column = 0; same && column < table_n_cols(a); column++)
            same = column == COL_FILE || column == COL_LINE || same_cell(a, b, row, column);
    return same;
}

/* Both ends must agree: a container's port may be on the loopback, and a forwarder may stand beside a remote server. */
struct server_hba_place server_hba_place_of(const struct server_hba_files *files, const char *host,
                                            const char *address)
{
    struct server_hba_place place = {0};
    const bool known = hba_address_parse(address, &place.address);
    const bool here = host[0] == '/' || (known && (strcmp(address, files->own_address) == 0 ||
                                                   hba_address_is_loopback(&place.address)));
    place.on_other_host = !here || !files->from_own_host;
    if (!known)
        place.address = (struct hba_address){0};
    return place;
}

static int add_line(struct hba *h, const struct table *t, int row, struct server_hba_place place,
                    struct err *e)
{
    const struct hba_server server = {.version = (int)table_number(t, 0, COL_LINE),
                                      .keyword_databases = table_get(t, 0, COL_KEYWORD_DATABASES),
                                      .keyword_roles = table_get(t, 0, COL_KEYWORD_ROLES),
                                      .on_other_host = place.on_other_host,
                                      .address = place.address,
                                      .hides_clientname = !has_note(t, "source"),
                                      .has_crl = has_note(t, "crl")};
    const char *file = table_get(t, row, COL_FILE), *v[SERVER_HBA_COLUMNS - COL_VALUES];
    const int line = (int)table_number(t, row, COL_LINE);
    for (int i = 0; i < (int)ARRAY_LEN(v); i++)
        v[i] = table_get(t, row, COL_VALUES + i);
    if (is_kind(t, row, "map")) {
        const struct hba_ident_row map = {
            .file = file, .line = line, .map_name = v[0], .sys_name = v[1], .pg_username = v[2]};
        return hba_add_ident_row(h, &server, &map, e);
    }
    const struct hba_row rule = {.file = file,
                                 .line = line,
                                 .type = v[0],
                                 .database = v[1],
                                 .user_name = v[2],
                                 .address = v[3],
                                 .netmask = v[4],
                                 .auth_method = v[5],
                                 .options = v[6]};
    return hba_add_row(h, &server, &rule, e);
}

static int add_lines(struct hba *h, const struct table *rows, const char *kind,
                     struct server_hba_place place, struct err *e)
{
    struct table *t = decode_rows(rows);
    int rc = t ? 0 : err_set(e, ERR_PROTO, "the server's rules cannot be decoded");
    for (int row = 1; rc == 0 && row < table_n_rows(t); row++)
        if (is_kind(t, row, kind))
            rc = add_line(h, t, row, place, e);
    table_free(t);
    return rc;
}

struct hba *server_hba_build(const struct table *rules, const struct table *maps,
                             struct server_hba_place place, struct err *e)
{
    struct hba *h = hba_new();
    int rc = h ? add_lines(h, rules, "rule", place, e) : err_set(e, ERR_NOMEM, "out of memory");
    if (rc == 0 && maps)
        rc = add_lines(h, maps, "map", place, e);
    if (rc == 0)
        return h;
    hba_unref(h);
    return NULL;
}
