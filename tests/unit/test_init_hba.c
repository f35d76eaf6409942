/* The rules that `tanist init` adds to pg_hba.conf, and what it says of them. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <string.h>

#include "proxy/setup/core/init_hba.h"

/* The server and its tanist are at 10.0.0.1. */
#define ROLE "1 host all,replication tanist 10.0.0.1/32 md5 \n"

static const struct row {
    const char *name, *rules, *clients, *added, *said;
} rows[] = {
    {"only local clients, and --clients", "5 host all all 127.0.0.1/32 md5", "10.0.0.0/24",
     "5 host all,replication tanist 10.0.0.1/32 md5 \n0 host all all 10.0.0.0/24 md5 \n",
     "every role, superusers too, log in to every database from 10.0.0.0/24, with its password and "
     "also without TLS"},
    {"only local clients", ROLE "5 host all all 127.0.0.1/32 trust", "",
     "0 host all all 10.0.0.1/32 md5 \n", "admits no client of another machine"},
    {"the operator has decided", ROLE "2 hostssl shop shop 10.0.0.0/24 md5", "10.0.0.0/16", "",
     "--clients adds none"},
    {"a rule for one of the clients", ROLE "2 hostssl shop report 10.0.0.6/32 md5", "10.0.0.0/24",
     "0 hostssl shop report 10.0.0.1/32 md5 \n",
     "the role report log in to the database shop from 10.0.0.1/32, with its password and only "
     "with TLS"},
    {"a final refusal",
     ROLE "2 host a,\"b,c\" +staff 10.9.0.0/16 md5\n3 host all all ::/0 reject\n4 host all all all "
          "reject",
     "", "4 host a,\"b,c\" +staff 10.0.0.1/32 md5 \n", "the role +staff"},
    {"a rule without effect", ROLE "2 host all old all reject\n3 host all old 10.9.0.0/16 md5", "",
     "", "admits no client"},
    {"a refusal for all stays",
     ROLE "2 host all postgres all reject\n3 host all all 10.9.0.0/16 md5", "",
     "0 host all all 10.0.0.1/32 md5 \n", "every role"},
    {"a hidden rule of tanist",
     "1 host all +admins samenet ldap\n2 host all,replication tanist 10.0.0.1/32 md5", "",
     ROLE "0 host all +admins 10.0.0.1/32 ldap \n", "+admins"},
    {"a directory",
     ROLE
     "2 host all all 127.0.0.1/32 md5\n3 host all +people 10.9.0.0/16 ldap ldapbindpasswd=secret",
     "",
     "0 host all +people 10.0.0.1/32 ldap ldapbindpasswd=secret\n0 host all all 10.0.0.1/32 md5 \n",
     "+people"},
    {"trust is not copied", ROLE "2 host all all 10.9.0.0/16 trust", "", "",
     "may be refused through tanist, which cannot"},
    {"a method is not replaced",
     ROLE "2 hostssl all all 10.9.0.0/16 md5\n3 hostssl all all 10.0.0.0/24 cert", "", "",
     "meets \"hostssl all all 10.0.0.0/24 cert\""},
    {"a refusal in an included file", ROLE "2 host a a 10.9.0.0/16 md5\n0 host all all all reject",
     "", "", "meets \"host all all all reject\""},
    {"replicas need no copy", ROLE "2 host replication all 10.9.0.0/16 md5", "", "",
     "admits no client"},
    {"a rule that listen_addresses may have hidden", ROLE "2 host all all 10.9.0.0/16 md5", "",
     "0 host all all 10.0.0.1/32 md5 \n",
     "listens only on 10.0.0.1, but clients of \"host all all 10.9.0.0/16 md5\""},
};

static void translate(char *text, char from, char to)
{
    while ((text = strchr(text, from)))
        *text = to;
}

