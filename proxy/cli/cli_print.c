#include "cli_print.h"

#include <stdlib.h>
#include <string.h>

#include "replication/base/attrs.h"
#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "proxy/admin/table_json.h"
#include "cli_kinds.h"
#include "cli_text.h"

/* Which columns of a table are shown. */
struct selection {
    int cols[TABLE_COLS_MAX];
    int n;
};

static struct selection select_columns(const struct table *t, const char *const *columns)
{
    struct selection s = {.n = 0};
    if (!columns) {
        for (int col = 0; col < table_n_cols(t); col++)
            s.cols[s.n++] = col;
        return s;
    }
    for (; *columns && s.n < TABLE_COLS_MAX; columns++)
        for (int col = 0; col < table_n_cols(t); col++)
            if (strcmp(table_column(t, col), *columns) == 0)
                s.cols[s.n++] = col;
    return s;
}

/* ---- For people --------------------------------------------------------------------------------------------------- */

/* A colour says how bad a value is. Nothing is shown by colour alone. */
enum cli_colour { CLI_PLAIN = 0, CLI_BOLD, CLI_GOOD, CLI_WARNING, CLI_BAD, CLI_COLOUR_NR };

static const char *const colour_codes[CLI_COLOUR_NR] = {"\033[0m", "\033[1m", "\033[32m",
                                                        "\033[33m", "\033[31m"};

static const struct {
    const char *column, *text;
    enum cli_colour colour;
} colours[] = {
    {"state", "ok", CLI_GOOD},           {"state", "suspect", CLI_WARNING},
    {"state", "unknown", CLI_WARNING},   {"state", "paused", CLI_WARNING},
    {"state", "down", CLI_BAD},          {"role", "primary", CLI_BOLD},
    {"writer", "none", CLI_BAD},         {"readable", "f", CLI_WARNING},
    {"eligible", "f", CLI_WARNING},      {"failover_possible", "f", CLI_WARNING},
    {"failover_safe", "f", CLI_WARNING}, {"level", "notice", CLI_BOLD},
    {"level", "warning", CLI_WARNING},   {"level", "error", CLI_BAD},
    {"level", "fatal", CLI_BAD},         {"decides", "t", CLI_BOLD},
    {"state", "silent", CLI_BAD},        {"state", "behind", CLI_WARNING},
};

static enum cli_colour colour_of(const char *column, const char *text)
{
    for (size_t i = 0; text && i < ARRAY_LEN(colours); i++)
        if (strcmp(colours[i].column, column) == 0 && strcmp(colours[i].text, text) == 0)
            return colours[i].colour;
    return CLI_PLAIN;
}

static int width_of(const char *s)
{
    return cli_text_width(slice_of(s));
}

struct cell {
    const char *text; /* NULL: empty */
    int width;
    bool right, last;
    enum cli_colour colour;
};

static void put_cell(const struct cell *c, FILE *out)
{
    const int pad = c->width - width_of(c->text);
    const char *text = c->text ? c->text : "";
    if (c->right)
        fprintf(out, "%*s", pad, "");
    if (c->colour && *text)
        fputs(colour_codes[c->colour], out);
    cli_text_put(slice_of(text), CLI_TEXT_LINE, out);
    if (c->colour && *text)
        fputs(colour_codes[CLI_PLAIN], out);
    if (!c->right && !c->last)
        fprintf(out, "%*s", pad, "");
    if (!c->last)
        fputs("  ", out);
}

/* Right-aligned: columns that hold numbers only. */
static bool column_is_numeric(const struct table *t, int col)
{
    bool any = false;
    for (int row = 0; row < table_n_rows(t); row++) {
        const char *text = table_get(t, row, col);
        if (!text || !*text)
            continue;
        if (!cli_kinds_is_number(text))
            return false;
        any = true;
    }
    return any;
}

static const char *shown(const struct table *t, int row, int col)
{
    const char *text = table_get(t, row, col);
    return table_kind(t, row, col) != TABLE_BOOL ? text : *text == 't' ? "yes" : "no";
}

enum { LINE_MAX_WIDTH = 80, NOTE_INDENT = 2, NOTE_HANGING = 4 };

/* A word that is too long for a line has one of its own. */
void cli_print_note(const char *text, FILE *out)
{
    while (*text) {
        int at = 0;
        for (bool first = true; *text && *text != '\n'; first = false) {
            const int n = (int)strcspn(text, " \t\n"),
                      width = cli_text_width((struct slice){text, (size_t)n});
            if (!first && at + 1 + width <= LINE_MAX_WIDTH) {
                fputc(' ', out);
                at += 1 + width;
            } else {
                const int indent = first ? NOTE_INDENT : NOTE_HANGING;
                fprintf(out, "%s%*s", first ? "" : "\n", indent, "");
                at = indent + width;
            }
            cli_text_put((struct slice){text, (size_t)n}, CLI_TEXT_LINE, out);
            text += n + (text[n] == ' ' || text[n] == '\t');
        }
        fputc('\n', out);
        text += *text == '\n';
    }
}

enum { COLUMN_GAP = 2 };

/* Columns of the table that is printed, after those were taken away that are too many for the width. */
struct layout {
    struct selection shown;
    int left_out;
    int width[TABLE_COLS_MAX];
    bool right[TABLE_COLS_MAX];
};

