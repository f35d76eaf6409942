#include "cli_status.h"

#include <string.h>

#include "replication/base/attrs.h"
#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "replication/base/table.h"
#include "cli_slots.h"
#include "cli_text.h"
#include "cli.h"
#include "cli_print.h"

static bool is(const struct table *t, int row, const char *column, const char *value)
{
    const char *text = table_value(t, row, column);
    return text && strcmp(text, value) == 0;
}

/* Returns true if the primary rejects both the probes and auth_query. New clients then cannot log in. */
static bool lacks_passwords(const struct cli_status *s, int cluster)
{
    const struct table *t = s->failed_checks;
    if (!t || !is(s->clusters, cluster, "write_reason", "unchecked"))
        return false;
    for (int row = 0; row < table_n_rows(t); row++)
        if (is(t, row, "check", "auth_query") &&
            is(t, row, "cluster", table_text(s->clusters, cluster, "cluster")))
            return true;
    return false;
}

/* can_write decides. A daemon that is older than this program lacks that column: then the writer
 * and the write lease do. A pause of a single database counts as well, and so do a single
 * database that the primary cannot open, and a second node that takes writes. */
int cli_status_exit(const struct cli_status *s)
{
    for (int row = 0; row < table_n_rows(s->clusters); row++) {
        if (is(s->clusters, row, "can_write", "f") || !*table_text(s->clusters, row, "writer") ||
            *table_text(s->clusters, row, "refused_sessions") ||
            *table_text(s->clusters, row, "two_primaries") || lacks_passwords(s, row))
            return CLI_WAITING;
    }
    for (int row = 0; s->members && row < table_n_rows(s->members); row++)
        if (is(s->members, row, "here", "t") && is(s->members, row, "may_write", "f"))
            return CLI_WAITING;
    for (int row = 0; s->pauses && row < table_n_rows(s->pauses); row++)
        if (is(s->pauses, row, "state", "paused"))
            return CLI_WAITING;
    return CLI_OK;
}

static void print_pauses(const struct table *t, FILE *out)
{
    for (int row = 0; row < table_n_rows(t); row++) {
        const char *database = table_value(t, row, "database");
        const bool all = strcmp(database, "*") == 0;
        cli_text_printf(out, "%s: %s%s, since %s\n", table_value(t, row, "state"),
                        all ? "everything" : "database ", all ? "" : database,
                        table_value(t, row, "since"));
    }
    if (table_n_rows(t) > 0)
        fputc('\n', out);
}

static void add_note(struct strbuf *b, const char *label, const char *text)
{
    if (text && *text)
        strbuf_addf(b, "%s%s%s\n", label, *label ? ": " : "", text);
}

static void print_clusters(const struct table *t, const struct cli_style *style, FILE *out)
{
    static const char *const columns[] = {"cluster",           "writer",        "epoch", "mode",
                                          "failover_possible", "failover_safe", "note"};
    const int n = (int)ARRAY_LEN(columns) - 1;
    struct table *shown = table_new(columns, n + 1);
    for (int row = 0; shown && row < table_n_rows(t); row++) {
        char text[2 * TABLE_CELL_MAX];
        struct strbuf b;
        strbuf_init(&b, text, sizeof text);
        for (int i = 0; i < n; i++)
            if (i == 1 && !table_value(t, row, columns[i]))
                table_cell(shown, "none");
            else
                table_copy_value(shown, t, row, columns[i]);
        if (is(t, row, "can_write", "f"))
            add_note(&b, "clients cannot write", table_value(t, row, "write_because"));
        add_note(&b, "", table_value(t, row, "refused_sessions"));
        add_note(&b, "", table_value(t, row, "two_primaries"));
        add_note(&b, "", table_value(t, row, "lost_commits"));
        add_note(&b, "", table_value(t, row, "reindex"));
        add_note(&b, "", table_value(t, row, "last_primary_because"));
        add_note(&b, "", table_value(t, row, "advice"));
        add_note(&b, "", table_value(t, row, "archive_backlog"));
        add_note(&b, "failover_possible", table_value(t, row, "because"));
        add_note(&b, "failover_safe", table_value(t, row, "safe_because"));
        add_note(&b, "", table_value(t, row, "host_loss_because"));
        add_note(&b, "zones that may be lost",
                 is(t, row, "losable_zones", "") ? "none" : table_value(t, row, "losable_zones"));
        add_note(&b, "commits would wait without zone", table_value(t, row, "blocking_zones"));
        add_note(&b, "", table_value(t, row, "promise_because"));
        if (!is(t, row, "wal_stream", "no-primary"))
            add_note(&b, "no WAL stream", table_value(t, row, "wal_stream_because"));
        add_note(&b, "for more reads on replicas", table_value(t, row, "wal_stream_advice"));
        table_cell(shown, text);
    }
    if (shown)
        cli_print_people(shown, NULL, "note", style, out);
    table_free(shown);
}

