#include "quick_reset.h"

#include "replication/base/bug.h"
#include "proxy/pool/pool.h"
#include "proxy/session/prepared/prepare.h"
#include "proxy/wire/encode.h"
#include "proxy/wire/msgtype.h"
#include "leftovers.h"
#include "own_messages.h"
#include "session.h"
#include "settings_sql.h"
#include "setup.h"

enum {
    SQL_MAX = 8192,
    /* The messages take at most this many bytes besides that text and the values. */
    FRAMING_MAX = 512 + sizeof(uint32_t) * PARAMS_MAX
};

static const struct internal reset = {
    .form = INTERNAL_MESSAGES,
    .answer = {.ended = setup_on_ended, .error = ANSWER_ERROR_FAILS_SETUP}};

/* The guard needs the unnamed statement, so both of these must have names. */
static bool has_room(const struct session *ss, uint64_t restore_sid)
{
    struct sstmt_set *set = &ss->server->prepared;
    const int missing = !sstmt_use(set, SID_RESET) + !sstmt_use(set, restore_sid);
    return missing == 0 ||
           (int64_t)set->lru.count + missing <= ss->group->conf.max_prepared_statements;
}

enum quick_reset quick_reset_send(struct session *ss)
{
    static const uint8_t text_oid[sizeof(uint32_t)] = {0, 0, 0, 25};
    char text[SQL_MAX], messages[SQL_MAX + PARAMS_BYTES_MAX + FRAMING_MAX];
    struct server *s = ss->server;
    struct strbuf restore;
    struct bound_values values;
    BUG_ON(!s);
    strbuf_init(&restore, text, sizeof(text));
    values.n = 0;
    strbuf_adds(&restore, "SELECT ");
    /* A failure closes the connection, so settings that were refused go the long way. */
    if (ss->setup_failures > 0 || ss->has_refused_settings ||
        !settings_sql_add_restore(ss, &restore, &values))
        return QUICK_RESET_UNFIT;
    leftovers_add_checks(ss, &restore);
    const uint64_t sid = session_sid_of_text(slice_of(text));
    if (restore.truncated || !has_room(ss, sid))
        return QUICK_RESET_UNFIT;

    struct writer w = writer_of(messages, sizeof(messages));
    encode_parse(&w, "", slice_of(""), text_oid, 1);
    own_messages_add(ss, &w, SID_RESET, "RESET ALL", NULL, 0);
    own_messages_add(ss, &w, sid, text, values.texts, values.n);
    encode_parse(&w, "", slice_of(""), NULL, 0);
    encode_empty(&w, MSG_F_SYNC);
    encode_bind_head(&w, "", "", ENCODE_BIND_REST_EMPTY);
    encode_bind_rest_empty(&w);
    BUG_ON(w.bad);
    return internal_send_with(s, &reset, (struct slice){messages, w.n}, NULL)
               ? QUICK_RESET_SENT
               : QUICK_RESET_NO_MEMORY;
}

bool quick_reset_is_next(const struct server *s)
{
    return answer_next(s) == &reset.answer;
}
