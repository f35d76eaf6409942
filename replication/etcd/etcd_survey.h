/* Asks every URL of etcd whether its member works, and who the members are. Transactions use one
 * URL at a time, so they do not notice a missing member. Manager thread.
 *
 * It has connections of its own, so that it never takes or spoils the one that transactions keep. */
#ifndef TANIST_ETCD_SURVEY_H
#define TANIST_ETCD_SURVEY_H

#include <uv.h>

#include "replication/conf/repl_conf.h"
#include "replication/core/coordination/etcd_members.h"

struct etcd_survey;

/* Borrows `conf`, which must have valid URLs, until the close. Returns owned. No network yet. */
struct etcd_survey *etcd_survey_new(uv_loop_t *loop, const struct coordination_conf *conf);
/* Gives a new survey what `old` knows of the URLs that both have. All URLs are still asked at the next tick. */
void etcd_survey_continue(struct etcd_survey *s, const struct etcd_survey *old);
/* Ends what is under way; `done` comes when nothing of it is left. */
void etcd_survey_close(struct etcd_survey *s, void (*done)(void *arg), void *arg);
/* Asks the URLs that are due. `token` is that of the last login, or empty. Call it once a second.
 * The working members of a `far` etcd, which is at another site, are asked less often. */
void etcd_survey_tick(struct etcd_survey *s, const char *token, bool far);
/* Returns borrowed. */
const struct etcd_members *etcd_survey_members(const struct etcd_survey *s);

#endif
