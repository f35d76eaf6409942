/* Rules of pg_hba.conf and maps of pg_ident.conf, from text and from rows. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <arpa/inet.h>
#include <cmocka.h>

#include "replication/base/prng.h"
#include "replication/base/str.h"
#include "proxy/core/hba/hba_file.h"
#include "proxy/core/hba/hba_rows.h"

/* A result is the line that matched, or one of these. */
enum { NONE = 0, REFUSED = -1, ROLES = -2 };

static const char *const other_files[][2] = {
    {"/etc/names", "alice, \"all\" # and\n\n@sub/more\n"},
    {"/etc/sub/more", "@last"},
    {"/etc/sub/last", "+staff\n"},
    {"/etc/empty", "# nobody\n"},
    {"/etc/d/a.conf", "\n\nlocal all alice trust\n"},
    {"/etc/d/b.conf", "local all all reject\n"},
    {"/etc/broken", "\n  local all all trusted\n"},
};

static int read_table(void *arg, const char *path, struct hba_bytes *out, struct err *e)
{
    const char *text = strcmp(path, "/etc/hba") == 0 ? arg : NULL;
    for (size_t i = 0; i < ARRAY_LEN(other_files); i++)
        if (strcmp(path, other_files[i][0]) == 0)
            text = other_files[i][1];
    if (!text)
        return err_set(e, ERR_NOTFOUND, "there is no %s", path);
    *out = (struct hba_bytes){strdup(text), strlen(text)};
    return 0;
}

static int list_table(void *arg, const char *path, struct hba_bytes *out, struct err *e)
{
    static const char names[] = "a.conf\0b.conf";
    (void)arg, (void)path, (void)e;
    *out = (struct hba_bytes){malloc(sizeof(names)), sizeof(names)};
    memcpy(out->p, names, sizeof(names));
    return 0;
}

static int add_text(struct hba *h, enum hba_file_kind kind, const char *text, struct err *e)
{
    char *copy = strdup(text);
    const int rc =
        hba_add_file(h, kind, "/etc/hba", &(struct hba_reader){read_table, list_table, copy}, e);
    free(copy);
    return rc;
}

static struct hba *set_of(enum hba_file_kind kind, const char *text)
{
    struct hba *h = hba_new();
    struct err e = {0};
    if (add_text(h, kind, text, &e) != 0)
        fail_msg("%s: %s", text, e.text);
    return h;
}

static int number_of(struct hba_result r)
{
    assert_true((r.outcome == HBA_UNSUPPORTED) == (r.reason != NULL));
    if (r.outcome == HBA_MATCH || r.outcome == HBA_NO_MATCH)
        return r.line;
    return r.outcome == HBA_NEEDS_ROLES ? ROLES : REFUSED;
}

/* The text is "user database address flags". Flags: s for TLS, r for physical replication, ? for nothing looked up. Every user is a
 * member of staff, and the host has the address 192.0.2.1/24. */
static struct hba_result match_login(const struct hba *h, const char *text)
{
    static const struct hba_interface lan = {{HBA_IPV4, {192, 0, 2, 1}},
                                             {HBA_IPV4, {255, 255, 255}}};
    char user[64], database[64], address[64] = "unix", flags[8] = "";
    assert_true(sscanf(text, "%63s %63s %63s %7s", user, database, address, flags) >= 2);
    const char *const names[] = {user, "staff"};
    const struct hba_roles roles = {names, 2};
    struct hba_login login = {.user = user,
                              .database = database,
                              .tls = strchr(flags, 's'),
                              .physical_replication = strchr(flags, 'r'),
                              .roles = strchr(flags, '?') ? NULL : &roles,
                              .interfaces = strchr(flags, '?') ? NULL : &lan,
                              .n_interfaces = 1};
    assert_true(strcmp(address, "unix") == 0 || hba_address_parse(address, &login.address));
    return hba_match(h, &login);
}

