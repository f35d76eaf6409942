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
#include "replication/core/coordination/coord_text.h"
#include "replication/core/coordination/forwarded_command.h"
#include "replication/etcd/etcd_text.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { ANSWERS_MAX = 16 };

static const usec_t NOW = 1000 * USEC_PER_SEC;
static const char OWN_SETTINGS[] =
    "failover.synchronous off\ncoordination.patience 5000ms\n"
    "node.a weight=1\naddress.a 1\nnode.b discover=on\naddress.b 2\n";

/* ---- The gateway's JSON ---- */

static void check_failure(const struct etcd_failure *f)
{
    BUG_ON(!f->why[0] || !memchr(f->why, 0, sizeof(f->why)));
    (void)etcd_text_wants_login(f);
}

static void read_json(const char *text, size_t n)
{
    struct kv_answer a;
    struct etcd_failure f = {0};
    uint64_t term = 0;
    char *memory = NULL;
    if (etcd_text_answer(text, n, "/t", "c", &a, &term, &memory, &f)) {
        BUG_ON(a.outcome == KV_UNKNOWN || a.revision <= 0 || a.n_rows > KV_ROWS_MAX);
        for (int i = 0; i < a.n_rows; i++)
            BUG_ON(a.rows[i].revision <= 0 || strlen(a.rows[i].key) + strlen(a.rows[i].value) > n);
    } else {
        BUG_ON(a.outcome != KV_UNKNOWN || a.n_rows != 0 || memory);
        check_failure(&f);
    }
    free(memory);

    f = (struct etcd_failure){0};
    char *token = etcd_text_token(text, n, &f);
    if (!token)
        check_failure(&f);
    free(token);

    f = (struct etcd_failure){0};
    if (!etcd_text_watched(text, n, &f))
        check_failure(&f);
    struct kv_answer written;
    free(etcd_text_written(text, n, "/tanist", "prod", &written));
    BUG_ON(etcd_text_metric(text, n, "quota") > INT64_MAX);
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

REWRITER(rewrite_state, struct coord_state, coord_read_state, coord_write_state)
REWRITER(rewrite_leader_lease, struct coord_leader_lease, coord_read_leader_lease,
         coord_write_leader_lease)
REWRITER(rewrite_roster, struct roster, coord_read_roster, coord_write_roster)
REWRITER(rewrite_failsafe, struct failsafe_record, coord_read_failsafe, coord_write_failsafe)
REWRITER(rewrite_forwarded_command, struct forwarded_command, forwarded_command_read,
         forwarded_command_write)

static bool rewrite_member(const char *text, struct strbuf *b)
{
    struct coord_member m;
    if (!coord_read_member(text, NOW, &m))
        return false;
    BUG_ON(m.answered_at < 0 || m.answered_at > NOW);
    coord_write_member(&m, NOW, b);
    return true;
}

static void round_trip(rewriter *rewrite, const char *text)
{
    static char first[KV_VALUE_MAX], second[KV_VALUE_MAX];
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
    char why[COORD_DIFFERENCE_MAX];
    struct strbuf b;
    strbuf_init(&b, why, sizeof(why));
    const struct coord_settings_pair pair = {.own = OWN_SETTINGS, .recorded = text};
    BUG_ON((coord_settings_compare(pair, &b) == COORD_EQUAL) != (b.n == 0));
    BUG_ON(coord_settings_digest(text) == 0);
    BUG_ON(coord_settings_lease(text, (struct coord_lease_rules){0}).lease_ttl < 0);
    (void)coord_settings_has_node(text, "b@10.0.0.1");
}

/* ---- A member that learns from them ---- */

/* Cuts the keys and values of one answer out of text. Returns the rest, or NULL. */
static char *cut_answer(char *text, struct kv_answer *a)
{
    while (text && a->n_rows < KV_ROWS_MAX) {
        char *key = text, *value = strchr(key, '\n');
        if (!value)
            return NULL;
        *value++ = '\0';
        text = strchr(value, '@');
        if (text)
            *text++ = '\0';
        if (!*key)
            break;
        a->rows[a->n_rows++] = (struct kv_row){.key = key, .value = value, .revision = a->revision};
    }
    return text;
}

static void learn_series(char *text)
{
    static struct coord c;
    static struct forwarded_commands forwarded_commands;
    static struct forwarded_command result;
    struct coord_policy policy;
    struct kv_txn txn;
    struct forwarded_command_job job;
    coord_policy_default(&policy);
    coord_init(&c, &(struct coord_self){.name = "m1", .boot = 1}, &policy);
    coord_set_settings(&c, OWN_SETTINGS);
    forwarded_commands_init(&forwarded_commands);
    BUG_ON(forwarded_commands_ask(&forwarded_commands, "switchover", NOW) < 0);
    for (int i = 1; text && i <= ANSWERS_MAX; i++) {
        const usec_t now = NOW + i * USEC_PER_SEC;
        struct kv_answer a = {.outcome = KV_DONE, .etcd_id = 1, .revision = i};
        text = cut_answer(text, &a);
        if (forwarded_commands_next(&forwarded_commands, &c, now, &txn)) {
            forwarded_commands_learn(&forwarded_commands, &c, &a, now);
        } else if (coord_next(&c, now, (uint64_t)i, &txn)) {
            coord_learn(&c, &a, now);
            forwarded_commands_see(&forwarded_commands, &c, &a, now);
        }
        coord_follow(&c);
        coord_watch_fired(&c);
        BUG_ON(c.n_members > COORD_MEMBERS_MAX);
        BUG_ON(c.trouble && coord_authority(&c, now) == AUTHORITY_HELD);
        (void)coord_write_lease(&c);
        (void)coord_barrier(&c, c.state.generation, now, NULL);
        (void)coord_silent_until(&c);
        (void)coord_dissenter(&c, now);
        (void)forwarded_commands_result(&forwarded_commands, &c, now, &result);
        if (forwarded_commands_job(&forwarded_commands, &c, now, &job))
            forwarded_commands_done(&forwarded_commands, &job, &(struct err){0}, "done");
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static rewriter *const rewriters[] = {
        rewrite_state,    rewrite_leader_lease,      rewrite_roster,
        rewrite_failsafe, rewrite_forwarded_command, rewrite_member};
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
