/* Is there such a database? [database *] takes every name, so the nodes are asked. Manager's thread. */
#ifndef TANIST_PROXY_ADMIN_KNOWN_H
#define TANIST_PROXY_ADMIN_KNOWN_H

#include <stdbool.h>

struct proxy;

/* absent: certainly not. Once, perhaps before known_database returns. */
typedef void (*known_cb)(void *arg, bool absent);

/* database: as clients call it. When no primary answers, it is assumed to exist: PAUSE must work in an outage. */
void known_database(struct proxy *p, const char *database, known_cb cb, void *arg);

#endif