static void test_matching(void **state)
{
    static const struct {
        const char *rules, *login;
        int want;
    } rows[] = {
        {"", "u d", NONE},
        {"local all all trust", "u d 127.0.0.1", NONE},
        {"host all all all trust\nlocal all all trust", "u d", 2},
        {"hostssl all all all md5\nhostnossl all all all md5", "u d ::1", 2},
        {"hostnossl all all all md5\nhostssl all all all md5", "u d 10.0.0.1 s", 2},
        {"hostgssenc all all all gss\nhostnogssenc all all all md5", "u d 10.0.0.1 s", 2},
        {"host all all 10.0.0.0/9 md5\nhost all all 10.200.3.4/9 md5", "u d 10.128.0.0", 2},
        {"host all all 10.0.0.7 255.0.0.255 md5", "u d 10.9.9.7", 1},
        {"host all all 10.0.0.7 255.0.0.255 md5", "u d 10.9.9.8", NONE},
        {"host all all 010.0.0.0/8 md5", "u d 8.0.0.1", 1},
        {"host all all ::/0 md5\nhost all all 0.0.0.0/0 md5", "u d ::ffff:10.0.0.1", 2},
        {"host all all ::ffff:10.0.0.0/104 md5", "u d 10.0.0.1", NONE},
        {"host all all 0.0.0.0/0 md5", "u d ::1", NONE},
        {"host all all fd00::2/127 md5\nhost all all fd00::%lo/127 md5", "u d fd00::1", 2},
        {"host all all samehost md5\nhost all all samenet md5", "u d 192.0.2.1", 1},
        {"host all all samehost md5\nhost all all samenet md5", "u d 192.0.2.9", 2},
        {"host all all samenet md5", "u d c000:201::", NONE},
        {"host all all samenet md5", "u d 10.0.0.1 ?", REFUSED},
        /* Names. */
        {"local a,b, d x,u trust", "u d", 1},
        {"local D all trust\nlocal all U trust", "u d", NONE},
        {"local \"all\" all trust\nlocal all \"all\" trust\nlocal a\"l\"l all trust", "u d", 3},
        {"local \"a,#\"\"b\" all trust", "u a,#\"b", 1},
        {"local sameuser all trust", "u u", 1},
        {"local sameuser all trust\nlocal samerole all trust", "u staff", 2},
        {"local samegroup all trust", "u d", NONE},
        {"local all \"+staff\" trust\nlocal all +other trust\nlocal all +staff trust", "u d", 3},
        {"local all +staff trust", "u d unix ?", ROLES},
        {"local all +staff,u trust", "u d unix ?", 1},
        {"local other +staff trust\nlocal all all trust", "u d unix ?", 2},
        {"local all all trust\nlocal /.,d,u all trust\nlocal replication u trust", "u d unix r", 3},
        {"local replication all trust\nlocal \"replication\" all trust", "u replication", 2},
        {"local /^db\\d$ all trust\nlocal \"/^db\\d{2,3}$\" /li trust", "alice db12", 2},
        /* Lines that cannot be honoured. */
        {"host all all all gss\nhost all all all trust", "u d ::1", REFUSED},
        {"host all bob all ident\nhost all all ::2/128 sspi\nhost all all all md5", "u d ::1", 3},
        {"host all all db.example md5\nhost all all all trust", "u d 10.0.0.1", REFUSED},
        {"host all all \"all\" md5", "u d 10.0.0.1", REFUSED},
        {"host all all localhost md5\nhost all all all trust", "u d 127.0.0.2", REFUSED},
        {"host all all localhost md5\nhost all all all trust", "u d 10.0.0.1", 2},
        {"local all /(a)\\1 reject\nlocal all all trust", "u d", REFUSED},
        {"local other /(a)\\1 reject\nlocal all all trust", "u d", 2},
        {"local all /^(a|aa)+$ reject\nlocal all all trust",
         "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaab d", REFUSED},
        /* Lines and files. */
        {"\r\n# c\r\nlocal a\\\r\nll \\\n all trust#c\r\n", "u d", 3},
        {"# c \\\nlocal all all trust\nlocal all all trust", "u d", 3},
        {"local all @names trust", "alice d unix ?", 1},
        {"local all @names trust", "u d unix ?", ROLES},
        {"local @/etc/names,@empty all trust", "u d", NONE},
        {"local all \"@names\" trust", "@names d", 1},
        {"include_if_exists none\ninclude d/a.conf", "alice d", 3},
        {"include_dir d", "alice d", 3},
        {"include_dir d", "bob d", 1},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct hba *h = set_of(HBA_FILE_RULES, rows[i].rules);
        const int got = number_of(match_login(h, rows[i].login));
        if (got != rows[i].want)
            fail_msg("%s\nfor %s: %d, not %d", rows[i].rules, rows[i].login, got, rows[i].want);
        hba_unref(h);
    }
}

