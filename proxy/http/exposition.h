/* Metrics as text that Prometheus reads (version 0.0.4), from tables with a sample in each row. Not pure (malloc). */
#ifndef TANIST_PROXY_HTTP_EXPOSITION_H
#define TANIST_PROXY_HTTP_EXPOSITION_H

struct metric;
struct outbuf;
struct table;

/* Of one metric in one answer; what is beyond it is left out and counted. */
enum { SERIES_MAX = 1000 };

/* t has the columns that m names; NULL: there are no samples. begins: the first row of that name. Returns how many samples were left out. */
int exposition_add(struct outbuf *b, const struct metric *m, bool begins, const struct table *t);

#endif
