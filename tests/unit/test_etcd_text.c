/* Requests to etcd's JSON gateway letter by letter, because it ignores what it does not know; and answers as it gives them. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "replication/etcd/etcd_text.h"

/* base64 of /tanist/c/state, /tanist/c/member/a, /tanist/c/ and /tanist/c0 */
#define STATE  "L3RhbmlzdC9jL3N0YXRl"
#define MEMBER "L3RhbmlzdC9jL21lbWJlci9h"
#define ALL    "{\"key\":\"L3RhbmlzdC9jLw==\",\"range_end\":\"L3RhbmlzdC9jMA==\"}"

static void assert_text(char *got, const char *wanted)
{
    assert_string_equal(got, wanted);
    free(got);
}

static void requests(void **state)
{
    (void)state;
    const struct kv_txn look = {0};
    assert_text(etcd_text_txn("/tanist", "c", &look),
                "{\"compare\":[],\"success\":[{\"request_range\":" ALL "}],"
                "\"failure\":[{\"request_range\":" ALL "}]}");
    const struct kv_txn change = {
        .n_compares = 2,
        .n_changes = 2,
        .compares = {{"state", 9007199254740993}, {"member/a", 0}},
        .changes = {{"member/a", "ab"}, {"state", NULL}},
    };
    assert_text(etcd_text_txn("/tanist", "c", &change),
                "{\"compare\":[{\"target\":\"MOD\",\"result\":\"EQUAL\",\"key\":\"" STATE "\","
                "\"mod_revision\":\"9007199254740993\"},"
                "{\"target\":\"MOD\",\"result\":\"EQUAL\",\"key\":\"" MEMBER "\","
                "\"mod_revision\":\"0\"}],"
                "\"success\":[{\"request_put\":{\"key\":\"" MEMBER "\",\"value\":\"YWI=\"}},"
                "{\"request_delete_range\":{\"key\":\"" STATE "\"}},{\"request_range\":" ALL "}],"
                "\"failure\":[{\"request_range\":" ALL "}]}");
    assert_text(etcd_text_watch("/tanist", "c"), "{\"create_request\":" ALL "}");
    assert_text(etcd_text_login("a\"b", "c"), "{\"name\":\"a\\\"b\",\"password\":\"c\"}");
}

#define HEADER                                                                 \
    "\"header\":{\"cluster_id\":\"18446744073709551615\",\"member_id\":\"1\"," \
    "\"revision\":\"12\",\"raft_term\":\"3\"}"

static struct kv_answer a;
static struct etcd_failure f;
static uint64_t term;
static char *memory;

static bool answer(const char *text)
{
    f = (struct etcd_failure){0};
    return etcd_text_answer(text, strlen(text), "/tanist", "c", &a, &term, &memory, &f);
}

static void answers(void **state)
{
    (void)state;
    assert_true(answer("{" HEADER ",\"succeeded\":true,\"responses\":[{\"response_put\":{}},"
                       "{\"response_range\":{\"kvs\":[{\"key\":\"" MEMBER "\",\"value\":\"YWI=\","
                       "\"mod_revision\":\"12\"},{\"key\":\"" STATE
                       "\",\"mod_revision\":\"7\"}],\"count\":\"2\"}}]}"));
    assert_int_equal(a.outcome, KV_DONE);
    assert_true(a.etcd_id == UINT64_MAX && a.revision == 12 && term == 3);
    assert_int_equal(a.n_rows, 2);
    assert_string_equal(a.rows[0].key, "member/a");
    assert_string_equal(a.rows[0].value, "ab");
    assert_int_equal(a.rows[0].revision, 12);
    assert_string_equal(a.rows[1].key, "state");
    assert_string_equal(a.rows[1].value, ""); /* left out */
    free(memory);

    /* A comparison said no, and there is nothing yet: all that is left out. */
    assert_true(answer("{" HEADER ",\"responses\":[{\"response_range\":{}}]}"));
    assert_int_equal(a.outcome, KV_REFUSED);
    assert_int_equal(a.n_rows, 0);
    free(memory);
}