static void test_rule_fields(void **state)
{
    struct hba *h =
        set_of(HBA_FILE_RULES,
               "hostssl \"a b\",c all 10.0.0.0/8 cert map=m,clientname=DN\n"
               "hostssl all all ::/0 ldap ldapbindpasswd=\"hid den\" clientcert=verify-ca\n"
               "local all all ident map=\n"
               "include d/b.conf\n");
    const struct hba_rule *r = hba_rule_at(h, 0);
    (void)state;
    assert_string_equal(r->text, "hostssl \"a b\",c all 10.0.0.0/8 cert map=m clientname=DN");
    assert_string_equal(r->map, "m");
    assert_true(r->clientcert == HBA_CLIENTCERT_VERIFY_FULL && r->clientname_dn && r->by_address);
    r = hba_rule_at(h, 1);
    assert_string_equal(r->text, "hostssl all all ::/0 ldap clientcert=verify-ca");
    assert_true(r->method == HBA_SERVER && r->clientcert == HBA_CLIENTCERT_VERIFY_CA);
    assert_false(r->by_address);
    r = hba_rule_at(h, 2);
    assert_true(r->method == HBA_PEER && !r->map && !r->unsupported);
    assert_string_equal(hba_rule_at(h, 3)->file, "/etc/d/b.conf");
    assert_null(hba_rule_at(h, 4));
    assert_false(hba_needs_roles(h) || hba_needs_interfaces(h));
    hba_unref(h);
}

static void test_errors(void **state)
{
    static const char *const rows[][2] = {
        {"hots all all all md5", "hba:1:1: invalid connection type"},
        {"host,local all all md5", "hba:1:1: the connection type cannot be a list"},
        {"\nlocal all", "hba:2:7: the line ends before the user"},
        {"host all all \\\n  10.0.0.0/33 md5", "hba:2:3: invalid CIDR mask"},
        {"host all all 10.0.0.0/ md5", "hba:1:14: invalid CIDR mask"},
        {"host all all db/8 md5", "hba:1:14: invalid IP address"},
        {"host all all 10.0.0.1 md5", "hba:1:23: invalid netmask"},
        {"host all all 10.0.0.1 ffff:: md5", "hba:1:23: invalid netmask"},
        {"host all all ldap ldapbindpasswd=hidden", "hba:1:19: invalid authentication method"},
        {"host all all all ldap ldapbindpasswd=a hidden", "hba:1:40: invalid option"},
        {"host all all all ldap hidden=a", "hba:1:23: method ldap has no such option"},
        {"host all all all md5 map=m", "method md5 has no such option"},
        {"host all all all peer", "only for local"},
        {"host all all all cert", "only for hostssl"},
        {"host all all all md5 clientcert=verify-ca", "only for hostssl"},
        {"hostssl all all all cert clientcert=verify-ca", "invalid clientcert"},
        {"hostssl all all all cert clientname=dn", "invalid clientname"},
        {"local all a,/a)(b trust", "hba:1:13: invalid regular expression"},
        {"local all /[a trust", "hba:1:11: invalid regular expression"},
        {"local all @empty trust", "hba:1:11: the file behind @ is empty"},
        {"local all @none trust", "hba:1:11: there is no /etc/none"},
        {"include none", "hba:1:9: there is no /etc/none"},
        {"include broken", "/etc/broken:2:17: invalid authentication method"},
        {"include hba", "hba:1:9: files are nested more than 10 deep"},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct hba *h = hba_new();
        struct err e = {0};
        if (add_text(h, HBA_FILE_RULES, rows[i][0], &e) == 0 || !strstr(e.text, rows[i][1]) ||
            strstr(e.text, "hidden"))
            fail_msg("%s: \"%s\"", rows[i][0], e.text);
        hba_unref(h);
    }
}

