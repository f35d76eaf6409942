#include "exposition.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "replication/base/table.h"
#include "proxy/context/counters.h"
#include "metrics_table.h"
#include "outbuf.h"

static void exposition_head(struct outbuf *b, const struct metric *m)
{
    static const char *const types[] = {
        [METRIC_COUNTER] = "counter", [METRIC_GAUGE] = "gauge", [METRIC_HISTOGRAM] = "histogram"};
    outbuf_addf(b, "# HELP %s %s\n# TYPE %s %s\n", m->name, m->help, m->name, types[m->type]);
}

/* Names come from clients and may hold anything. */
static void exposition_value(struct outbuf *b, const char *text)
{
    static const char replacement[] = "\xEF\xBF\xBD";
    for (size_t left = strlen(text); left;) {
        const size_t n = str_utf8_len(text, left);
        if (n == 0)
            outbuf_adds(b, replacement);
        else if (*text == '\n')
            outbuf_adds(b, "\\n");
        else if (*text == '"' || *text == '\\')
            outbuf_addf(b, "\\%c", *text);
        else
            outbuf_add(b, text, n);
        text += n ? n : 1;
        left -= n ? n : 1;
    }
}

/* {cluster="prod",node="pg1",kind="read"} */
static void exposition_labels(struct outbuf *b, const struct metric *m, const struct table *t,
                              int row)
{
    char name[64];
    const char *sep = "{";
    for (const char *at = m->labels; *at;) {
        const size_t n = strcspn(at, ",");
        snprintf(name, sizeof name, "%.*s", (int)n, at);
        const char *text = table_get(t, row, table_find(t, name));
        outbuf_addf(b, "%s%s=\"", sep, name);
        exposition_value(b, text ? text : "");
        outbuf_adds(b, "\"");
        sep = ",";
        at += n + (at[n] == ',');
    }
    if (m->fixed)
        outbuf_addf(b, "%s%s", sep, m->fixed);
    if (*m->labels || m->fixed)
        outbuf_adds(b, "}");
}

/* False: no sample. */
static bool exposition_number(const struct metric *m, const struct table *t, int row, int col,
                              char *out, size_t cap)
{
    const char *text = table_get(t, row, col);
    if (m->if_ok && strcmp(table_value(t, row, m->if_ok), "ok") != 0)
        text = NULL;
    if (m->is)
        snprintf(out, cap, "%d", text && (!*m->is || strcmp(text, m->is) == 0));
    else if (!text)
        return false;
    else if (table_kind(t, row, col) == TABLE_BOOL)
        snprintf(out, cap, "%d", *text == 't');
    else if (m->scale != 0)
        snprintf(out, cap, "%.15g", strtod(text, NULL) * m->scale);
    else
        snprintf(out, cap, "%s", text);
    return true;
}

/* Columns: name, sum in microseconds, then the buckets, each with its own count. */
static void exposition_histogram(struct outbuf *b, const struct metric *m, const struct table *t,
                                 int row)
{
    enum { SUM = 1, FIRST };
    uint64_t total = 0;
    for (int i = 0; i <= TIME_BUCKETS; i++) {
        uint64_t n = 0;
        (void)str_to_u64(table_get(t, row, FIRST + i), &n);
        total += n;
        if (i < TIME_BUCKETS)
            outbuf_addf(b, "%s_bucket{le=\"%.15g\"} %" PRIu64 "\n", m->name,
                        (double)time_bucket_end(i) * 1e-6, total);
    }
    outbuf_addf(b, "%s_bucket{le=\"+Inf\"} %" PRIu64 "\n%s_sum %.15g\n%s_count %" PRIu64 "\n",
                m->name, total, m->name, strtod(table_get(t, row, SUM), NULL) * 1e-6, m->name,
                total);
}

int exposition_add(struct outbuf *b, const struct metric *m, bool begins, const struct table *t)
{
    char number[64];
    const int rows = t ? table_n_rows(t) : 0;
    if (begins)
        exposition_head(b, m);
    for (int row = 0; row < rows && m->type == METRIC_HISTOGRAM; row++)
        if (strcmp(table_get(t, row, 0), m->column) == 0)
            exposition_histogram(b, m, t, row);
    if (m->type == METRIC_HISTOGRAM || rows == 0)
        return 0;
    const int col = table_find(t, m->column);
    BUG_ON(col < 0);
    for (int row = 0; row < rows && row < SERIES_MAX; row++) {
        if (!exposition_number(m, t, row, col, number, sizeof number))
            continue;
        outbuf_adds(b, m->name);
        exposition_labels(b, m, t, row);
        outbuf_addf(b, " %s\n", number);
    }
    return rows > SERIES_MAX ? rows - SERIES_MAX : 0;
}