/* Whatever is not a clean answer says nothing about what was done. */
static void no_answers(void **state)
{
    (void)state;
    static const struct {
        const char *text, *why;
        int code;
    } t[] = {
        {"", "not etcd's", 0},
        {"<html>", "not etcd's", 0},
        {"[]", "not etcd's", 0},
        {"{}", "header", 0},
        {"{" HEADER ",\"succeeded\":true}", "range", 0},
        {"{\"header\":{\"revision\":\"1\"},\"responses\":[{\"response_range\":{}}]}", "header", 0},
        {"{" HEADER ",\"responses\":[{\"response_range\":{\"kvs\":[{\"key\":\"L3g=\","
         "\"mod_revision\":\"7\"}]}}]}",
         "cannot be read", 0},
        {"{" HEADER ",\"responses\":[{\"response_range\":{\"kvs\":[{\"key\":\"" STATE
         "\",\"value\":\"_-\",\"mod_revision\":\"7\"}]}}]}",
         "cannot be read", 0},
        {"{\"error\":\"x\",\"message\":\"no leader\",\"code\":14}", "no leader", 14},
        {"{\"error\":\"no leader\",\"code\":14}", "no leader", 14},
        {"{\"message\":\"no leader\",\"code\":14}", "no leader", 14},
        {"{\"error\":{\"grpc_code\":14,\"http_code\":503,\"message\":\"no leader\"}}", "no leader",
         14},
        {"{\"error\":{\"code\":14,\"message\":\"no leader\"}}", "no leader", 14},
    };
    for (size_t i = 0; i < sizeof(t) / sizeof(t[0]); i++) {
        if (answer(t[i].text) || !strstr(f.why, t[i].why) || f.code != t[i].code)
            fail_msg("row %zu: %d %s", i, f.code, f.why);
        assert_int_equal(a.outcome, KV_UNKNOWN);
        assert_int_equal(a.n_rows, 0);
        assert_null(memory);
    }
}

static void too_many_registers(void **state)
{
    (void)state;
    static char text[65536];
    size_t n = (size_t)sprintf(text, "{" HEADER ",\"responses\":[{\"response_range\":{\"kvs\":[");
    for (int i = 0; i <= KV_ROWS_MAX; i++)
        n += (size_t)sprintf(text + n, "%s{\"key\":\"" STATE "\",\"mod_revision\":\"7\"}",
                             i ? "," : "");
    sprintf(text + n, "]}}]}");
    assert_false(answer(text));
    assert_non_null(strstr(f.why, "limit"));
}

static bool watched(const char *text)
{
    return etcd_text_watched(text, strlen(text), &f);
}

static void a_watch_shows_written_keys(void **state)
{
    (void)state;
#define KV "\"kv\":{\"key\":\"L3RhbmlzdC9jL2s=\",\"value\":\"dg==\",\"mod_revision\":\"7\"}"
    static const char put[] = "{\"result\":{\"events\":[{" KV "}]}}",
                      both[] = "{\"result\":{\"events\":[{" KV "},{\"type\":\"DELETE\"," KV "}]}}",
                      created[] = "{\"result\":{\"created\":true}}";
    struct kv_answer written;
    char *texts = etcd_text_written(put, strlen(put), "/tanist", "c", &written);
    assert_non_null(texts);
    assert_string_equal(kv_find(&written, "k")->value, "v");
    free(texts);
    assert_null(etcd_text_written(both, strlen(both), "/tanist", "c", &written));
    assert_null(etcd_text_written(created, strlen(created), "/tanist", "c", &written));
    assert_text(etcd_text_txn("/tanist", "c", &(struct kv_txn){.only = "k"}),
                "{\"success\":[{\"request_range\":{\"key\":\"L3RhbmlzdC9jL2s=\"}}]}");
}

