/* What pgbouncer's tools ask for in its own words: the halves and sums of SHOW STATS under its names with ours behind, tables about
 * things that tanist has another way or not at all, and pgbouncer's keys in SHOW CONFIG. Manager's thread. */
#ifndef TANIST_PROXY_ADMIN_BOUNCER_H
#define TANIST_PROXY_ADMIN_BOUNCER_H

#include "replication/base/attrs.h"
#include "replication/base/clock.h"

struct averages;
struct config;
struct console_call;
struct proxy;
struct table;

/* Of SHOW STATS' table: STATS_TOTALS or STATS_AVERAGES. NULL without memory. */
struct table *bouncer_stats_half(const struct table *stats, bool averages) MUST_CHECK;
/* SHOW TOTALS, of the same table. */
struct table *bouncer_stats_sums(const struct averages *a, const struct table *stats, usec_t now)
    MUST_CHECK;
/* Rows of SHOW CONFIG under pgbouncer's keys. */
void bouncer_config_rows(struct table *t, const struct config *conf);
/* The nodes whose hosts are names: SHOW DNS_HOSTS. */
struct table *bouncer_dns_table(const struct proxy *p) MUST_CHECK;
/* These make an answer of the workers' rows, as the functions of traffic.h do. */
struct table *bouncer_users(const struct console_call *call, struct table *t);
struct table *bouncer_active_sockets(const struct console_call *call, struct table *t);

void bouncer_dns_hosts(struct console_call *call);
void bouncer_nothing(struct console_call *call); /* FDS, PEERS, PEER_POOLS, DNS_ZONES */

#endif
