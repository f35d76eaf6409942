/* etcd's answers. Each input is read as the gateway's JSON, as the value of each key, and as a series
 * of answers to one member. A value that is accepted must survive being written and read again.
 *
 * Base64 would hide the values from the fuzzer, so the series has a form of its own: a line
 * "@KEY" begins a value, and a line "@" ends an answer. */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "replication/core/coordination/council_text.h"
#include "replication/core/coordination/errand.h"
#include "replication/etcd/store_text.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { ANSWERS_MAX = 16 };

static const usec_t NOW = 1000 * USEC_PER_SEC;
static const char OWN_SETTINGS[] =
    "failover.synchronous off\ncoordination.patience 5000ms\n"
    "node.a weight=1\naddress.a 1\nnode.b discover=on\naddress.b 2\n";

/* ---- The gateway's JSON ---- */

static void check_failure(const struct store_failure *f)
{
    BUG_ON(!f->why[0] || !memchr(f->why, 0, sizeof(f->why)));
    (void)store_text_wants_login(f);
}

static void read_json(const char *text, size_t n)
{
    struct register_answer a;
    struct store_failure f = {0};
    uint64_t term = 0;
    char *memory = NULL;
    if (store_text_answer(text, n, "/t", "c", &a, &term, &memory, &f)) {
        BUG_ON(a.outcome == REGISTER_UNKNOWN || a.revision <= 0 || a.n_rows > REGISTER_ROWS_MAX);
        for (int i = 0; i < a.n_rows; i++)
            BUG_ON(a.rows[i].revision <= 0 || strlen(a.rows[i].key) + strlen(a.rows[i].value) > n);
    } else {
        BUG_ON(a.outcome != REGISTER_UNKNOWN || a.n_rows != 0 || memory);
        check_failure(&f);
    }
    free(memory);

    f = (struct store_failure){0};
    char *token = store_text_token(text, n, &f);
    if (!token)
        check_failure(&f);
    free(token);

    f = (struct store_failure){0};
    if (!store_text_watched(text, n, &f))
        check_failure(&f);
    BUG_ON(store_text_metric(text, n, "quota") > INT64_MAX);
}

/* ---- The values of keys ---- */

/* Reads a value, and writes it to b. False: it is refused. */
typedef bool rewriter(const char *text, struct strbuf *b);

#define REWRITER(name, type, read, write)                \
    static bool name(const char *text, struct strbuf *b) \
    {                                                    \
        type value;                                      \
        const bool accepted = read(text, &value);        \
        if (accepted)                                    \
            write(&value, b);                            \
        return accepted;                                 \
    }

REWRITER(rewrite_state, struct council_state, council_read_state, council_write_state)
REWRITER(rewrite_office, struct council_office, council_read_office, council_write_office)
REWRITER(rewrite_roster, struct roster, council_read_roster, council_write_roster)
REWRITER(rewrite_failsafe, struct failsafe_record, council_read_failsafe, council_write_failsafe)
REWRITER(rewrite_errand, struct errand, errand_read, errand_write)

static bool rewrite_member(const char *text, struct strbuf *b)
{
    struct council_member m;
    if (!council_read_member(text, NOW, &m))
        return false;
    BUG_ON(m.heard_at < 0 || m.heard_at > NOW);
    council_write_member(&m, NOW, b);
    return true;
}

static void round_trip(rewriter *rewrite, const char *text)
{
    static char first[REGISTER_VALUE_MAX], second[REGISTER_VALUE_MAX];
    struct strbuf a, b;
    strbuf_init(&a, first, sizeof(first));
    strbuf_init(&b, second, sizeof(second));
    if (!rewrite(text, &a))
        return;
    BUG_ON(a.truncated);
    BUG_ON(!rewrite(first, &b));
    BUG_ON(strcmp(first, second) != 0);
}

static void read_settings(const char *text)
{
    char why[COUNCIL_DIFFERENCE_MAX];
    struct strbuf b;
    strbuf_init(&b, why, sizeof(why));
    const struct council_settings_pair pair = {.own = OWN_SETTINGS, .recorded = text};
    BUG_ON((council_settings_compare(pair, &b) == COUNCIL_EQUAL) != (b.n == 0));
    BUG_ON(council_settings_digest(text) == 0);
    BUG_ON(council_settings_lease(text, (struct council_lease_rules){0}).patience < 0);
    (void)council_settings_has_node(text, "b@10.0.0.1");
}

/* ---- A member that learns from them ---- */

/* Cuts the keys and values of one answer out of text. Returns the rest, or NULL. */
static char *cut_answer(char *text, struct register_answer *a)
{
    while (text && a->n_rows < REGISTER_ROWS_MAX) {
        char *key = text, *value = strchr(key, '\n');
        if (!value)
            return NULL;
        *value++ = '\0';
        text = strchr(value, '@');
        if (text)
            *text++ = '\0';
        if (!*key)
            break;
        a->rows[a->n_rows++] =
            (struct register_row){.key = key, .value = value, .revision = a->revision};
    }
    return text;
}

static void learn_series(char *text)
{
    static struct council c;
    static struct errands errands;
    static struct errand result;
    struct council_policy policy;
    struct register_txn txn;
    struct errand_job job;
    council_policy_default(&policy);
    council_init(&c, &(struct council_self){.name = "m1", .boot = 1}, &policy);
    council_set_settings(&c, OWN_SETTINGS);
    errands_init(&errands);
    BUG_ON(errands_ask(&errands, "switchover", NOW) < 0);
    for (int i = 1; text && i <= ANSWERS_MAX; i++) {
        const usec_t now = NOW + i * USEC_PER_SEC;
        struct register_answer a = {.outcome = REGISTER_DONE, .store = 1, .revision = i};
        text = cut_answer(text, &a);
        if (errands_next(&errands, &c, now, &txn)) {
            errands_learn(&errands, &c, &a, now);
        } else if (council_next(&c, now, (uint64_t)i, &txn)) {
            council_learn(&c, &a, now);
            errands_see(&errands, &c, &a, now);
        }
        council_follow(&c);
        council_ring(&c);
        BUG_ON(c.n_members > COUNCIL_MEMBERS_MAX);
        BUG_ON(c.trouble && council_authority(&c, now) == AUTHORITY_HELD);
        (void)council_permit(&c);
        (void)council_barrier(&c, c.state.reign, now, NULL);
        (void)council_silent_until(&c);
        (void)council_dissenter(&c, now);
        (void)errands_result(&errands, &c, now, &result);
        if (errands_job(&errands, &c, now, &job))
            errands_done(&errands, &job, &(struct err){0}, "done");
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static rewriter *const rewriters[] = {rewrite_state,    rewrite_office, rewrite_roster,
                                          rewrite_failsafe, rewrite_errand, rewrite_member};
    read_json((const char *)data, size);
    char *text = strndup((const char *)data, size);
    BUG_ON(!text);
    for (size_t i = 0; i < ARRAY_LEN(rewriters); i++)
        round_trip(rewriters[i], text);
    read_settings(text);
    if (text[0] == '@')
        learn_series(text + 1);
    free(text);
    return 0;
}
