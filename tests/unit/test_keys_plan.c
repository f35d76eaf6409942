/* The plan of `tanist keys renew`. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <string.h>

#include "proxy/setup/core/keys_plan.h"

enum {
    HERE = KEYS_ROLE_HERE | KEYS_ROLE_TANIST,
    TANIST = KEYS_ROLE_TANIST,
    SERVER = KEYS_ROLE_SERVER,
    SHARED = KEYS_ETCD | KEYS_NODES | KEYS_SSH | KEYS_PASSWORD
};

static struct keys_facts two_servers_and_a_witness(void)
{
    return (struct keys_facts){.n_places = 3,
                               .places = {{"pg1", HERE | SERVER, SHARED | KEYS_CERTIFICATE},
                                          {"pg2", SERVER, 0},
                                          {"witness", TANIST, KEYS_TOKENS}}};
}

/* Returns the places of the action, or 0 if the plan lacks it. */
static unsigned places_of(const struct keys_facts *f, const char *action)
{
    const struct keys_plan p = keys_plan_make(f);
    for (const struct keys_task *t = p.tasks; t < p.tasks + p.n; t++)
        if (t->action && strcmp(t->action, action) == 0)
            return t->places;
    return 0;
}

static const char *report(const struct keys_facts *f)
{
    static char text[4096];
    struct strbuf b;
    const struct keys_plan p = keys_plan_make(f);
    strbuf_init(&b, text, sizeof text);
    keys_plan_report(f, &p, &b);
    return text;
}

static void each_key_reaches_only_its_places(void **state)
{
    (void)state;
    static const struct {
        const char *action;
        unsigned places;
    } rows[] = {{"begin", 7},         {"make_etcd", 1},      {"accept_ssh", 3},
                {"use_ssh", 5},       {"accept_nodes", 7},   {"use_nodes_key", 5},
                {"use_nodes", 3},     {"use_etcd", 5},       {"use_tokens", 4},
                {"copy_password", 3}, {"store_password", 5}, {"use_certificate", 0}};
    const struct keys_facts f = two_servers_and_a_witness();
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        if (places_of(&f, rows[i].action) != rows[i].places)
            fail_msg("%s has the places %u", rows[i].action, places_of(&f, rows[i].action));
}

static void steps_keep_their_order(void **state)
{
    (void)state;
    const struct keys_facts f = two_servers_and_a_witness();
    const struct keys_plan p = keys_plan_make(&f);
    for (int i = 1; i < p.n; i++)
        assert_true(p.tasks[i - 1].step <= p.tasks[i].step);
    assert_int_equal(keys_plan_count(&p, KEYS_STEP_NR), 5);
}

static void the_certificate_for_clients_needs_all(void **state)
{
    (void)state;
    struct keys_facts f = two_servers_and_a_witness();
    assert_non_null(strstr(report(&f), "--all renews it too"));
    f.all = true;
    assert_int_equal(places_of(&f, "use_certificate"), 1);
    assert_null(strstr(report(&f), "stays"));
}

static void only_keys_of_init_are_renewed(void **state)
{
    (void)state;
    struct keys_facts f = {.n_places = 2,
                           .places = {{"here", HERE, KEYS_PASSWORD}, {"other", TANIST, KEYS_SSH}}};
    assert_string_equal(report(&f), "Plan:\n"
                                    " 1. give the role tanist a new random password\n"
                                    "      here, other: store it beside the old one\n"
                                    "      here: send its verifier to the primary\n"
                                    " 2. remove the old keys\n"
                                    "      here, other: the password\n");
    f.places[0].has = 0;
    assert_int_equal(keys_plan_make(&f).n, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(each_key_reaches_only_its_places),
                                       cmocka_unit_test(steps_keep_their_order),
                                       cmocka_unit_test(the_certificate_for_clients_needs_all),
                                       cmocka_unit_test(only_keys_of_init_are_renewed)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
