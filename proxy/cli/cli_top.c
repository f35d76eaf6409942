#include "cli.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "replication/base/clock.h"
#include "replication/base/table.h"
#include "cli_ask.h"
#include "cli_conn.h"
#include "cli_screen.h"
#include "cli_top_page.h"

/* `tanist top`: asks the daemon again and again, and draws a page. */

static void drop(struct top_sample *s)
{
    table_free(s->clusters);
    table_free(s->stats);
    table_free(s->rows);
    *s = (struct top_sample){0};
}

static int take(const struct cli *cli, enum top_view view, struct top_sample *s)
{
    struct cli_conn *conn;
    int rc = cli_ask_connect(cli, &conn);
    if (rc == CLI_OK)
        rc = cli_ask(cli, conn, "SHOW CLUSTERS", CLI_SHOW_TIMEOUT_S, &s->clusters);
    if (rc == CLI_OK)
        rc = cli_ask(cli, conn, "SHOW STATS", CLI_SHOW_TIMEOUT_S, &s->stats);
    if (rc == CLI_OK)
        rc = cli_ask(cli, conn, top_view_row(view)->command, CLI_SHOW_TIMEOUT_S, &s->rows);
    s->at = (double)clock_now(clock_real()) / USEC_PER_SEC;
    cli_conn_close(conn);
    return rc;
}

static void print_keys(enum top_view view, FILE *out)
{
    fprintf(out, "tanist top: %s\nkeys:", top_view_row(view)->title);
    for (enum top_view v = 0; v < TOP_VIEW_NR; v++)
        fprintf(out, " %c %.*s,", top_view_row(v)->key, (int)strcspn(top_view_row(v)->title, ","),
                top_view_row(v)->title);
    fputs(" q end\n\n", out);
}

/* As many lines as the terminal has. */
static void draw(char *text)
{
    char *end = text;
    for (int left = cli_screen_height() - 1; *end && left > 0; left--) {
        end += strcspn(end, "\n");
        end += *end == '\n';
    }
    *end = '\0';
    cli_screen_draw(text);
}

static void page(const struct cli *cli, enum top_view view, const struct top_sample *before,
                 const struct top_sample *now)
{
    char *text = NULL;
    size_t n = 0;
    FILE *f = open_memstream(&text, &n);
    if (!f)
        return;
    print_keys(view, f);
    if (now->rows)
        top_page(view, before, now, &cli->style, f);
    else
        fputs("\nThe daemon does not answer.\n", f);
    if (fclose(f) == 0)
        draw(text);
    free(text);
}

/* Waits for the time, or a key that means something. False: the end. */
static bool keys(int ms, enum top_view *view)
{
    const int key = cli_screen_key(ms);
    for (enum top_view v = 0; v < TOP_VIEW_NR; v++)
        if (key == top_view_row(v)->key)
            *view = v;
    return key != 'q' && key != CLI_KEY_END;
}

int cli_top(const struct cli *cli)
{
    struct cli quiet = *cli;
    struct top_sample before = {0}, now = {0};
    enum top_view view = TOP_NODES, shown;
    int rc = take(cli, view, &now);
    if (rc == CLI_OK && !cli_screen_open()) {
        fputs("tanist: top needs a terminal; elsewhere: tanist status --watch\n", stderr);
        rc = CLI_USAGE;
    }
    if (rc != CLI_OK) {
        drop(&now);
        return rc;
    }
    quiet.quiet = true;
    do {
        page(cli, view, &before, &now);
        shown = view;
        if (!keys(1000 * (cli->watch_s ? cli->watch_s : 2), &view))
            break;
        drop(&before);
        before = now;
        now = (struct top_sample){0};
        if (take(&quiet, view, &now) != CLI_OK)
            drop(&now);
        if (view != shown) {
            table_free(before.rows);
            before.rows = NULL;
        }
    } while (true);
    cli_screen_close();
    drop(&before);
    drop(&now);
    return CLI_OK;
}
