/* What a node's answers to a login mean, which node is asked, and how long an acceptance is believed. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <string.h>
#include <cmocka.h>

#include "proxy/core/login_order.h"
#include "proxy/core/verdict.h"
#include "proxy/wire/decode.h"

enum { END = 99 };

static const struct verdict_subject app = {
    .methods = VERDICT_BY_ANY, .user = "app", .database = "app"};

/* What the requests lead to, if the login ends with the last one. */
static enum verdict verdict_after(uint8_t methods, const uint32_t *requests)
{
    const struct verdict_subject s = {.methods = methods};
    enum login_order order = ORDER_STARTED;
    struct err e = {0};
    if (verdict_asked(&s, *requests, &e) == CRED_NONE)
        return verdict_of_error(&s, &e, order);
    for (; *requests != END; requests++) {
        order = login_order_next(order, 'R', (const uint8_t[]){0, 0, 0, (uint8_t)*requests}, 4);
        if (order == ORDER_VIOLATED)
            return verdict_of_error(&s, &(struct err){.code = ERR_PROTO}, order);
    }
    return order == ORDER_AUTHENTICATED ? VERDICT_ACCEPTED : VERDICT_NONE;
}

static void only_a_checked_password_counts(void **state)
{
    (void)state;
    static const struct {
        uint8_t methods;
        uint32_t requests[6];
        enum verdict want;
    } cases[] = {
        {VERDICT_BY_ANY, {AUTH_CLEARTEXT, AUTH_OK, END}, VERDICT_ACCEPTED},
        {VERDICT_BY_ANY, {AUTH_MD5, AUTH_OK, END}, VERDICT_ACCEPTED},
        {VERDICT_BY_ANY,
         {AUTH_SASL, AUTH_SASL_CONTINUE, AUTH_SASL_FINAL, AUTH_OK, END},
         VERDICT_ACCEPTED},
        {VERDICT_BY_ANY, {AUTH_CLEARTEXT, END}, VERDICT_NONE},
        {VERDICT_BY_ANY, {AUTH_OK, END}, VERDICT_NOT_JUDGED},
        {VERDICT_BY_ANY, {AUTH_GSS, END}, VERDICT_NOT_JUDGED},
        {VERDICT_BY_ANY, {AUTH_SASL_FINAL, AUTH_OK, END}, VERDICT_NOT_JUDGED},
        {VERDICT_BY_ANY, {AUTH_SASL, AUTH_OK, END}, VERDICT_NOT_JUDGED},
        {VERDICT_BY_ANY, {AUTH_SASL, AUTH_SASL_CONTINUE, AUTH_OK, END}, VERDICT_NOT_JUDGED},
        {VERDICT_BY_ANY, {AUTH_SASL, AUTH_CLEARTEXT, AUTH_OK, END}, VERDICT_NOT_JUDGED},
        {VERDICT_BY_ANY, {AUTH_CLEARTEXT, AUTH_OK, AUTH_OK, END}, VERDICT_NOT_JUDGED},
        {VERDICT_BY_PASSWORD, {AUTH_SASL, END}, VERDICT_NOT_JUDGED},
        {VERDICT_BY_SCRAM, {AUTH_CLEARTEXT, END}, VERDICT_NOT_JUDGED},
        {VERDICT_BY_SCRAM, {AUTH_MD5, END}, VERDICT_REFUSED},
    };
    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        assert_int_equal(verdict_after(cases[i].methods, cases[i].requests), cases[i].want);
}

static void errors_of_the_node(void **state)
{
    (void)state;
    static const struct {
        const char *sqlstate;
        enum login_order order;
        bool password_only;
        enum verdict want;
    } cases[] = {
        {"28P01", ORDER_SASL_CONTINUED, false, VERDICT_REFUSED},
        {"28000", ORDER_PASSWORD_ASKED, false, VERDICT_REFUSED},
        {"28000", ORDER_STARTED, false, VERDICT_NOT_JUDGED},
        {"28000", ORDER_AUTHENTICATED, true, VERDICT_REFUSED},
        {"53300", ORDER_STARTED, false, VERDICT_UNAVAILABLE},
        {"53300", ORDER_AUTHENTICATED, false, VERDICT_ACCEPTED},
        {"42501", ORDER_AUTHENTICATED, false, VERDICT_DENIED},
        {"42501", ORDER_AUTHENTICATED, true, VERDICT_ACCEPTED},
        {"3D000", ORDER_STARTED, true, VERDICT_DENIED},
        {"57P03", ORDER_STARTED, false, VERDICT_UNAVAILABLE},
        {"57P01", ORDER_AUTHENTICATED, true, VERDICT_UNAVAILABLE},
    };
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const struct verdict_subject s = {.password_only = cases[i].password_only};
        struct err e = {.code = ERR_SERVER};
        memcpy(e.sqlstate, cases[i].sqlstate, sizeof(e.sqlstate));
        assert_int_equal(verdict_of_error(&s, &e, cases[i].order), cases[i].want);
    }
}

