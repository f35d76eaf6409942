/* Patroni's REST API: what its answers are, and which primary may take writes by them. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <string.h>

#include "replication/base/attrs.h"
#include "replication/core/observe/patroni.h"
#include "replication/monitor/patroni_text.h"

enum { NODES = 3 };

static const struct patroni_timing TIMING = {30 * USEC_PER_SEC, 10 * USEC_PER_SEC};

/* L leader, n not leader, u not leader and no leader known, p not leader and paused, - silent, x refused, f foreign. */
static struct patroni_answer answer_of(char letter)
{
    const enum patroni_state state = letter == 'L'   ? PATRONI_LEADER
                                     : letter == '-' ? PATRONI_SILENT
                                     : letter == 'x' ? PATRONI_REFUSED
                                     : letter == 'f' ? PATRONI_FOREIGN
                                                     : PATRONI_NOT_LEADER;
    return (struct patroni_answer){
        .state = state, .unlocked = letter == 'u', .paused = letter == 'p'};
}

/* A letter for each node; '.' has no API, '?' was not asked yet. */
static void record_round(struct patroni_node *nodes, const char *letters, usec_t at)
{
    for (int i = 0; i < NODES; i++) {
        const struct patroni_answer answer = answer_of(letters[i]);
        if (letters[i] == '?')
            nodes[i].state = PATRONI_NOT_ASKED;
        else if (letters[i] != '.')
            patroni_record(&nodes[i], &answer, at);
    }
}

static void verdicts_on_the_first_node(void **state)
{
    (void)state;
    /* The answers change from `before` to `after`, which then hold for so many seconds. */
    static const struct {
        const char *before, *after;
        int seconds;
        enum patroni_verdict verdict;
    } rows[] = {
        {"...", "...", 1, PATRONI_ALLOWS},
        {"???", "???", 1, PATRONI_WAIT},
        {"???", "-n?", 1, PATRONI_WAIT},
        {"???", "L??", 1, PATRONI_ALLOWS},
        {"Lnn", "Lnn", 100, PATRONI_ALLOWS},
        {"Lnn", "Luu", 100, PATRONI_ALLOWS},
        {"Lnn", "nnn", 1, PATRONI_DENIES},
        {"Lnn", "n--", 100, PATRONI_DENIES},
        {"Lnn", "nLn", 1, PATRONI_OTHER_LEADER},
        {"Lnn", "LLn", 1, PATRONI_OTHER_LEADER},
        {"nLn", "LLn", 1, PATRONI_ALLOWS},
        {"Lnn", "-Ln", 1, PATRONI_OTHER_LEADER},
        {".nn", ".Ln", 1, PATRONI_OTHER_LEADER},
        {"nLn", "-xn", 10, PATRONI_ALLOWS},
        /* Silence proves nothing. */
        {"Lnn", "-nn", 20, PATRONI_ALLOWS},
        {"Lnn", "---", 20, PATRONI_ALLOWS},
        {"nnn", "-nn", 20, PATRONI_ALLOWS},
        {"Lnn", "fff", 20, PATRONI_ALLOWS},
        {"Lnn", "-un", 20, PATRONI_ALLOWS},
        {"Lnn", "-uu", 20, PATRONI_NO_LEADER},
        {"Lnn", "xu-", 100, PATRONI_NO_LEADER},
        /* The leader's process is gone. */
        {"Lnn", "xnn", 7, PATRONI_ALLOWS},
        {"Lnn", "xnn", 8, PATRONI_LEASE_ENDING},
        {"Lnn", "xnn", 9, PATRONI_LEASE_ENDED},
        {"Lnn", "xn-", 43, PATRONI_LEASE_ENDED},
        {"Lnn", "xnn", 44, PATRONI_ALLOWS},
        {"Lnn", "xpp", 20, PATRONI_ALLOWS},
        {"Lnn", "xxx", 20, PATRONI_ALLOWS},
        {"xnn", "xnn", 20, PATRONI_ALLOWS},
        {"xnn", "Lnn", 20, PATRONI_ALLOWS},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct patroni_node nodes[NODES] = {0};
        usec_t now = 1000 * USEC_PER_SEC;
        record_round(nodes, rows[i].before, now);
        for (int s = 0; s < rows[i].seconds; s++)
            record_round(nodes, rows[i].after, now += USEC_PER_SEC);
        const enum patroni_verdict verdict = patroni_judge(nodes, NODES, 0, &TIMING, now);
        if (verdict != rows[i].verdict)
            fail_msg("%s, then %s for %d s: %s", rows[i].before, rows[i].after, rows[i].seconds,
                     patroni_verdict_text(verdict));
    }
}

static void answers_to_get_leader(void **state)
{
    (void)state;
    static const struct {
        long status;
        const char *text;
        struct patroni_answer answer;
    } rows[] = {
        {200,
         "{\"patroni\": {}, \"database_system_identifier\": \"7\"}",
         {.state = PATRONI_LEADER}},
        {503,
         "{\"patroni\": {}, \"cluster_unlocked\": true}",
         {.state = PATRONI_NOT_LEADER, .unlocked = true}},
        {503, "{\"patroni\": {}, \"pause\": true}", {.state = PATRONI_NOT_LEADER, .paused = true}},
        {200,
         "{\"patroni\": {}, \"database_system_identifier\": \"8\"}",
         {.state = PATRONI_FOREIGN}},
        {500, "{\"patroni\": {}}", {.state = PATRONI_SILENT}},
        {200, "{\"patroni\": {}", {.state = PATRONI_SILENT}},
        {200, "[]", {.state = PATRONI_SILENT}},
        {503, "{}", {.state = PATRONI_SILENT}},
        {503, "", {.state = PATRONI_SILENT}},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const struct patroni_answer a =
            patroni_text_leader(rows[i].status, rows[i].text, strlen(rows[i].text), 7);
        if (a.state != rows[i].answer.state || a.unlocked != rows[i].answer.unlocked ||
            a.paused != rows[i].answer.paused)
            fail_msg("%ld %s", rows[i].status, rows[i].text);
    }
}

static void answers_to_get_config(void **state)
{
    (void)state;
    static const char given[] = "{\"ttl\": \"20\", \"loop_wait\": 2}",
                      bad[] = "{\"ttl\": -1, \"loop_wait\": 99999999999999}";
    struct patroni_timing timing = TIMING;
    assert_false(patroni_text_timing("[]", 2, &timing));
    assert_true(patroni_text_timing(bad, strlen(bad), &timing));
    assert_memory_equal(&timing, &TIMING, sizeof(timing));
    assert_true(patroni_text_timing(given, strlen(given), &timing));
    assert_int_equal(timing.ttl, 20 * USEC_PER_SEC);
    assert_int_equal(timing.loop_wait, 2 * USEC_PER_SEC);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(verdicts_on_the_first_node),
        cmocka_unit_test(answers_to_get_leader),
        cmocka_unit_test(answers_to_get_config),
    };
    return cmocka_run_group_tests_name("patroni", tests, NULL, NULL);
}