static void watches_and_logins(void **state)
{
    (void)state;
    assert_true(watched("{\"result\":{" HEADER ",\"created\":true}}"));
    assert_true(watched("{\"result\":{" HEADER ",\"events\":[{\"type\":\"DELETE\"}]}}"));
    /* The connection stays open after these. */
    assert_false(watched("{\"result\":{\"canceled\":true,\"compact_revision\":\"6\"}}"));
    assert_false(watched("{\"result\":{\"created\":true,\"canceled\":true,"
                         "\"cancel_reason\":\"permission denied\"}}"));
    assert_non_null(strstr(f.why, "permission denied"));
    assert_false(watched("{\"error\":{\"grpc_code\":14,\"message\":\"no leader\"}}"));

    static const char ok[] = "{" HEADER ",\"token\":\"abc.7\"}", off[] = "{\"code\":9}";
    char *token = etcd_text_token(ok, strlen(ok), &f);
    assert_text(token, "abc.7");
    assert_null(etcd_text_token(off, strlen(off), &f));
    assert_int_equal(f.code, ETCD_CODE_STATE);

    answer("{\"message\":\"etcdserver: invalid auth token\",\"code\":16}");
    assert_true(etcd_text_wants_login(&f));
    answer("{\"message\":\"etcdserver: user name is empty\",\"code\":3}");
    assert_true(etcd_text_wants_login(&f));
    answer("{\"message\":\"etcdserver: authentication failed\",\"code\":3}");
    assert_false(etcd_text_wants_login(&f));
}

/* The bytes behind the answer are not part of it. */
static void quotes_only_the_answer(void **state)
{
    (void)state;
    assert_null(etcd_text_token("no JSONsecret", strlen("no JSON"), &f));
    assert_string_equal(f.why, "the answer is not etcd's JSON: no JSON");
    assert_null(etcd_text_token("a\033[2J", 5, &f));
    assert_string_equal(f.why, "the answer is not etcd's JSON: a");
}

static void metrics(void **state)
{
    static const char text[] = "# HELP quota Bytes.\nquota_old 5\nquota 2.147483648e+09\noff -1\n"
                               "odd NaN\nsize 20480";
    (void)state;
    assert_int_equal(etcd_text_metric(text, strlen(text), "quota"), 2147483648);
    assert_int_equal(etcd_text_metric(text, strlen(text), "size"), 20480);
    assert_int_equal(etcd_text_metric(text, strlen(text) - 2, "size"), 204);
    assert_int_equal(etcd_text_metric(text, strlen(text), "off"), 0);
    assert_int_equal(etcd_text_metric(text, strlen(text), "odd"), 0);
    assert_int_equal(etcd_text_metric(text, strlen(text), "missing"), 0);
    assert_int_equal(etcd_text_metric(NULL, 0, "size"), 0);
}

static bool is_healthy(const char *text)
{
    return etcd_text_healthy(text, strlen(text));
}

static void members_and_health(void **state)
{
    static const char list[] = "{\"header\":{\"member_id\":\"18446744073709551615\"},\"members\":["
                               "{\"ID\":\"1\"},{\"ID\":\"2\",\"name\":\"b\"},"
                               "{\"ID\":\"18446744073709551615\",\"isLearner\":true}]}";
    static const char refusal[] = "{\"error\":\"invalid auth token\",\"code\":16}";
    struct etcd_member m = {0};
    (void)state;
    assert_int_equal(etcd_text_members(list, strlen(list), &m), 2);
    assert_int_equal(etcd_text_members(refusal, strlen(refusal), &m), 0);
    assert_true(m.id == UINT64_MAX && m.learner);
    assert_true(is_healthy("{\"health\":\"true\",\"reason\":\"\"}"));
    assert_false(is_healthy("{\"health\":\"false\",\"reason\":\"RAFT NO LEADER\"}"));
    assert_false(is_healthy("404 page not found"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_watch_shows_written_keys),
        cmocka_unit_test(requests),
        cmocka_unit_test(answers),
        cmocka_unit_test(no_answers),
        cmocka_unit_test(too_many_registers),
        cmocka_unit_test(watches_and_logins),
        cmocka_unit_test(quotes_only_the_answer),
        cmocka_unit_test(metrics),
        cmocka_unit_test(members_and_health),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
