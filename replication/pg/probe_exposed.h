/* A probe's query about exposed commits (core/observe/exposed.h). Only probe.c calls this, when the probe has its observation and a
 * primary's walsenders. Manager's loop only. */
#ifndef TANIST_PROBE_EXPOSED_H
#define TANIST_PROBE_EXPOSED_H

struct pgresult;
struct probe;

/* Returns the query that is due, or NULL. *param is its parameter, which is borrowed from the view. */
const char *probe_exposed_query(struct probe *p, const char **param);
/* Stores the answer in the probe's result. r is NULL if the server has refused the query. */
void probe_exposed_take(struct probe *p, const struct pgresult *r);

#endif
