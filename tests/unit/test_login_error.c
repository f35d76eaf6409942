/* Refused logins, as libpq words them with PQERRORS_VERBOSE, from servers of several languages. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "replication/base/attrs.h"
#include "replication/base/login_error.h"

#define AT          "connection to server at \"127.0.0.1\", port 5432 failed: "
#define LOCATION(f) "LOCATION:  " f ", postmaster.c:2344\n"

static const struct {
    const char *message, *sqlstate, *text;
} rows[] = {
    {AT "FATAL:  57P03: the database system is starting up\n" LOCATION("ProcessStartupPacket"),
     "57P03", AT "FATAL:  the database system is starting up\n"},
    {AT "ВАЖНО:  57P03: система баз данных запускается\n" LOCATION("ProcessStartupPacket"), "57P03",
     AT "ВАЖНО:  система баз данных запускается\n"},
    {AT "FATAL:  57P03: das Datenbanksystem startet\n", "57P03",
     AT "FATAL:  das Datenbanksystem startet\n"},
    /* With TLS and without: that it starts, or is full, tells more than that the role is refused. */
    {AT "FATAL:  28000: no entry\n" LOCATION("ClientAuthentication") AT "FATAL:  53300: too many\n",
     "53300", AT "FATAL:  no entry\n" AT "FATAL:  too many\n"},
    {AT "FATAL:  53300: too many\n" LOCATION("InitProcess") AT "FATAL:  28000: no entry\n", "53300",
     AT "FATAL:  too many\n" AT "FATAL:  no entry\n"},
    {AT "FATAL:  28P01: no\nHINT:  56789: more\n", "28P01", AT "FATAL:  no\nHINT:  56789: more\n"},
    /* What no server said. */
    {AT "Connection refused\n\tIs the server running?\n", "",
     AT "Connection refused\n\tIs the server running?\n"},
    {AT "FATAL:  the server has no state\n", "", AT "FATAL:  the server has no state\n"},
    {AT "FATAL:  57p03: lower case\n", "", AT "FATAL:  57p03: lower case\n"},
    {"FATAL:  57P03:", "", "FATAL:  57P03:"},
    {"", "", ""},
};

static void refusals(void **state)
{
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct err e = {.sqlstate = "XXXXX", .text = "before"};
        login_error_read(rows[i].message, &e);
        assert_string_equal(e.sqlstate, rows[i].sqlstate);
        assert_string_equal(e.text, rows[i].text);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(refusals)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
