/* What a node's answers to a login mean, and which node is asked. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <string.h>
#include <cmocka.h>

#include "proxy/core/login_order.h"
#include "proxy/core/password_result.h"
#include "proxy/wire/decode.h"

enum { END = 99 };

/* What the requests lead to, if the login ends with the last one. */
static enum password_result password_result_after(uint8_t methods, const uint32_t *requests)
{
    const struct login_subject s = {.methods = methods};
    enum login_order order = ORDER_STARTED;
    struct err e = {0};
    if (password_result_asked(&s, *requests, &e) == CRED_NONE)
        return password_result_of_error(&s, &e, order);
    for (; *requests != END; requests++) {
        order = login_order_next(order, 'R', (const uint8_t[]){0, 0, 0, (uint8_t)*requests}, 4);
        if (order == ORDER_VIOLATED)
            return password_result_of_error(&s, &(struct err){.code = ERR_PROTO}, order);
    }
    return order == ORDER_AUTHENTICATED ? PASSWORD_ACCEPTED : PASSWORD_NONE;
}

static void only_a_checked_password_counts(void **state)
{
    (void)state;
    static const struct {
        uint8_t methods;
        uint32_t requests[6];
        enum password_result want;
    } cases[] = {
        {PASSWORD_BY_ANY, {AUTH_CLEARTEXT, AUTH_OK, END}, PASSWORD_ACCEPTED},
        {PASSWORD_BY_ANY, {AUTH_MD5, AUTH_OK, END}, PASSWORD_ACCEPTED},
        {PASSWORD_BY_ANY,
         {AUTH_SASL, AUTH_SASL_CONTINUE, AUTH_SASL_FINAL, AUTH_OK, END},
         PASSWORD_ACCEPTED},
        {PASSWORD_BY_ANY, {AUTH_CLEARTEXT, END}, PASSWORD_NONE},
        {PASSWORD_BY_ANY, {AUTH_OK, END}, PASSWORD_UNCHECKED},
        {PASSWORD_BY_ANY, {AUTH_GSS, END}, PASSWORD_UNCHECKED},
        {PASSWORD_BY_ANY, {AUTH_SASL_FINAL, AUTH_OK, END}, PASSWORD_UNCHECKED},
        {PASSWORD_BY_ANY, {AUTH_SASL, AUTH_OK, END}, PASSWORD_UNCHECKED},
        {PASSWORD_BY_ANY, {AUTH_SASL, AUTH_SASL_CONTINUE, AUTH_OK, END}, PASSWORD_UNCHECKED},
        {PASSWORD_BY_ANY, {AUTH_SASL, AUTH_CLEARTEXT, AUTH_OK, END}, PASSWORD_UNCHECKED},
        {PASSWORD_BY_ANY, {AUTH_CLEARTEXT, AUTH_OK, AUTH_OK, END}, PASSWORD_UNCHECKED},
        {PASSWORD_BY_CLEARTEXT, {AUTH_SASL, END}, PASSWORD_UNCHECKED},
        {PASSWORD_BY_SCRAM, {AUTH_CLEARTEXT, END}, PASSWORD_UNCHECKED},
        {PASSWORD_BY_SCRAM, {AUTH_MD5, END}, PASSWORD_REFUSED},
    };
    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        assert_int_equal(password_result_after(cases[i].methods, cases[i].requests), cases[i].want);
}

static void errors_of_the_node(void **state)
{
    (void)state;
    static const struct {
        const char *sqlstate;
        enum login_order order;
        bool password_only;
        enum password_result want;
    } cases[] = {
        {"28P01", ORDER_SASL_CONTINUED, false, PASSWORD_REFUSED},
        {"28000", ORDER_PASSWORD_ASKED, false, PASSWORD_REFUSED},
        {"28000", ORDER_STARTED, false, PASSWORD_UNCHECKED},
        {"28000", ORDER_AUTHENTICATED, true, PASSWORD_REFUSED},
        {"53300", ORDER_STARTED, false, PASSWORD_UNAVAILABLE},
        {"53300", ORDER_AUTHENTICATED, false, PASSWORD_ACCEPTED},
        {"42501", ORDER_AUTHENTICATED, false, PASSWORD_DENIED},
        {"42501", ORDER_AUTHENTICATED, true, PASSWORD_ACCEPTED},
        {"3D000", ORDER_STARTED, true, PASSWORD_DENIED},
        {"57P03", ORDER_STARTED, false, PASSWORD_UNAVAILABLE},
        {"57P01", ORDER_AUTHENTICATED, true, PASSWORD_UNAVAILABLE},
    };
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const struct login_subject s = {.password_only = cases[i].password_only};
        struct err e = {.code = ERR_SERVER};
        memcpy(e.sqlstate, cases[i].sqlstate, sizeof(e.sqlstate));
        assert_int_equal(password_result_of_error(&s, &e, cases[i].order), cases[i].want);
    }
}

static void the_primary_is_asked_first(void **state)
{
    (void)state;
    static struct topology t = {.n_nodes = 3, .writer = 2};
    t.nodes[0].unreadable = READ_LAG_TIME;
    assert_int_equal(password_result_node(&t, 0), 2);
    assert_int_equal(password_result_node(&t, 4), 1);
    assert_int_equal(password_result_node(&t, 6), -1);
    t.nodes[2].unreadable = READ_DOWN;
    assert_int_equal(password_result_node(&t, 0), 1);
    t.writer = TOPO_NO_WRITER;
    assert_int_equal(password_result_node(&t, 0), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_checked_password_counts),
        cmocka_unit_test(errors_of_the_node),
        cmocka_unit_test(the_primary_is_asked_first),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
