/* The login cache with the real rules of reuse, but with fake sources and a fake clock. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "proxy/context/proxy.h"
#include "proxy/metadata/lookup_sources.h"
#include "proxy/metadata/password.h"
#include "tests/fuzz/wrap.h"

enum { VALUES_MAX = 4 };

static const struct login_subject app = {
    .methods = PASSWORD_BY_ANY, .user = "app", .database = "app"};
static const struct login_terms usual = {.now = 110,
                                         .ttl = 30,
                                         .changed_at = 50,
                                         .watched_until = 120,
                                         .defaults = 7,
                                         .primary_up = true};

static struct config conf;
static struct proxy proxy = {.conf = &conf};
static struct login_cache cache;
static struct login_source sources[LOOKUP_NR];
static struct login_terms terms;
static struct calls {
    struct login_entry *reading;
    int reads, values, errors, wiped_entries, wiped_values;
} calls;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
WRAP(crypto_wipe);
void __wrap_crypto_wipe(void *p, size_t n)
{
    calls.wiped_entries += n == sizeof(struct login_entry);
    calls.wiped_values += n == sizeof(struct login_value);
    __real_crypto_wipe(p, n);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

static struct login_terms fake_terms(const struct proxy *p, int cluster)
{
    (void)p;
    (void)cluster;
    return terms;
}

static void fake_read(struct login_entry *e, const struct login_request *first)
{
    (void)first;
    calls.reading = e;
    calls.reads++;
}

static void count_answer(void *owner, struct login_request *r)
{
    (void)owner;
    calls.values += r->value != NULL;
    calls.errors += r->value == NULL;
    login_request_free(r);
}

static void run_messages(void)
{
    for (struct loop_msg *m, *next; (m = loop_take_msgs(&proxy.loop)) != NULL;)
        for (; m; m = next) {
            next = m->next;
            m->run(m, &proxy.loop);
        }
}

static void tick_at(usec_t now)
{
    terms.now = now;
    assert_true(uv_is_active((uv_handle_t *)&cache.timer));
    cache.timer.timer_cb(&cache.timer);
    run_messages();
}

static void send_request(struct login_request r, const char *password)
{
    r.password = r.key.kind == LOOKUP_PASSWORD ? password_new(slice_of(password)) : NULL;
    r.since = terms.now;
    r.from = &proxy.loop;
    r.done = count_answer;
    assert_true(login_cache_ask(&cache, &r));
    run_messages();
}

static struct login_request about(enum login_kind kind, const struct login_subject *s)
{
    return (struct login_request){.key = {.kind = (uint8_t)kind, .subject = *s}};
}

static void end_read(bool exists, bool reusable)
{
    struct err e = {0};
    struct login_value *v = login_value_new(0, &e);
    v->exists = exists;
    v->reusable = reusable;
    v->oid = 10;
    login_cache_finish(calls.reading, v, &e, false);
    run_messages();
}

static void fail_read(bool lasting)
{
    login_cache_finish(calls.reading, NULL, &(struct err){.code = ERR_TIMEOUT}, lasting);
    run_messages();
}

static void put(enum login_kind kind, const struct login_subject *s, const char *password)
{
    terms = usual;
    terms.now = 100;
    send_request(about(kind, s), password);
    end_read(true, true);
    terms = usual;
}

static bool needs_no_read(struct login_request r, const char *password)
{
    const struct calls before = calls;
    send_request(r, password);
    if (calls.reads == before.reads)
        return calls.values > before.values;
    fail_read(false);
    return false;
}

static bool believed(const struct login_subject *s, const char *password, struct login_terms t)
{
    terms = t;
    return needs_no_read(about(LOOKUP_PASSWORD, s), password);
}

static int set_up(void **state)
{
    struct err e;
    (void)state;
    for (int i = 0; i < LOOKUP_NR; i++)
        sources[i] = (struct login_source){login_sources[i].reuse, VALUES_MAX, NULL, fake_read};
    calls = (struct calls){0};
    terms = usual;
    assert_int_equal(loop_init(&proxy.loop, "manager", -1, &e), 0);
    proxy.loop.data = &proxy;
    proxy.stopping = false;
    return !login_cache_start(&cache, &proxy, sources, fake_terms);
}

static int tear_down(void **state)
{
    (void)state;
    proxy.stopping = true;
    login_cache_close(&cache);
    loop_fini(&proxy.loop);
    login_cache_fini(&cache);
    return 0;
}

static void an_acceptance_is_for_one_subject(void **state)
{
    (void)state;
    struct login_subject others[] = {app, app, app, app, app, app};
    others[0].cluster = 1;
    others[1].methods = PASSWORD_BY_CLEARTEXT;
    others[2].physical = true;
    others[3].password_only = true;
    others[4].user[0] = 'b';
    others[5].database[0] = 'b';
    put(LOOKUP_PASSWORD, &app, "one");
    put(LOOKUP_PASSWORD, &app, "two");
    assert_true(believed(&app, "one", usual));
    assert_true(believed(&app, "two", usual));
    assert_false(believed(&app, "three", usual));
    for (size_t i = 0; i < ARRAY_LEN(others); i++)
        assert_false(believed(&others[i], "one", usual));
    struct login_request r = about(LOOKUP_PASSWORD, &app);
    for (r.role = 10; r.role <= 11; r.role++)
        assert_int_equal(needs_no_read(r, "one"), r.role == 10);
    put(LOOKUP_PASSWORD, &others[4], "one");
    login_cache_revoke(&cache, 0, "app");
    assert_false(believed(&app, "two", usual));
    assert_true(believed(&others[4], "one", usual));
}

static void an_acceptance_ends(void **state)
{
    (void)state;
    struct login_terms later[] = {usual, usual, usual, usual, usual};
    later[0].ttl = 10;
    later[1].ttl = 0;
    later[2].changed_at = 100;
    later[3].watched_until = 110;
    later[4].defaults = 8;
    put(LOOKUP_PASSWORD, &app, "one");
    for (size_t i = 0; i < ARRAY_LEN(later); i++)
        assert_false(believed(&app, "one", later[i]));
    assert_int_equal(calls.errors, ARRAY_LEN(later));
    tick_at(129);
    assert_true(believed(&app, "one", usual));
    tick_at(130);
    assert_null(cache.entries);
    assert_int_equal(calls.wiped_entries, 1);
    assert_int_equal(calls.wiped_values, 1);
}

static void a_check_is_shared_until_a_role_changes(void **state)
{
    (void)state;
    for (int i = 0; i < 3; i++, terms.now++) {
        terms.defaults += i == 2;
        send_request(about(LOOKUP_PASSWORD, &app), "wrong");
    }
    end_read(false, false);
    assert_int_equal(calls.values, 2);
    end_read(false, false);
    assert_int_equal(calls.values, 3);
    assert_null(cache.entries);
}

static void each_request_has_its_own_deadline(void **state)
{
    (void)state;
    struct login_request r = about(LOOKUP_PASSWORD, &app);
    for (r.deadline = 200; r.deadline <= 300; r.deadline += 100)
        send_request(r, "one");
    terms.now = 200;
    fail_read(true);
    end_read(true, true);
    assert_int_equal(calls.errors, 1);
    assert_int_equal(calls.values, 1);
}

static void later_logins_share_the_next_query(void **state)
{
    (void)state;
    for (int i = 0; i < 3; i++, terms.now++)
        send_request(about(LOOKUP_VERIFIER, &app), NULL);
    end_read(true, true);
    assert_int_equal(calls.values, 1);
    end_read(true, true);
    assert_int_equal(calls.values, 3);
    assert_int_equal(calls.reads, 2);
}

static void a_verifier_replaces_a_silent_primary(void **state)
{
    (void)state;
    struct login_request r = about(LOOKUP_VERIFIER, &app);
    put(LOOKUP_VERIFIER, &app, NULL);
    assert_false(needs_no_read(r, NULL));
    terms.primary_up = false;
    assert_true(needs_no_read(r, NULL));
    r.stranger = true;
    terms.ttl = 30 * USEC_PER_SEC;
    send_request(r, NULL);
    tick_at(USEC_PER_SEC);
    assert_int_equal(calls.values, 3);
    tick_at(3 * USEC_PER_SEC);
    assert_int_equal(calls.values, 4);
    fail_read(true);
    assert_null(cache.entries);
}

static void made_up_names_displace_no_role(void **state)
{
    (void)state;
    struct login_subject other = app;
    put(LOOKUP_ROLE, &app, NULL);
    for (other.user[0] = 'b'; other.user[0] <= 'z'; other.user[0]++) {
        send_request(about(LOOKUP_ROLE, &other), NULL);
        end_read(false, true);
    }
    assert_int_equal(HASH_COUNT(cache.entries), VALUES_MAX);
    terms.primary_up = false;
    assert_true(needs_no_read(about(LOOKUP_ROLE, &app), NULL));
    terms.changed_at = 105;
    assert_false(needs_no_read(about(LOOKUP_ROLE, &app), NULL));
    assert_int_equal(calls.errors, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(an_acceptance_is_for_one_subject, set_up, tear_down),
        cmocka_unit_test_setup_teardown(an_acceptance_ends, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_check_is_shared_until_a_role_changes, set_up, tear_down),
        cmocka_unit_test_setup_teardown(each_request_has_its_own_deadline, set_up, tear_down),
        cmocka_unit_test_setup_teardown(later_logins_share_the_next_query, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_verifier_replaces_a_silent_primary, set_up, tear_down),
        cmocka_unit_test_setup_teardown(made_up_names_displace_no_role, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