static bool several_clusters(const struct table *t)
{
    for (int row = 1; row < table_n_rows(t); row++)
        if (!is(t, row, "cluster", table_value(t, 0, "cluster")))
            return true;
    return false;
}

/* The reason is shown where something is not as it should be. */
static void print_nodes(const struct table *t, const struct cli_style *style, FILE *out)
{
    static const char *const columns[] = {"cluster", "node",  "role",   "state", "readable",
                                          "lag_ms",  "reads", "writes", "note"};
    const int first = several_clusters(t) ? 0 : 1, n = (int)ARRAY_LEN(columns) - 1;
    struct table *shown = table_new(columns + first, n + 1 - first);
    for (int row = 0; shown && row < table_n_rows(t); row++) {
        const bool fine = is(t, row, "readable", "t") && is(t, row, "state", "ok");
        for (int i = first; i < n; i++)
            table_copy_value(shown, t, row, columns[i]);
        char text[TABLE_CELL_MAX];
        struct strbuf b;
        strbuf_init(&b, text, sizeof text);
        add_note(&b, "", fine ? NULL : table_value(t, row, "reason"));
        add_note(&b, "", table_value(t, row, "warning"));
        add_note(&b, "", table_value(t, row, "repair_note"));
        add_note(&b, "last error", table_value(t, row, "repair_error"));
        add_note(&b, "node_command fails", table_value(t, row, "node_command_error"));
        add_note(&b, "waits for a restart", table_value(t, row, "pending_restart"));
        add_note(&b, "needs tanist roll, because an update has replaced",
                 table_value(t, row, "replaced_files"));
        add_note(&b, "differs from the primary in", table_value(t, row, "differs"));
        add_note(&b, "collation", table_value(t, row, "collation"));
        add_note(&b, "clock", table_value(t, row, "clock"));
        add_note(&b, "Patroni", table_value(t, row, "patroni"));
        table_cell(shown, text);
    }
    if (shown)
        cli_print_people(shown, NULL, "note", style, out);
    table_free(shown);
}

/* Who decides, since when, and what the loss of each one would mean. */
static void print_members(const struct table *t, const struct cli_style *style, FILE *out)
{
    static const char *const columns[] = {"cluster", "member",    "decides", "state",
                                          "writer",  "permit_ms", "address", "note"};
    const int first = several_clusters(t) ? 0 : 1, n = (int)ARRAY_LEN(columns) - 1;
    struct table *shown = table_new(columns + first, n + 1 - first);
    for (int row = 0; shown && row < table_n_rows(t); row++) {
        char text[TABLE_CELL_MAX];
        struct strbuf b;
        strbuf_init(&b, text, sizeof text);
        for (int i = first; i < n; i++)
            table_copy_value(shown, t, row, columns[i]);
        add_note(&b, is(t, row, "state", "differs") ? "problem" : "etcd",
                 table_value(t, row, "reason"));
        add_note(&b, "decides since", table_value(t, row, "since"));
        add_note(&b, "if it is lost", table_value(t, row, "if_lost"));
        table_cell(shown, text);
    }
    if (shown)
        cli_print_people(shown, NULL, "note", style, out);
    table_free(shown);
}

static void print_failed_checks(const struct table *t, FILE *out)
{
    for (int row = 0; row < table_n_rows(t); row++) {
        const char *database = table_value(t, row, "database");
        cli_text_printf(out, "\ncluster %s: check %s%s%s fails since %s\n",
                        table_value(t, row, "cluster"), table_value(t, row, "check"),
                        database ? " of database " : "", database ? database : "",
                        table_value(t, row, "since"));
        cli_text_printf(out, "  error: %s\n", table_value(t, row, "error"));
        cli_text_printf(out, "  effect: %s\n", table_value(t, row, "effect"));
    }
}

static void print_certificates(const struct table *t, FILE *out)
{
    for (int row = 0, n = 0; row < table_n_rows(t); row++)
        if (*table_text(t, row, "warning"))
            cli_text_printf(out, "%swarning: %s\n", n++ ? "" : "\n",
                            table_value(t, row, "warning"));
}

enum { REASONS_SHOWN = 3 };

static int64_t recent_reads(const struct table *t, int row)
{
    return table_number(t, row, table_find(t, "recent_reads"));
}

