#include "set_statements.h"

#include "replication/base/bug.h"
#include "proxy/client/state/client.h"
#include "proxy/client/state/kept_request.h"
#include "proxy/client/state/route_options.h"
#include "proxy/client/state/rules.h"
#include "proxy/context/worker.h"
#include "proxy/core/sql/lone_command.h"
#include "proxy/core/sql/plain_set.h"
#include "proxy/pool/pool.h"
#include "proxy/session/placeholders.h"
#include "proxy/wire/encode.h"
#include "proxy/wire/frame.h"
#include "proxy/wire/msgtype.h"

enum {
    OID_TEXT = 25,
    OID_UNKNOWN = 705,
    OID_VARCHAR = 1043,
    /* A longer batch goes to the primary. */
    LONE_BYTES_MAX = 2048,
    /* An answer has at most this many bytes besides the value. */
    ANSWER_FRAMING = 128
};

/* -- inspection ------------------------------------------------------------------------------ */

/* The catalog may know of code behind the same words. */
static bool may_be_plain(const struct client *c, const struct classification *k)
{
    return k->touches && !(k->touches & ~(unsigned)(TOUCH_SETTINGS | TOUCH_LOCAL)) &&
           !k->releases && !k->defines && slotset_empty(&k->footprint.writes) &&
           c->session.tx != TX_FAILED && c->group->conf.pool_mode != POOL_SESSION;
}

static const struct classification *note_sets(struct client *c, const struct plain_sets *found,
                                              const struct classification *k,
                                              struct classification *copy)
{
    struct batch *b = c->batch;
    bool lasting = c->session.tx == TX_IDLE && !(b->each & CLASS_TX), custom = true;
    /* A rollback may undo a RESET within a transaction, and only pg_settings shows whether it
     * did. */
    for (unsigned i = 0; i < found->n && !lasting; i++)
        if (found->sets[i].resets)
            return k;
    for (unsigned i = 0; i < found->n; i++) {
        const struct plain_set *set = &found->sets[i];
        session_note_set(&c->session, set);
        lasting = lasting && !set->local;
        custom = custom && look_name_is_custom(set->name);
        b->sets_on_primary |= set->resets || !plain_set_suits_replica(set->name);
    }
    *copy = *k;
    copy->touches = copy->n_settings = 0;
    copy->facts &= ~(unsigned)(FACT_ALL_SETTINGS | FACT_LATER | FACT_SYNC_COMMIT);
    copy->facts |= BATCH_PLAIN_SET;
    b->n_custom_sets += custom ? k->n_statements : 0;
    /* Within a transaction set_config() stays a query, because it takes a snapshot. */
    if (!lasting || b->n_sets != b->n_statements || b->executes != b->n_statements)
        return copy;
    b->n_sets += k->n_statements;
    copy->bits = copy->each = copy->first = CLASS_SESSION;
    copy->reason = REASON_SESSION;
    copy->footprint = (struct footprint){.facts = FOOTPRINT_KNOWN};
    return copy;
}

const struct classification *sets_note_query(struct client *c, struct slice sql,
                                             const struct classification *k,
                                             struct classification *copy)
{
    struct plain_sets found;
    if (!may_be_plain(c, k) ||
        !plain_sets_read(sql, params_syntax(c->session.reported), NULL, &found))
        return k;
    return note_sets(c, &found, k, copy);
}

static bool takes_strings(const struct pstmt *st)
{
    for (size_t i = 0; i < st->n_types; i++) {
        const uint32_t type = be32(pstmt_types(st) + sizeof(uint32_t) * i);
        if (type != 0 && type != OID_TEXT && type != OID_VARCHAR && type != OID_UNKNOWN)
            return false;
    }
    return true;
}

const struct classification *sets_note_bind(struct client *c, const struct pstmt *st,
                                            struct slice rest, const struct classification *k,
                                            struct classification *copy)
{
    struct plain_sets found;
    struct msg_bind_rest values;
    if (!may_be_plain(c, k) || !takes_strings(st) ||
        decode_bind_rest((const uint8_t *)rest.p, rest.n, &values) < 0 ||
        !plain_sets_read((struct slice){st->sql, st->sql_len}, st->syntax, &values, &found))
        return k;
    return note_sets(c, &found, k, copy);
}

/* -- without the primary --------------------------------------------------------------------- */

/* A replica may lack the session's role, and a role may lack the right to call set_config(). Too
 * many settings would pin the session to the node that has run the SET. */
static bool may_avoid_primary(const struct client *c, size_t end)
{
    const struct session *ss = &c->session;
    const struct params *p = &ss->params->p;
    BUG_ON(ss->server != NULL);
    return batch_only_sets(c->batch) && session_only_sets(ss) && end > 0 && end <= LONE_BYTES_MAX &&
           !c->requests.continues_pipeline && !client_rules_matched(c) && !params_fragile(p) &&
           p->len < PARAMS_BYTES_MAX / 2 && p->n < PARAMS_MAX / 2;
}