static void lay_out(struct layout *l, const struct table *t, const struct selection *s, int width)
{
    int all = -COLUMN_GAP;
    *l = (struct layout){.shown = *s};
    for (int i = 0; i < s->n; i++) {
        l->width[i] = width_of(table_column(t, s->cols[i]));
        l->right[i] = column_is_numeric(t, s->cols[i]);
        for (int row = 0; row < table_n_rows(t); row++) {
            const int w = width_of(shown(t, row, s->cols[i]));
            l->width[i] = w > l->width[i] ? w : l->width[i];
        }
        all += l->width[i] + COLUMN_GAP;
    }
    for (; width > 0 && all > width && l->shown.n > 1; l->left_out++)
        all -= l->width[--l->shown.n] + COLUMN_GAP;
}

static void print_line(const struct layout *l, const struct table *t, int row, bool colour,
                       FILE *out)
{
    for (int i = 0; i < l->shown.n; i++) {
        const int col = l->shown.cols[i];
        const char *name = table_column(t, col);
        const struct cell c = {.text = row < 0 ? name : shown(t, row, col),
                               .width = l->width[i],
                               .right = l->right[i],
                               .last = i == l->shown.n - 1,
                               .colour = !colour   ? CLI_PLAIN
                                         : row < 0 ? CLI_BOLD
                                                   : colour_of(name, table_get(t, row, col))};
        put_cell(&c, out);
    }
    fputc('\n', out);
}

/* note: the column that is printed below each row; -1: none. */
static void print_table(const struct table *t, const struct selection *s, int note,
                        const struct cli_style *style, FILE *out)
{
    struct layout l;
    lay_out(&l, t, s, style->width);
    print_line(&l, t, -1, style->colour, out);
    for (int row = 0; row < table_n_rows(t); row++) {
        print_line(&l, t, row, style->colour, out);
        if (note >= 0 && table_get(t, row, note))
            cli_print_note(table_get(t, row, note), out);
    }
    if (!l.left_out)
        return;
    fputs("with --wide:", out);
    for (int i = l.shown.n; i < l.shown.n + l.left_out; i++)
        cli_text_printf(out, " %s", table_column(t, s->cols[i]));
    fputc('\n', out);
}

/* ---- For programs ------------------------------------------------------------------------------------------------- */

static void print_json_object(const struct table *t, int row, FILE *out)
{
    char *object = table_json_row(t, row);
    BUG_ON(!object);
    cli_text_put(slice_of(object), CLI_TEXT_JSON, out);
    free(object);
}

static void print_json(const struct table *t, FILE *out)
{
    fputc('[', out);
    for (int row = 0; row < table_n_rows(t); row++) {
        fputs(row ? ",\n " : "", out);
        print_json_object(t, row, out);
    }
    fputc(']', out);
}

/* row -1: the columns' names. */
static void print_tsv_line(const struct table *t, const struct selection *s, int row, FILE *out)
{
    for (int i = 0; i < s->n; i++) {
        const char *text = row < 0 ? table_column(t, s->cols[i]) : table_get(t, row, s->cols[i]);
        cli_text_put(slice_of(text), CLI_TEXT_TSV, out);
        fputc(i == s->n - 1 ? '\n' : '\t', out);
    }
}

static void print_tsv(const struct table *t, const struct selection *s, FILE *out)
{
    for (int row = -1; row < table_n_rows(t); row++)
        print_tsv_line(t, s, row, out);
}

/* ---- Answers ------------------------------------------------------------------------------------------------------ */

static void print_body(const struct table *t, const char *const *columns, enum cli_format format,
                       FILE *out)
{
    struct selection s = select_columns(t, columns);
    switch (format) {
    case CLI_TABLE:
        print_table(t, &s, -1, &(struct cli_style){0}, out);
        return;
    case CLI_JSON:
        print_json(t, out);
        return;
    case CLI_TSV:
        print_tsv(t, &s, out);
        return;
    }
}

void cli_print_rows(const struct table *t, const char *const *columns, enum cli_format format,
                    FILE *out)
{
    print_body(t, columns, format, out);
    if (format == CLI_JSON)
        fputc('\n', out);
}

void cli_print_people(const struct table *t, const char *const *columns, const char *note,
                      const struct cli_style *style, FILE *out)
{
    struct selection s = select_columns(t, columns);
    int below = -1;
    for (int i = 0; note && i < s.n; i++)
        if (strcmp(table_column(t, s.cols[i]), note) == 0) {
            below = s.cols[i];
            memmove(&s.cols[i], &s.cols[i + 1], (size_t)(--s.n - i) * sizeof s.cols[0]);
        }
    print_table(t, &s, below, style, out);
}

void cli_print_line(const struct table *t, int row, const char *const *columns,
                    enum cli_format format, FILE *out)
{
    const struct selection s = select_columns(t, columns);
    if (format == CLI_JSON) {
        print_json_object(t, row, out);
        fputc('\n', out);
    } else if (format == CLI_TSV) {
        print_tsv_line(t, &s, row, out);
    } else {
        for (int i = 0; i < s.n; i++) {
            const char *text = table_get(t, row, s.cols[i]);
            fputs(i && text ? "  " : "", out);
            cli_text_put(slice_of(text), CLI_TEXT_LINE, out);
        }
        fputc('\n', out);
    }
}

void cli_print_parts(const struct cli_print_part *parts, int n, enum cli_format format, FILE *out)
{
    if (format == CLI_JSON)
        fputc('{', out);
    for (int i = 0; i < n; i++) {
        if (format == CLI_JSON)
            fprintf(out, "%s\"%s\": ", i ? ",\n" : "", parts[i].name);
        else if (i)
            fputc('\n', out);
        print_body(parts[i].t, parts[i].columns, format, out);
    }
    if (format == CLI_JSON)
        fputs("}\n", out);
}