static void print_reason(const struct table *reasons, int row, int64_t all, FILE *out)
{
    const char *database = table_value(reasons, row, "database");
    const char *object = table_value(reasons, row, "object");
    /* The two tables are not of the same moment. */
    const int64_t n = recent_reads(reasons, row) < all ? recent_reads(reasons, row) : all;
    char text[TABLE_CELL_MAX];
    struct strbuf b;
    strbuf_init(&b, text, sizeof(text));
    strbuf_addf(&b, "%.1f %% on the primary: %s", 100.0 * (double)n / (double)all,
                table_value(reasons, row, "reason"));
    if (object)
        strbuf_addf(&b, " (%s)", object);
    if (database)
        strbuf_addf(&b, " in %s", database);
    strbuf_addf(&b, ". %s", table_value(reasons, row, "advice"));
    /* A name must not begin a line of its own. */
    for (char *at = strchr(text, '\n'); at; at = strchr(at, '\n'))
        *at = ' ';
    cli_print_note(text, out);
}

static void print_reasons(const struct table *reasons, const char *cluster, int64_t all, FILE *out)
{
    int shown = 0;
    for (int row = 0; row < table_n_rows(reasons) && recent_reads(reasons, row) > 0; row++) {
        if (strcmp(table_value(reasons, row, "cluster"), cluster) != 0)
            continue;
        if (shown++ == REASONS_SHOWN) {
            cli_print_note("SHOW PRIMARY_READS on the console lists the other reasons.", out);
            return;
        }
        print_reason(reasons, row, all, out);
    }
}

/* Returns true if a cluster's reads must see the commits of others, and no WAL stream tells which
 * tables those have changed. */
static bool waits_for_all_commits(const struct table *clusters, const char *cluster)
{
    for (int row = 0; row < table_n_rows(clusters); row++)
        if (is(clusters, row, "cluster", cluster))
            return is(clusters, row, "promise", "every-commit") &&
                   !is(clusters, row, "wal_stream", "streaming") &&
                   !is(clusters, row, "wal_stream", "no-primary");
    return false;
}

/* Returns the recent reads that ran on the primary because a replica might have lacked a commit. */
static int64_t reads_for_commits(const struct table *reasons, const char *cluster)
{
    int64_t n = 0;
    for (int row = 0; row < table_n_rows(reasons); row++)
        if (is(reasons, row, "cluster", cluster) &&
            (is(reasons, row, "reason", "recent-write") || is(reasons, row, "reason", "position")))
            n += recent_reads(reasons, row);
    return n;
}

/* Prints the replicas' share for each cluster that has had reads, and the main reasons for the rest. */
static void print_reads(const struct cli_status *s, FILE *out)
{
    const struct table *shares = s->reads, *reasons = s->primary_reads;
    BUG_ON(!shares || !reasons);
    for (int row = 0; row < table_n_rows(shares); row++) {
        const char *cluster = table_value(shares, row, "cluster");
        const char *total = table_value(shares, row, "total_replica_percent");
        if (!total)
            continue;
        fputc('\n', out);
        if (table_n_rows(shares) > 1)
            cli_text_printf(out, "cluster %s:\n", cluster);
        if (recent_reads(shares, row) == 0) {
            cli_text_printf(
                out, "reads on replicas: %s %% since the start, no read in the last minute\n",
                total);
            continue;
        }
        cli_text_printf(out, "reads on replicas: %s %% in the last minute, %s %% since the start\n",
                        table_value(shares, row, "recent_replica_percent"), total);
        print_reasons(reasons, cluster, recent_reads(shares, row), out);
        if (waits_for_all_commits(s->clusters, cluster) &&
            reads_for_commits(reasons, cluster) > recent_reads(shares, row) / 2)
            cli_print_note("Without a WAL stream, a commit to any table keeps reads off the "
                           "replicas that lack it. If readers may miss commits that bypass this "
                           "tanist, set consistency_scope = local in [routing].",
                           out);
    }
}

void cli_status_print(const struct cli_status *s, const struct cli_style *style, FILE *out)
{
    if (s->pauses)
        print_pauses(s->pauses, out);
    print_clusters(s->clusters, style, out);
    fputc('\n', out);
    print_nodes(s->nodes, style, out);
    if (s->sites && table_n_rows(s->sites) > 0) {
        fputc('\n', out);
        cli_print_people(s->sites, NULL, "obstacle", style, out);
    }
    if (s->members && table_n_rows(s->members) > 0) {
        fputc('\n', out);
        print_members(s->members, style, out);
    }
    if (s->slots)
        cli_slots_print(s->slots, style, out);
    if (s->reads && s->primary_reads)
        print_reads(s, out);
    if (s->failed_checks)
        print_failed_checks(s->failed_checks, out);
    if (s->certificates)
        print_certificates(s->certificates, out);
}