static int map_user(const struct hba *h, const char *system_user, const char *user)
{
    const char *const names[] = {user, "staff"};
    const struct hba_login login = {.user = user, .roles = &(struct hba_roles){names, 2}};
    return number_of(hba_map_user(h, "m", system_user, &login));
}

static void test_regular_expressions(void **state)
{
    static const struct {
        const char *pattern, *name;
        int want;
    } rows[] = {
        {"", "a", 1},
        {"^ab?c", "ac", 1},
        {"^ab{0}c", "ac", 1},
        {"^ab+c", "ac", NONE},
        {"^ab|c", "c", 1},
        {"x(abc)?\\.*y", "xy", 1},
        {"a\\dbc[de]f+g", "a1bcdffg", 1},
        {"^a$", "a\n", NONE},
        {"^a.b\\Z", "a\nb", 1},
        {"^a\\Z", "a\n", NONE},
        {"^.$", "\xc3\xa9", NONE},
        {"(?i)^Alice$", "aLICE", 1},
        {"^(?!root$)[[:alpha:]\\d_-]+$", "r00t", 1},
        {"^(?!root$)", "root", NONE},
        {"\\mb\\M", "a b", 1},
        {"\\yb", "ab", NONE},
        {"^[]a]\\.$", "].", 1},
        {"^a{,2}$", "a{,2}", 1},
        {"a\\b", "a", REFUSED},
        {"a++", "a", REFUSED},
        {"(*ACCEPT)", "a", REFUSED},
        {"(?x)a", "a", REFUSED},
        {"***=a", "a", REFUSED},
        {"[[.a.]]", "a", REFUSED},
    };
    char text[128];
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        snprintf(text, sizeof(text), "m \"/%s\" u", rows[i].pattern);
        struct hba *h = set_of(HBA_FILE_MAPS, text);
        if (map_user(h, rows[i].name, "u") != rows[i].want)
            fail_msg("%s for %s: not %d", rows[i].pattern, rows[i].name, rows[i].want);
        hba_unref(h);
    }
}

static void test_maps(void **state)
{
    static const struct {
        const char *maps, *system_user, *user;
        int want;
    } rows[] = {
        {"other s u\nm s v\nm t u\nm s u", "s", "u", 4},
        {"m all u", "s", "u", NONE},
        {"m s \"all\"\nm s all", "s", "u", 2},
        {"m s +other\nm s +staff", "s", "u", 2},
        {"m s /^v\nm s /^u", "s", "u", 2},
        {"m s \\1", "s", "u", NONE},
        {"m /^(.*)@a\\.example$ \\1", "u@a.example", "u", 1},
        {"m /^(.*)@a\\.example$ \\1", "u@a.example", "uu", NONE},
        {"m /^(.*)@a\\.example$ \\1", "all@a.example", "u", NONE},
        {"m /^(.*)@a\\.example$ \\1", "+staff@a.example", "u", NONE},
        {"m /^(.*)@(a|b)$ x_\\1_\\1", "u@b", "x_u_\\1", 1},
        {"m /^(.*)@(a|b)$ x_\\1", "u@c", "x_u", NONE},
        {"m /^(.*)@(a|b)$ x_\\1", "u@b", "x", NONE},
        {"m /(a|b) \\1", "xab", "a", 1},
        {"m /^(?=(.))(.*) \\1", "ab", "ab", 1},
        {"m /^a?(?:ab)?(.*) \\1", "ab", "b", REFUSED},
        {"m /^(a|ab) \\1", "ab", "a", REFUSED},
        {"m /^s$ \\1\nm s u", "s", "u", REFUSED},
        {"m /^(x)?s$ u\\1", "s", "u", REFUSED},
        {"m /(a)\\1 \\1\nm s u", "s", "u", REFUSED},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct hba *h = set_of(HBA_FILE_MAPS, rows[i].maps);
        if (map_user(h, rows[i].system_user, rows[i].user) != rows[i].want)
            fail_msg("%s for %s: not %d", rows[i].maps, rows[i].system_user, rows[i].want);
        hba_unref(h);
    }
    struct hba *h = set_of(HBA_FILE_MAPS, "m s +staff");
    const struct hba_login login = {.user = "u"};
    assert_int_equal(hba_map_user(h, "m", "s", &login).outcome, HBA_NEEDS_ROLES);
    assert_int_equal(hba_map_user(h, NULL, "s", &login).outcome, HBA_NO_MATCH);
    assert_int_equal(hba_map_user(h, NULL, "u", &login).outcome, HBA_MATCH);
    hba_unref(h);
}