bool sets_run_anywhere(const struct client *c, size_t end)
{
    struct lone_command command;
    /* A replica refuses the session's other settings if it lacks a recent privilege. */
    return may_avoid_primary(c, end) && !c->batch->sets_on_primary &&
           c->session.setup_failures == 0 && client_route_mode(c) == ROUTE_AUTO &&
           !c->group->forbidden &&
           (c->input.view[0] == MSG_F_QUERY || lone_statement_read(c->input.view, end, &command));
}

static bool formats_are_valid(const uint8_t *formats, size_t n, size_t n_values)
{
    for (size_t i = 0; i < n; i++)
        if (formats[2 * i] != 0 || formats[2 * i + 1] > 1)
            return false;
    return n <= 1 || n == n_values;
}

/* Returns true if a server would complete the extended messages of the batch. */
static bool read_bound_set(const struct client *c, size_t end, struct lone_command *command,
                           struct plain_sets *found)
{
    const struct pstmt *st = c->batch->stmt;
    const struct msg_bind_rest *v = &command->values;
    if (!st || !lone_statement_read(c->input.view, end, command))
        return false;
    const struct slice sql = {st->sql, st->sql_len};
    return slice_is_ascii(sql) && plain_sets_read(sql, st->syntax, v, found) &&
           found->n_params == v->n_params && st->n_types <= v->n_params &&
           formats_are_valid(v->formats, v->n_formats, v->n_params) &&
           formats_are_valid(v->result_formats, v->n_result_formats, 1) &&
           (!command->limits_rows || found->sets[0].form != PLAIN_SET_CALL);
}

static bool read_simple_set(const struct client *c, size_t end, struct plain_sets *found)
{
    struct slice sql;
    return decode_string(c->input.view + FRAME_HEADER, end - FRAME_HEADER, &sql) == 0 &&
           slice_is_ascii(sql) &&
           plain_sets_read(sql, params_syntax(c->session.reported), NULL, found);
}

/* command is NULL for a Query. */
static void send_set_answer(struct client *c, const struct lone_command *command,
                            const struct plain_set *set)
{
    static const char *const column = "set_config";
    const bool has_row = set->form == PLAIN_SET_CALL;
    uint8_t out[LONE_BYTES_MAX + ANSWER_FRAMING];
    struct writer w = writer_of(out, sizeof(out));
    if (command && command->name.n == 0)
        encode_empty(&w, MSG_B_PARSE_COMPLETE);
    if (command)
        encode_empty(&w, MSG_B_BIND_COMPLETE);
    if (has_row && (!command || command->describes)) {
        encode_row_description(&w, &column, 1);
        /* The description ends with the format. A text has the same bytes in both. */
        if (command && command->values.n_result_formats == 1)
            out[w.n - 1] = command->values.result_formats[1];
    } else if (command && command->describes) {
        encode_empty(&w, MSG_B_NO_DATA);
    }
    if (has_row)
        encode_data_row(&w, &set->value, 1);
    encode_command_complete(&w, has_row                        ? "SELECT 1"
                                : set->form == PLAIN_SET_RESET ? "RESET"
                                                               : "SET");
    encode_ready(&w, TX_IDLE);
    BUG_ON(w.bad);
    stream_send(&c->st, out, w.n);
}

static bool needs_no_server(const struct client *c, const struct plain_set *set)
{
    return session_resets_nothing(&c->session, set) ||
           (set->value.p && set->value.n <= LONE_BYTES_MAX &&
            placeholders_have(c->group, set->name, set->form));
}

bool sets_answer(struct client *c, size_t end)
{
    struct lone_command command = {0};
    struct plain_sets found;
    const struct plain_set *set = &found.sets[0];
    if (!may_avoid_primary(c, end) || c->group->role.leaves || c->group->paused)
        return false;
    const bool simple = c->input.view[0] == MSG_F_QUERY;
    if (!(simple ? read_simple_set(c, end, &found) : read_bound_set(c, end, &command, &found)) ||
        found.n != 1 || !needs_no_server(c, set) || !session_run_set(&c->session, set))
        return false;

    if (command.name.n == 0)
        session_set_unnamed(&c->session, c->batch->stmt);
    struct group_stats *stats = &c->group->stats;
    stats->queries++;
    stats->xacts++;
    stats->binds += !simple;
    stats->client_parses += !simple && command.name.n == 0;
    const struct statement_run run = {.calls = 1, .rows = set->form == PLAIN_SET_CALL};
    statements_count(&c->w->costs, c->batch->cost, &run);
    client_ready_since(c, worker_now());
    send_set_answer(c, simple ? NULL : &command, set);
    client_batch_reset(c, false);
    return true;
}
