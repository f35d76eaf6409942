#include "cluster_forget.h"

#include "cluster_etcd.h"
#include "cluster_state.h"
#include "replication/base/log.h"
#include "replication/core/coordination/coord_forget.h"

static const usec_t WAIT_MAX = 4 * USEC_PER_SEC;

/* Returns true if the member has keys that may be deleted. Sets e if it must not be forgotten. */
static bool has_keys_to_delete(const struct cluster *c, const char *member, struct err *e)
{
    static const char *const refusals[COORD_FORGET_NR] = {
        [COORD_FORGET_SELF] = "it is this tanist. Stop it, and run the command on another member",
        [COORD_FORGET_NO_ETCD] = "this tanist does not reach etcd. See SHOW MEMBERS",
        [COORD_FORGET_MAY_RUN] = "it is running, or its write lease may still be valid. Stop it, "
                                 "and try again after [coordination] patience",
        [COORD_FORGET_FAILSAFE] = "it may hold a write lease from failsafe mode. Stop it, and try "
                                  "again after [coordination] patience",
    };
    const enum coord_forget verdict = coord_forget_verdict(c->coord, member, clock_now(c->clock));
    if (refusals[verdict])
        err_set(e, ERR_REFUSED, "member %s cannot be forgotten: %s", member, refusals[verdict]);
    return verdict == COORD_FORGET_DUE;
}

void cluster_forget(struct cluster *c, const char *member, manager_done_cb done, void *arg)
{
    struct err e = {0};
    if (c->member_status.forget.done)
        err_set(&e, ERR_STATE, "member %s is being forgotten: try again", c->coord->forgetting);
    if (e.code || !c->coord || !has_keys_to_delete(c, member, &e)) {
        done(arg, &e, "");
        return;
    }
    c->member_status.forget =
        (struct cluster_forget){.done = done, .arg = arg, .until = clock_now(c->clock) + WAIT_MAX};
    coord_forget(c->coord, member);
    cluster_etcd_send(c);
}

void cluster_forget_tick(struct cluster *c)
{
    if (!c->member_status.forget.done)
        return;
    struct err e = {0};
    const char *member = c->coord->forgetting;
    if (has_keys_to_delete(c, member, &e)) {
        if (clock_now(c->clock) < c->member_status.forget.until)
            return;
        err_set(&e, ERR_TIMEOUT, "etcd has not deleted the key of member %s: try again", member);
    }
    if (!e.code)
        log_event(LOG_NOTICE, "member.forgotten",
                  LOG_KV({"cluster", c->conf.name}, {"member", member}), 2,
                  "member %s is forgotten by command", member);
    cluster_forget_end(c, &e);
}

void cluster_forget_end(struct cluster *c, const struct err *e)
{
    const struct cluster_forget command = c->member_status.forget;
    if (!command.done)
        return;
    c->member_status.forget.done = NULL;
    coord_forget(c->coord, "");
    command.done(command.arg, e, "");
}
