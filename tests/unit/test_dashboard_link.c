#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "proxy/conf/proxy_conf.h"
#include "proxy/http/dashboard_link.h"
#include "replication/base/attrs.h"
#include "replication/base/str.h"

#define TUNNEL "open a tunnel first: ssh -L "
#define REMOTE "For a browser on another host, " TUNNEL

static void only_https_leads_to_another_host(void **)
{
    static const struct {
        struct http_conf conf;
        const char *link, *advice;
    } rows[] = {
        {{.address = "127.0.0.1"},
         "http://127.0.0.1:8432/#token=t",
         REMOTE "127.0.0.1:8432:127.0.0.1:8432 HOST"},
        {{.address = "*", .host_names = "db.example"},
         "http://127.0.0.1:8432/#token=t",
         REMOTE "127.0.0.1:8432:127.0.0.1:8432 HOST"},
        {{.address = "::1"}, "http://[::1]:8432/#token=t", REMOTE "[::1]:8432:[::1]:8432 HOST"},
        {{.address = "192.0.2.5"},
         "http://127.0.0.1:8432/#token=t",
         "For this link, " TUNNEL "127.0.0.1:8432:192.0.2.5:8432 HOST"},
        {{.address = "2001:db8::5", .tls = true}, "https://[2001:db8::5]:8432/#token=t", ""},
        {{.address = "*", .tls = true, .host_names = "db.example, other.example"},
         "https://db.example:8432/#token=t",
         ""},
        {{.address = "0.0.0.0", .tls = true},
         "https://127.0.0.1:8432/#token=t",
         "On another host, put this host's address in the place of 127.0.0.1."},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        char link_text[256], advice_text[256];
        struct strbuf link, advice;
        struct http_conf conf = rows[i].conf;
        conf.port = 8432;
        strbuf_init(&link, link_text, sizeof link_text);
        strbuf_init(&advice, advice_text, sizeof advice_text);
        dashboard_link(&conf, "t", &link, &advice);
        assert_string_equal(link_text, rows[i].link);
        assert_string_equal(advice_text, rows[i].advice);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(only_https_leads_to_another_host)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