static void the_primary_is_asked_first(void **state)
{
    (void)state;
    static struct topology t = {.n_nodes = 3, .writer = 2};
    t.nodes[0].unreadable = READ_LAG_TIME;
    assert_int_equal(verdict_choose_node(&t, 0), 2);
    assert_int_equal(verdict_choose_node(&t, 4), 1);
    assert_int_equal(verdict_choose_node(&t, 6), -1);
    t.nodes[2].unreadable = READ_DOWN;
    assert_int_equal(verdict_choose_node(&t, 0), 1);
    t.writer = TOPO_NO_WRITER;
    assert_int_equal(verdict_choose_node(&t, 0), 1);
}

static struct crypto_key hash_of(const struct verdict_subject *s, const char *password)
{
    static const struct crypto_key key = {{1}};
    struct crypto_key hash;
    assert_int_equal(verdict_hash(&key, s, slice_of(password), &hash), 0);
    return hash;
}

static struct verdict_cache cache;
static const struct verdict_terms terms = {
    .now = 110, .ttl = 30, .changed_at = 50, .watched_until = 120, .defaults = 7};

static void put(const struct verdict_subject *s, const char *password)
{
    const struct crypto_key hash = hash_of(s, password);
    verdict_cache_put(&cache, s, &hash, &(struct creds){.kind = CRED_PASSWORD, .accepted_at = 100},
                      7);
}

static bool believed(const struct verdict_subject *s, const char *password, struct verdict_terms t)
{
    const struct crypto_key hash = hash_of(s, password);
    return verdict_cache_get(&cache, &hash, &t) != NULL;
}

static void an_acceptance_is_for_one_subject(void **state)
{
    (void)state;
    struct verdict_subject others[] = {app, app, app, app, app, app};
    others[0].cluster = 1;
    others[1].methods = VERDICT_BY_PASSWORD;
    others[2].physical = true;
    others[3].password_only = true;
    others[4].user[0] = 'b';
    others[5].database[0] = 'b';
    put(&app, "one");
    put(&app, "two");
    assert_true(believed(&app, "one", terms));
    assert_true(believed(&app, "two", terms));
    assert_false(believed(&app, "three", terms));
    for (size_t i = 0; i < ARRAY_LEN(others); i++)
        assert_false(believed(&others[i], "one", terms));
    put(&others[4], "one");
    verdict_cache_forget(&cache, 0, "app");
    assert_false(believed(&app, "two", terms));
    assert_true(believed(&others[4], "one", terms));
}

static void an_acceptance_ends(void **state)
{
    (void)state;
    static const struct verdict_cache empty;
    struct verdict_terms later[] = {terms, terms, terms, terms, terms};
    later[0].ttl = 10;
    later[1].ttl = 0;
    later[2].changed_at = 100;
    later[3].watched_until = 110;
    later[4].defaults = 8;
    put(&app, "one");
    for (size_t i = 0; i < ARRAY_LEN(later); i++)
        assert_false(believed(&app, "one", later[i]));
    verdict_cache_expire(&cache, 129, 30);
    assert_true(believed(&app, "one", terms));
    verdict_cache_expire(&cache, 130, 30);
    assert_memory_equal(&cache, &empty, sizeof(cache));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_checked_password_counts),
        cmocka_unit_test(errors_of_the_node),
        cmocka_unit_test(the_primary_is_asked_first),
        cmocka_unit_test(an_acceptance_is_for_one_subject),
        cmocka_unit_test(an_acceptance_ends),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