static void test_rows(void **state)
{
    static const struct hba_server old = {.version = 150000}, mapless = {.version = 140000},
                                   plain = {.version = 160000},
                                   blind = {.version = 140000, .hides_clientname = true},
                                   before_dn = {.version = 130000, .hides_clientname = true},
                                   odd = {.version = 160000,
                                          .keyword_databases = "{replication}",
                                          .keyword_roles = "{all,+x}"};
    static const struct hba_server beside = {.version = 160000,
                                             .on_other_host = true,
                                             .address = {HBA_IPV4, {192, 0, 2, 9}}},
                                   far = {.version = 160000,
                                          .on_other_host = true,
                                          .address = {HBA_IPV4, {10, 0, 0, 9}}};
#define ALL(address, method, options) \
    ROW("hostssl", "{all}", "{all}", address, NULL, method, options)
#define ROW(type, database, user, ...)             \
    {                                              \
        NULL, 1, type, database, user, __VA_ARGS__ \
    }
#define LOCAL(database, user) ROW("local", database, user, NULL, NULL, "trust", NULL)
    static const struct {
        const struct hba_server *server;
        struct hba_row row;
        const char *login;
        int want;
    } rows[] = {
        {&plain, LOCAL("{a,\"b,\\\"\"}", "{@u}"), "@u b,\"", 1},
        {&plain, LOCAL("{all}", "{/^u}"), "u d", 1},
        {&old, LOCAL("{all}", "{/^u}"), "u d", NONE},
        {&old, LOCAL("{all}", "{/^u}"), "/^u d", 1},
        {&plain, LOCAL("{all}", "{/(}"), "u d", REFUSED},
        {&odd, LOCAL("{replication}", "{u}"), "u replication", REFUSED},
        {&odd, LOCAL("{replication}", "{u}"), "u d unix r", REFUSED},
        {&odd, LOCAL("{replication}", "{u}"), "u d", NONE},
        {&odd, LOCAL("{all}", "{all}"), "u d", REFUSED},
        {&odd, LOCAL("{all}", "{all}"), "all d", 1},
        {&odd, LOCAL("{all}", "{+staff}"), "u d", 1},
        {&mapless, ROW("local", "{all}", "{all}", NULL, NULL, "peer", "{map=m}"), "u d", REFUSED},
        {&mapless, ROW("local", "{all}", "{all}", NULL, NULL, "peer", NULL), "u d", 1},
        {&plain, LOCAL("{all", "{x}"), "u d ::1", REFUSED},
        {&plain, LOCAL("{}", "{x}"), "u d", REFUSED},
        {&plain, ROW(NULL, NULL, NULL, NULL, NULL, NULL, NULL), "u d ::1 r", REFUSED},
        {&plain, ROW("host", "{all}", "{all}", "10.0.0.0", "255.0.0.0", "ldap", "{new=1}"),
         "u d 10.1.1.1", 1},
        {&plain, ROW("host", "{all}", "{u}", "all", NULL, "cloud", NULL), "u d ::1", REFUSED},
        {&plain, ROW("host", "{all}", "{u}", "all", NULL, "cloud", NULL), "v d ::1", NONE},
        {&plain, ALL("all", "md5", "{quoted}"), "u d ::1 s", REFUSED},
        {&blind, ALL("all", "cert", "{clientcert=verify-full}"), "u d ::1 s", REFUSED},
        {&blind, ALL("all", "md5", "{clientcert=verify-ca}"), "u d ::1 s", 1},
        {&before_dn, ALL("all", "cert", "{clientcert=verify-full}"), "u d ::1 s", 1},
        {&beside, ALL("samenet", "md5", NULL), "u d 192.0.2.7 s", 1},
        {&far, ALL("samenet", "md5", NULL), "u d 192.0.2.7 s", NONE},
        {&far, ALL("samenet", "reject", NULL), "u d 192.0.2.7 s", 1},
        {&beside, ALL("samehost", "md5", NULL), "u d 192.0.2.1 s", NONE},
        {&far, ALL("samehost", "md5", NULL), "u d 10.0.0.9 s", 1},
        {&far, ALL("samehost", "reject", NULL), "u d 10.0.0.9 s", 1},
    };
    struct err e = {0};
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct hba *h = hba_new();
        assert_int_equal(hba_add_row(h, rows[i].server, &rows[i].row, &e), 0);
        if (number_of(match_login(h, rows[i].login)) != rows[i].want)
            fail_msg("row %zu: not %d", i, rows[i].want);
        hba_unref(h);
    }
    struct hba *h = hba_new();
    const struct hba_row cert = ROW("hostssl", "{all}", "{all}", "all", NULL, "cert",
                                    "{\"map=a b\",clientcert=verify-full}");
    assert_int_equal(hba_add_row(h, &plain, &cert, &e), 0);
    assert_string_equal(hba_rule_at(h, 0)->map, "a b");
    assert_int_equal(
        hba_add_ident_row(h, &old, &(struct hba_ident_row){NULL, 1, "m", "/^s", "all"}, &e), 0);
    assert_int_equal(hba_add_ident_row(h, &old, &(struct hba_ident_row){.line = 2}, &e), 0);
    assert_int_equal(map_user(h, "s", "all"), 1);
    assert_int_equal(map_user(h, "s", "u"), REFUSED);
    hba_unref(h);
}

