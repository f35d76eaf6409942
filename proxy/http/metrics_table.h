/* Every metric: its name, type, words, and the column that it comes from. Constant.
 *
 * To add one, add a row to metrics_table.c and run `make sample`, which writes it into doc/http.md. A comment on a line of its own
 * names the section of that page. Rows of one name stand together, and the first has the help. */
#ifndef TANIST_PROXY_HTTP_METRICS_TABLE_H
#define TANIST_PROXY_HTTP_METRICS_TABLE_H

enum metric_type { METRIC_COUNTER = 1, METRIC_GAUGE, METRIC_HISTOGRAM };

/* Tables with a sample in each row (metrics.c). */
enum metric_source {
    FROM_DAEMON = 0,
    FROM_CLUSTERS,
    FROM_RUNS,
    FROM_MEMBERS,
    FROM_NODES,
    FROM_NODE_LOAD,
    FROM_REPAIRS,
    FROM_DIFFERENCES,
    FROM_SITES,
    FROM_SLOTS,
    FROM_TRAFFIC,
    FROM_POOLS,
    FROM_DATABASES,
    FROM_ROUTES,
    FROM_CLASSES,
    FROM_ROUTE_SUMS,
    FROM_READ_REASONS,
    FROM_READ_OBJECTS,
    FROM_RULES,
    FROM_MEMORY,
    FROM_CERTIFICATES,
    FROM_TIMES,
    FROM_NR
};

struct metric {
    const char *name;
    enum metric_type type;
    enum metric_source source;
    const char *labels; /* columns, comma-separated */
    const char *fixed;  /* a label with its value, or NULL */
    const char *column; /* NULL and false give no sample; of a histogram: the row's name */
    double scale;       /* 0: none */
    /* The sample is 1 if the column has this text, else 0; "": if it has any. NULL: the column is a number, or t or f. */
    const char *is;
    /* With `is`: a column that must also say "ok" for the sample to be 1, or NULL. */
    const char *if_ok;
    const char *help;
};

extern const struct metric metrics[];
extern const int n_metrics;

#endif