static void test_rules(void **state)
{
    (void)state;
    static struct init_facts f = {.n_hosts = 1, .n_servers = 1};
    static char rules[1024], added[1024], said[4096];
    struct strbuf b;
    f.hosts[0] =
        (struct init_host){.address = "10.0.0.1",
                           .source = "10.0.0.1",
                           .machine.addresses = "10.0.0.1 192.0.2.1",
                           .server = {.running = true,
                                      .system_id = 1,
                                      .superuser = true,
                                      .ssl = true,
                                      .md5_passwords = true,
                                      .listen_addresses = "10.0.0.1"},
                           .texts = {[INIT_TEXT_RULES] = rules, [INIT_TEXT_NEW_RULES] = added}};
    for (const struct row *r = rows; r < rows + ARRAY_LEN(rows); r++) {
        str_copy(rules, sizeof rules, r->rules);
        translate(rules, ' ', '\t');
        str_copy(f.clients, sizeof f.clients, r->clients);
        strbuf_init(&b, added, sizeof added);
        init_hba_missing(&f, &f.hosts[0], &b);
        strbuf_init(&b, said, sizeof said);
        init_hba_explain(&f, &b);
        translate(added, '\t', ' ');
        const bool has_obstacle = strstr(r->said, "meets") || strstr(r->said, "refused");
        if (strcmp(added, r->added) != 0 || !strstr(said, r->said) || strstr(said, "secret") ||
            (strstr(said, "refused") && !has_obstacle))
            fail_msg("%s:\n%s%s", r->name, added, said);
    }
}

static void test_rules_that_would_wake(void **state)
{
    (void)state;
    static const struct {
        const char *listens, *address, *rule, *clients;
        bool refused;
    } cases[] = {
        {"localhost", "127.0.0.1", "host all all 0.0.0.0/0 trust", "", false},
        {"localhost", "127.0.0.1", "host all all 0.0.0.0/0 trust", "10.0.0.0/24", true},
        {"localhost", "10.0.0.1", "host all all 0.0.0.0/0 md5", "", true},
        {"", "10.0.0.1", "host all all samenet md5", "", true},
        {"127.0.0.1, ::1", "10.0.0.1", "host replication all 10.9.0.0/16 md5", "", true},
        {"localhost", "10.0.0.1", "host all all 10.0.0.0/25 md5", "10.0.0.0/24", false},
        {"localhost", "10.0.0.1", "host all all 10.0.0.1/32 md5", "", false},
        {"localhost", "10.0.0.1", "host all all 127.0.0.0/8 trust", "", false},
        {"localhost", "10.0.0.1", "hostssl all all all md5", "", false},
        {"localhost", "10.0.0.1", "host all all all reject\n2 host all all all trust", "", false},
        {"localhost,10.0.0.1", "10.0.0.1", "host all all 0.0.0.0/0 md5", "", true},
        {"localhost,10.0.0.1", "10.0.0.1", "host all all 10.0.0.0/24 md5", "", false},
        {"*", "10.0.0.1", "host all all 0.0.0.0/0 trust", "", false},
    };
    static struct init_facts f = {.n_hosts = 1, .n_servers = 1};
    static char rules[256], said[1024];
    struct init_host *h = f.hosts;
    struct strbuf b;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        *h = (struct init_host){.machine.addresses = "10.0.0.1 192.0.2.1",
                                .server = {.running = true, .system_id = 1, .superuser = true},
                                .texts[INIT_TEXT_RULES] = rules};
        str_copy(h->address, sizeof h->address, cases[i].address);
        str_copy(h->source, sizeof h->source, cases[i].address);
        str_copy(h->server.listen_addresses, INIT_PATH_MAX, cases[i].listens);
        str_copy(f.clients, sizeof f.clients, cases[i].clients);
        strbuf_init(&b, rules, sizeof rules);
        strbuf_addf(&b, "1 %s", cases[i].rule);
        translate(rules, ' ', '\t');
        strbuf_init(&b, said, sizeof said);
        init_hba_refusal(&f, h, &b);
        if ((b.n > 0) != cases[i].refused)
            fail_msg("'%s' with %s: %s", cases[i].listens, cases[i].rule, said);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_rules),
                                       cmocka_unit_test(test_rules_that_would_wake)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