static void test_trust_of_another_host(void **state)
{
    static const struct hba_server server = {.version = 150000, .on_other_host = true};
#define HOST(address, mask, method, options) \
    ROW("hostssl", "{all}", "{all}", address, mask, method, options)
    static const struct {
        struct hba_row row;
        enum hba_method want;
    } rows[] = {
        {LOCAL("{all}", "{all}"), HBA_MD5},
        {ROW("local", "{all}", "{all}", NULL, NULL, "peer", NULL), HBA_PEER},
        {HOST("127.0.0.1", "255.0.0.0", "trust", NULL), HBA_MD5},
        {HOST("::1", "ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff", "trust", NULL), HBA_MD5},
        {HOST("samehost", NULL, "trust", "{clientcert=verify-ca}"), HBA_MD5},
        {HOST("samenet", NULL, "trust", NULL), HBA_MD5},
        {HOST("samehost", NULL, "trust", "{clientcert=verify-full}"), HBA_TRUST},
        {HOST("samehost", NULL, "reject", NULL), HBA_REJECT},
        {HOST("10.0.0.0", "255.0.0.0", "trust", NULL), HBA_TRUST},
        {HOST("127.0.0.1", "0.0.0.0", "trust", NULL), HBA_TRUST},
        {HOST("all", NULL, "trust", NULL), HBA_TRUST},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct hba *h = hba_new();
        assert_int_equal(hba_add_row(h, &server, &rows[i].row, NULL), 0);
        assert_int_equal(hba_rule_at(h, 0)->method, rows[i].want);
        assert_int_equal(hba_rule_at(h, 0)->trust_withheld, rows[i].want == HBA_MD5);
        hba_unref(h);
    }
}

