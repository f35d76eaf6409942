/* A reload replaces a connection of channels.h without a gap.
 *
 * The successor listens to the same channels, and waits in a transaction, where the server holds its
 * notifications back. The old session then sends a marker. All sessions receive notifications in
 * the same order, so the old one supplies those before the marker, and the successor the rest. */
#include <stdio.h>

#include "replication/base/log.h"
#include "replication/base/str.h"
#include "replication/cluster/cluster_observe.h"
#include "channels_ear.h"
#include "manager_private.h"

static void on_successor_failed(void *arg, const struct err *e, enum pgconn_fail fail)
{
    const struct ear *r = arg;
    (void)fail;
    log_warning("listen.failed",
                "the connection that listens in database %s keeps its old settings for now: %s",
                r->source.dbname, e->text);
}

static void on_copied(void *arg, const struct pgresult *res, const struct err *e,
                      enum pgconn_fail fail)
{
    struct ear *r = arg;
    if (!res) {
        pgcontrol_fail(&r->successor);
        on_successor_failed(r, e, fail);
    }
    ear_step(r);
}

static void on_successor_connected(void *arg)
{
    struct ear *r = arg;
    char sql[2 * CHANNELS_NAME_MAX];
    LIST_FOR_EACH (n, &r->channels)
        LIST_ENTRY(n, struct channel, link)->copied = false;
    snprintf(r->marker, sizeof(r->marker), "tanist_%llx", (unsigned long long)cluster_random());
    snprintf(sql, sizeof(sql), "BEGIN; LISTEN %s; COMMIT AND CHAIN", r->marker);
    pgcontrol_query(&r->successor, &(struct pgconn_query){.sql = sql, .timeout = MOVE_MAX},
                    on_copied);
}

const struct pgcontrol_kind ear_successor_kind = {.connect_timeout = 5 * USEC_PER_SEC,
                                                  .pause_min = USEC_PER_SEC,
                                                  .pause_max = 8 * USEC_PER_SEC,
                                                  .on_connected = on_successor_connected,
                                                  .on_failed = on_successor_failed};

static void on_switched(void *arg, const struct pgresult *res, const struct err *e,
                        enum pgconn_fail fail)
{
    struct ear *r = arg;
    (void)fail;
    if (!res || r->muted)
        ear_on_lost(r, e);
    ear_step(r);
}

static void on_marked(void *arg, const struct pgresult *res, const struct err *e,
                      enum pgconn_fail fail)
{
    struct ear *r = arg;
    if (r->muted && r->successor.state == PGCONTROL_IDLE) {
        pgcontrol_move(&r->control, &r->successor);
        pgcontrol_query(&r->control,
                        &(struct pgconn_query){.sql = "COMMIT", .timeout = COMMAND_MAX},
                        on_switched);
    } else if (r->muted || r->control.state == PGCONTROL_CLOSED || ear_is_loss(fail)) {
        on_switched(r, res, e, fail);
    } else {
        r->marker[0] = '\0';
        on_copied(r, NULL, e, fail);
    }
}

void ear_hand_over(struct ear *r)
{
    char sql[BATCH_SQL_MAX];
    struct strbuf b;
    int n_copied = 0;
    strbuf_init(&b, sql, sizeof(sql));
    LIST_FOR_EACH (n, &r->channels) {
        struct channel *ch = LIST_ENTRY(n, struct channel, link);
        if (!ch->listening || ch->copied)
            continue;
        ch->copied = true;
        strbuf_adds(&b, "LISTEN ");
        strbuf_add_sql_ident(&b, ch->name);
        strbuf_addc(&b, ';');
        if (++n_copied == BATCH_MAX)
            break;
    }
    if (n_copied > 0) {
        strbuf_adds(&b, "COMMIT AND CHAIN");
        pgcontrol_query(&r->successor, &(struct pgconn_query){.sql = sql, .timeout = MOVE_MAX},
                        on_copied);
        return;
    }
    strbuf_addf(&b, CHANNELS_BEFORE_NOTIFY "LISTEN %s; NOTIFY %s", r->marker, r->marker);
    pgcontrol_query(&r->control, &(struct pgconn_query){.sql = sql, .timeout = COMMAND_MAX},
                    on_marked);
}
