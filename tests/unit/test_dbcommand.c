#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "proxy/core/sql/classify.h"
#include "proxy/core/sql/dbcommand.h"
#include "replication/base/attrs.h"

enum { GOES = 1, FORCE = 2 };

static const struct {
    const char *sql, *database; /* NULL: none */
    int how;
} cases[] = {
    {"DROP DATABASE a", "a", GOES},
    {"drop database A;", "a", GOES},
    {" ; /* x */ DROP DATABASE IF EXISTS \"A b\"", "A b", GOES},
    {"DROP DATABASE if", "if", GOES},
    {"DROP DATABASE IF EXISTS if", "if", GOES},
    {"DROP DATABASE \"a\"\"b\" (FORCE)", "a\"b", GOES | FORCE},
    {"DROP DATABASE a WITH (FORCE)", "a", GOES | FORCE},
    {"DROP DATABASE force", "force", GOES},
    {"DROP DATABASE U&\"a\"", NULL, 0},
    {"DROP DATABASE", NULL, 0},
    {"DROP TABLE database", NULL, 0},
    {"SELECT 1; DROP DATABASE a", NULL, 0}, /* PostgreSQL refuses it */
    {"ALTER DATABASE a RENAME TO b", "a", GOES},
    {"ALTER DATABASE a SET TABLESPACE b", "a", 0},
    {"ALTER DATABASE a SET work_mem = 1", NULL, 0},
    {"ALTER DATABASE a OWNER TO b", NULL, 0},
    {"CREATE DATABASE a", "template1", 0},
    {"CREATE DATABASE a OWNER b", "template1", 0},
    {"CREATE DATABASE template", "template1", 0},
    {"CREATE DATABASE a TEMPLATE b", "b", 0},
    {"CREATE DATABASE a WITH OWNER = x TEMPLATE = \"B\" ENCODING 'UTF8'", "B", 0},
    {"CREATE DATABASE a WITH TEMPLATE 'b''c'", "b'c", 0},
    {"CREATE DATABASE a TEMPLATE DEFAULT", "template1", 0},
    {"CREATE TABLE a (b int)", NULL, 0},
    {"", NULL, 0},
};

static void test_parse(void **state)
{
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct dbcommand d;
        const bool is = dbcommand_parse(slice_of(cases[i].sql), false, &d);
        const int how = (d.goes ? GOES : 0) | (d.force ? FORCE : 0);
        if (is != (cases[i].database != NULL) ||
            (is && (strcmp(d.database, cases[i].database) != 0 || how != cases[i].how)))
            fail_msg("[%s]: %d [%s] %d", cases[i].sql, is, d.database, how);
    }
}

/* The classifier says which texts are worth the look. */
static void test_classified(void **state)
{
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct classification k;
        classify_sql(slice_of(cases[i].sql), NULL, NULL, &k);
        if (cases[i].database && !(k.defines & DEFINES_DATABASE))
            fail_msg("[%s]", cases[i].sql);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_parse),
                                       cmocka_unit_test(test_classified)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
