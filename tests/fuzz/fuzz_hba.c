/* Any text as a pg_hba.conf, and as the columns of pg_hba_file_rules; then logins against the rules. Form feeds separate the parts of
 * the input: the file, the file that it includes, a user and a database. */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "proxy/core/hba/hba_file.h"
#include "proxy/core/hba/hba_rows.h"

enum { PART_FILE, PART_INCLUDED, PART_USER, PART_DATABASE, PART_NR, COLUMNS = 7, READS_MAX = 40 };

struct input {
    const char *parts[PART_NR];
    int n_reads;
};

static int read_part(void *arg, const char *path, struct hba_bytes *out, struct err *e)
{
    struct input *in = arg;
    if (strstr(path, "missing") || in->n_reads++ > READS_MAX)
        return err_set(e, ERR_NOTFOUND, "no such file");
    out->p = strdup(in->parts[strcmp(path, "main") == 0 ? PART_FILE : PART_INCLUDED]);
    BUG_ON(!out->p);
    out->n = strlen(out->p);
    return 0;
}

static int list_one(void *arg, const char *path, struct hba_bytes *out, struct err *e)
{
    (void)arg, (void)path, (void)e;
    *out = (struct hba_bytes){strdup("a.conf"), sizeof("a.conf")};
    return 0;
}

static void check_result(const struct hba_result *r, const struct hba_login *login)
{
    BUG_ON((r->outcome == HBA_NO_MATCH) != (r->rule == NULL));
    BUG_ON((r->outcome == HBA_UNSUPPORTED) != (r->reason != NULL));
    BUG_UNLESS_IMPLIES(r->outcome == HBA_NEEDS_ROLES, !login->roles);
    if (r->outcome != HBA_MATCH)
        return;
    BUG_ON(r->rule->unsupported || r->rule->method == HBA_OTHER);
    BUG_UNLESS_IMPLIES(r->rule->method == HBA_PEER, login->address.family == HBA_UNIX);
    BUG_UNLESS_IMPLIES(r->rule->clientcert != HBA_CLIENTCERT_OFF, login->tls);
}

static void try_logins(const struct hba *h, const struct input *in)
{
    static const struct hba_address addresses[] = {{HBA_UNIX, {0}},
                                                   {HBA_IPV4, {127, 0, 0, 1}},
                                                   {HBA_IPV4, {10, 1, 2, 3}},
                                                   {HBA_IPV6, {[15] = 1}}};
    static const struct hba_interface lan = {{HBA_IPV4, {10, 1, 2, 1}}, {HBA_IPV4, {255, 255}}};
    const char *const names[] = {in->parts[PART_USER], "staff"};
    const struct hba_roles roles = {names, 2};
    for (unsigned i = 0; i < 4 * ARRAY_LEN(addresses); i++) {
        struct hba_login login = {.user = in->parts[PART_USER],
                                  .database = in->parts[PART_DATABASE],
                                  .address = addresses[i / 4],
                                  .tls = i & 1,
                                  .physical_replication = i & 2,
                                  .interfaces = i & 1 ? &lan : NULL,
                                  .n_interfaces = i & 1};
        const struct hba_result without = hba_match(h, &login);
        check_result(&without, &login);
        login.roles = &roles;
        const struct hba_result with = hba_match(h, &login);
        check_result(&with, &login);
        if (without.outcome == HBA_NEEDS_ROLES)
            BUG_ON(!hba_needs_roles(h));
        else
            BUG_ON(with.outcome != without.outcome || with.rule != without.rule);
    }
}

/* Each line of the text is a row, with tabs between its columns. A row never fails. */
static void try_rows(char *text, const struct input *in)
{
    struct hba *h = hba_new();
    struct err e = {0};
    const char *included = in->parts[PART_INCLUDED];
    const struct hba_server server = {.version = strlen(text) % 2 ? 150000 : 180000,
                                      .keyword_databases = "{replication}",
                                      .keyword_roles = included[0] == '{' ? included : NULL,
                                      .on_other_host = strlen(text) / 2 % 2};
    int n = 0;
    for (char *line; (line = strsep(&text, "\n")); n++) {
        const char *c[COLUMNS];
        for (int i = 0; i < COLUMNS; i++) {
            const char *column = strsep(&line, "\t");
            c[i] = column && *column ? column : NULL;
        }
        const struct hba_row row = {NULL, n + 1, c[0], c[1], c[2], c[3], c[4], c[5], c[6]};
        BUG_ON(hba_add_row(h, &server, &row, &e) != 0);
    }
    BUG_ON(!hba_rule_at(h, n - 1) || hba_rule_at(h, n));
    try_logins(h, in);
    hba_unref(h);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *text = size < 65536 ? strndup(size ? (const char *)data : "", size) : NULL, *rest = text;
    struct input in = {0};
    struct err e = {0};
    if (!text)
        return 0;
    for (int i = 0; i < PART_NR; i++)
        in.parts[i] = rest ? strsep(&rest, "\f") : "alice";
    struct hba *h = hba_new();
    if (hba_add_file(h, HBA_FILE_RULES, "main", &(struct hba_reader){read_part, list_one, &in},
                     &e) == 0)
        try_logins(h, &in);
    else
        BUG_ON(!e.text[0]);
    hba_unref(h);
    try_rows(text, &in);
    free(text);
    return 0;
}