static void test_two_sets(void **state)
{
    /* The second set's rule is in line 2. */
    static const struct {
        const char *loaded, *on_disk;
        int want;
    } rows[] = {
        {"all all md5", "all all scram-sha-256", 2},
        {"all all scram-sha-256", "all all md5", 1},
        {"all all md5", "all all trust", 1},
        {"all all trust", "all all cert", 2},
        {"all all md5", "all all reject", 2},
        {"all all reject", "all all md5", 1},
        {"v all md5", "all all md5", NONE},
        {"all all md5", "v all md5", NONE},
        {"all all md5", "+staff all md5", 2},
        {"all all md5 clientcert=verify-ca", "all all md5", 1},
        {"all all md5", "all all cert", REFUSED},
        {"all all md5", "all all pam", REFUSED},
        {"all all cert map=a", "all all cert map=b", REFUSED},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        char loaded[128], on_disk[128];
        snprintf(loaded, sizeof(loaded), "hostssl all %s", rows[i].loaded);
        snprintf(on_disk, sizeof(on_disk), "\nhostssl all %s", rows[i].on_disk);
        struct hba *h = set_of(HBA_FILE_RULES, loaded);
        hba_restrict(h, set_of(HBA_FILE_RULES, on_disk));
        assert_int_equal(hba_needs_roles(h), strchr(on_disk, '+') != NULL);
        if (number_of(match_login(h, "u d ::1 s")) != rows[i].want)
            fail_msg("row %zu: not %d", i, rows[i].want);
        hba_unref(h);
    }
    struct hba *h = set_of(HBA_FILE_MAPS, "m a u\nm b u");
    const struct hba_login login = {.user = "u"};
    hba_restrict(h, set_of(HBA_FILE_MAPS, "m b u\nm c u"));
    assert_int_equal(hba_map_user(h, "m", "a", &login).outcome, HBA_NO_MATCH);
    assert_int_equal(hba_map_user(h, "m", "b", &login).outcome, HBA_MATCH);
    assert_int_equal(hba_map_user(h, "m", "c", &login).outcome, HBA_NO_MATCH);
    hba_unref(h);
}

static void test_any_database(void **state)
{
    static const struct {
        const char *rules;
        int want;
    } rows[] = {
        {"host shop u 10.0.0.0/8 md5", 1},
        {"host shop v 10.0.0.0/8 md5", NONE},
        {"host shop u 11.0.0.0/8 md5", NONE},
        {"host sameuser all all md5", 1},
        {"host replication all all md5", NONE},
        {"host shop +staff all md5", ROLES},
        {"host all u all reject\nhost shop all all md5", 1},
        {"host shop u all reject\nhost shop all all md5", NONE},
        {"host shop u all md5\nhost all all all reject", 1},
        {"host tanist u all reject\nhost all all all md5", 2},
        {"hostssl a u all cert\nhost b u all md5\nhost all u all pam", 2},
    };
    const struct hba_login login = {
        .user = "u", .database = "tanist", .address = {HBA_IPV4, {10, 0, 0, 1}}, .tls = true};
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct hba *h = set_of(HBA_FILE_RULES, rows[i].rules);
        if (number_of(hba_match_any_database(h, &login)) != rows[i].want)
            fail_msg("row %zu: not %d", i, rows[i].want);
        hba_unref(h);
    }
}

static void test_socket_addresses(void **state)
{
    struct sockaddr_in6 six = {.sin6_family = AF_INET6};
    (void)state;
    assert_int_equal(inet_pton(AF_INET6, "::ffff:10.1.2.3", &six.sin6_addr), 1);
    const struct hba_address a = hba_address_of((struct sockaddr *)&six);
    assert_int_equal(a.family, HBA_IPV4);
    assert_memory_equal(a.bytes, ((uint8_t[16]){10, 1, 2, 3}), 16);
    assert_int_equal(hba_address_of(NULL).family, HBA_UNIX);
}

/* ---- Random rules against a plain model, which has no index ---- */

enum { MODEL_RULES = 150, MODEL_NAMES = 100 };

struct model_rule {
    int type;     /* index in model_types */
    int database; /* negative: all */
    int users[2]; /* MODEL_NAMES and more: the regular expression ^u<n - MODEL_NAMES> */
    uint32_t network;
    int bits;
};

static const char *const model_types[] = {"host", "hostssl", "hostnossl"};

static bool model_has_user(int item, uint32_t user)
{
    const int first_digit = (int)(user < 10 ? user : user / 10);
    return item < MODEL_NAMES ? item == (int)user : item - MODEL_NAMES == first_digit;
}

static void add_model_rule(struct prng *r, struct model_rule *m, struct strbuf *file,
                           struct hba *rows, int line)
{
    char database[16] = "all", users[2][16], address[20], mask[20], array[2][40];
    *m = (struct model_rule){.type = (int)prng_below(r, 3)};
    m->database = (int)prng_below(r, 6) - 3;
    m->network = prng_below(r, 256) << 24;
    m->bits = (int)prng_below(r, 9);
    for (int i = 0; i < 2; i++) {
        m->users[i] = (int)prng_below(r, MODEL_NAMES + 10);
        snprintf(users[i], sizeof(users[i]), m->users[i] < MODEL_NAMES ? "u%d" : "/^u%d",
                 m->users[i] % MODEL_NAMES);
    }
    if (m->database >= 0)
        snprintf(database, sizeof(database), "d%d", m->database);
    snprintf(address, sizeof(address), "%u.0.0.0", m->network >> 24);
    snprintf(mask, sizeof(mask), "%d.0.0.0", (0xff00 >> m->bits) & 0xff);
    strbuf_addf(file, "%s %s \"%s\",%s %s/%d md5\n", model_types[m->type], database, users[0],
                users[1], address, m->bits);
    snprintf(array[0], sizeof(array[0]), "{%s}", database);
    snprintf(array[1], sizeof(array[1]), "{%s,%s}", users[0], users[1]);
    const struct hba_row row = {
        NULL, line, model_types[m->type], array[0], array[1], address, mask, "md5", NULL};
    assert_int_equal(hba_add_row(rows, &(struct hba_server){.version = 180000}, &row, NULL), 0);
}

static void test_random_rules(void **state)
{
    int n_matched = 0, n_logins = 0;
    (void)state;
    for (uint64_t seed = 1; seed <= 50; seed++) {
        char text[MODEL_RULES * 64], login[64];
        struct model_rule model[MODEL_RULES];
        struct strbuf b;
        struct prng r;
        struct hba *rows = hba_new();
        prng_init(&r, seed);
        strbuf_init(&b, text, sizeof(text));
        for (int i = 0; i < MODEL_RULES; i++)
            add_model_rule(&r, &model[i], &b, rows, i + 1);
        struct hba *file = set_of(HBA_FILE_RULES, text);
        for (int k = 0; k < 200; k++, n_logins++) {
            const uint32_t user = prng_below(&r, MODEL_NAMES), database = prng_below(&r, 3);
            const uint32_t octet = prng_below(&r, 256), tls = prng_below(&r, 2);
            int want = NONE;
            for (int i = MODEL_RULES; i > 0; i--) {
                const struct model_rule *m = &model[i - 1];
                if (m->type != (tls ? 2 : 1) && (m->database < 0 || m->database == (int)database) &&
                    (model_has_user(m->users[0], user) || model_has_user(m->users[1], user)) &&
                    (octet ^ m->network >> 24) >> (8 - m->bits) == 0)
                    want = i;
            }
            snprintf(login, sizeof(login), "u%u d%u %u.1.2.3 %s", user, database, octet,
                     tls ? "s" : "");
            if (number_of(match_login(file, login)) != want ||
                number_of(match_login(rows, login)) != want)
                fail_msg("seed %d, %s: not line %d", (int)seed, login, want);
            n_matched += want != NONE;
        }
        hba_unref(file);
        hba_unref(rows);
    }
    assert_in_range(n_matched, n_logins / 10, n_logins * 9 / 10);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_matching),
        cmocka_unit_test(test_rule_fields),
        cmocka_unit_test(test_errors),
        cmocka_unit_test(test_regular_expressions),
        cmocka_unit_test(test_maps),
        cmocka_unit_test(test_rows),
        cmocka_unit_test(test_trust_of_another_host),
        cmocka_unit_test(test_two_sets),
        cmocka_unit_test(test_any_database),
        cmocka_unit_test(test_socket_addresses),
        cmocka_unit_test(test_random_rules),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
