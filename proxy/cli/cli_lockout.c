#include "cli_lockout.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "replication/base/map.h"
#include "replication/base/str.h"
#include "replication/base/table.h"
#include "proxy/client/login/hba_choice.h"
#include "proxy/conf/auth_file.h"
#include "proxy/core/raw_name.h"
#include "proxy/metadata/lookup_sources.h"
#include "proxy/wire/md5auth.h"
#include "cli_conn.h"
#include "cli_text.h"

/* Only so many logins are judged to be refused before the search ends. */
enum { REFUSALS_MAX = 20, ADDRESS_ROOM = 64 };

/* A row of SHOW CLIENTS. The request borrows its names from there. */
struct connected {
    struct hba_request request;
    const struct listen_conf *listener;
    char address[ADDRESS_ROOM];
};

/* Returns false for a row that says nothing about later logins, or whose login no rules of this cluster decide. */
static bool read_client(const struct cli_lockout *k, const struct table *clients, int row,
                        struct connected *out)
{
    const struct config *c = k->conf;
    const char *address = table_text(clients, row, "addr");
    const bool physical =
        strcmp(table_text(clients, row, "replication"), relay_kind_name(RELAY_PHYSICAL)) == 0;
    *out = (struct connected){.request = {.user = table_text(clients, row, "user"),
                                          .database = table_text(clients, row, "database"),
                                          .tls = *table_text(clients, row, "tls") != '\0',
                                          .replication = physical ? RELAY_PHYSICAL : RELAY_NONE},
                              .listener = &c->listens[0]};
    address += *address == '[';
    snprintf(out->address, sizeof(out->address), "%.*s", (int)strcspn(address, "]"), address);
    for (int i = c->n_listens - 1; i >= 0; i--)
        if (c->listens[i].port == table_number(clients, row, table_find(clients, "local_port")))
            out->listener = &c->listens[i];
    /* The control socket needs no line, and its clients look like any other of the console. */
    const bool known = strcmp(out->address, "unix") == 0
                           ? !hba_choice_is_console(out->request.database)
                           : hba_address_parse(out->address, &out->request.address);
    return known && strcmp(table_text(clients, row, "state"), "login") != 0 &&
           hba_choice_use(c, &out->request) != HBA_USE_NONE &&
           hba_choice_cluster(c, &out->request) == k->cluster;
}

/* ---- The new rules ------------------------------------------------------------------------------------------------ */

/* The names follow their pointers in one allocation. */
struct memberships {
    struct hba_roles roles;
    const char *names[];
};

/* Returns owned, or NULL. */
static struct memberships *read_memberships(const struct cli_lockout *k, const char *user)
{
    char hex[RAW_NAME_HEX_ROOM];
    struct table *t = NULL;
    struct err e = {0};
    raw_name_encode(user, hex);
    if (cli_conn_query_with(k->primary, lookup_memberships_sql(), hex, k->timeout_s, &t, &e) != 0)
        return NULL;
    const size_t n = (size_t)table_n_rows(t);
    struct memberships *m = malloc(sizeof(*m) + n * (sizeof(char *) + RAW_NAME_MAX + 1));
    if (m) {
        char *name = (char *)(m->names + n);
        m->roles = (struct hba_roles){.names = m->names};
        for (int row = 0; row < (int)n; row++, name += RAW_NAME_MAX + 1)
            if (raw_name_decode(table_get(t, row, LOOKUP_COL_MEMBER_OF), name))
                m->names[m->roles.n++] = name;
    }
    table_free(t);
    return m;
}

/* The outcome stays HBA_NEEDS_ROLES if they cannot be read. */
static struct hba_choice choose(const struct cli_lockout *k, const struct hba_request *request,
                                struct hba_lookups lookups)
{
    struct memberships *read[2] = {};
    struct hba_choice choice = hba_choose(k->rules, k->conf, request, &lookups);
    while (choice.result.outcome == HBA_NEEDS_ROLES && !read[choice.forced] &&
           (read[choice.forced] = read_memberships(k, choice.user)) != NULL) {
        *(choice.forced ? &lookups.forced_roles : &lookups.roles) = &read[choice.forced]->roles;
        choice = hba_choose(k->rules, k->conf, request, &lookups);
    }
    free(read[0]);
    free(read[1]);
    return choice;
}

/* A password that may not be read is checked by a node, which applies the line's method itself. */
static bool has_md5_password(const struct cli_lockout *k, const char *user)
{
    static const char sql[] = "SELECT 1 FROM pg_catalog.pg_authid WHERE rolpassword LIKE 'md5%'"
                              " AND " RAW_NAME_SQL("rolname") " = $1";
    const char *secret = auth_file_secret(k->conf->secrets, user);
    char hex[RAW_NAME_HEX_ROOM];
    struct table *t = NULL;
    struct err e = {0};
    if (secret)
        return md5auth_is_hash(secret);
    raw_name_encode(user, hex);
    const bool yes =
        cli_conn_query_with(k->primary, sql, hex, k->timeout_s, &t, &e) == 0 && table_n_rows(t) > 0;
    table_free(t);
    return yes;
}

/* Returns what an admitting line asks for that a daemon without rules has not seen of the client, or NULL. */
static const char *new_demand(const struct cli_lockout *k, const struct connected *client,
                              const struct hba_choice *choice)
{
    const struct hba_rule *rule = choice->result.rule;
    if (rule->clientcert != HBA_CLIENTCERT_OFF && client->listener->tls < TLS_VERIFY_CA)
        return "the line needs a client certificate, which tanist has not asked for so far";
    if (auth_method_trusts((enum auth_method)k->conf->auth.method) &&
        !auth_method_trusts(choice->method))
        return "the line needs a password, which tanist has not asked for so far";
    if (rule->method == HBA_SCRAM && has_md5_password(k, client->request.user))
        return "the line needs SCRAM, but the password is stored as md5";
    return NULL;
}

/* ---- The daemon's rules ------------------------------------------------------------------------------------------- */

enum present_verdict { PRESENT_NO_RULES, PRESENT_ADMITS, PRESENT_REFUSES };

static enum present_verdict ask_daemon(const struct cli_lockout *k, const struct connected *client)
{
    const char *const options[][2] = {{"(USER ", client->request.user},
                                      {", DATABASE ", client->request.database},
                                      {", ADDRESS ", client->address},
                                      {", LISTENER ", client->listener->name}};
    char sql[1024];
    struct strbuf b;
    struct table *t = NULL;
    struct err e = {0};
    strbuf_init(&b, sql, sizeof(sql));
    strbuf_adds(&b, "EXPLAIN LOGIN ");
    for (size_t i = 0; i < ARRAY_LEN(options); i++) {
        strbuf_adds(&b, options[i][0]);
        strbuf_add_sql_ident(&b, options[i][1]);
    }
    strbuf_addf(&b, "%s%s)", client->request.tls ? ", TLS" : "",
                client->request.replication ? ", REPLICATION" : "");
    if (cli_conn_query(k->daemon, sql, k->timeout_s, &t, &e) != 0)
        return PRESENT_NO_RULES;
    const int file = table_find_row(t, "file"), verdict = table_find_row(t, "verdict");
    const bool has_rules =
        file >= 0 && verdict >= 0 &&
        slice_starts(slice_of(table_text(t, file, "explanation")), "searched for");
    const bool refuses = has_rules && strcmp(table_text(t, verdict, "value"), "refuse") == 0;
    table_free(t);
    return !has_rules ? PRESENT_NO_RULES : refuses ? PRESENT_REFUSES : PRESENT_ADMITS;
}

/* ---- The report --------------------------------------------------------------------------------------------------- */

static void print_refusal(const struct connected *client, const struct hba_result *r,
                          const char *why)
{
    char line[32] = "";
    if (r->file)
        snprintf(line, sizeof(line), " (line %d)", r->line);
    cli_text_printf(stderr,
                    "error: by pg_hba.conf, user \"%s\" is connected from %s to database \"%s\" %s "
                    "TLS, but could not log in again: %s%s\n",
                    client->request.user, client->address,
                    client->request.replication ? "replication" : client->request.database,
                    client->request.tls ? "with" : "without", why, line);
}

/* Returns true if it has printed a refusal. */
static bool judge(const struct cli_lockout *k, const struct connected *client,
                  struct hba_lookups lookups)
{
    const struct hba_choice choice = choose(k, &client->request, lookups);
    const char *refusal = choice.result.outcome == HBA_NEEDS_ROLES
                              ? "its memberships cannot be read"
                              : hba_choice_refusal(&choice, client->listener);
    const char *why = refusal ? refusal : new_demand(k, client, &choice);
    if (!why || ask_daemon(k, client) >= (refusal ? PRESENT_REFUSES : PRESENT_ADMITS))
        return false;
    print_refusal(client, &choice.result, why);
    return true;
}

/* Returns true for the first of the clients that bring the same. */
static bool is_first(struct map **seen, const struct connected *client)
{
    const struct hba_request *r = &client->request;
    char key[4 * ADDRESS_ROOM];
    snprintf(key, sizeof(key), "%d %d %d %s %zu %s%s", (int)client->listener->port, r->tls,
             r->replication, client->address, strlen(r->user), r->user, r->database);
    if (map_get(*seen, key, strlen(key)) != MAP_ABSENT)
        return false;
    (void)!map_put(seen, key, strlen(key), 0);
    return true;
}

static int judge_all(const struct cli_lockout *k, const struct table *clients)
{
    struct err e = {0};
    struct login_value *host = lookup_interfaces(&e);
    const struct hba_lookups lookups = {.interfaces = host ? host->interfaces : NULL,
                                        .n_interfaces = host ? host->n_interfaces : 0};
    struct map *seen = NULL;
    int errors = 0;
    for (int row = 0; row < table_n_rows(clients) && errors < REFUSALS_MAX; row++) {
        struct connected client;
        if (!read_client(k, clients, row, &client) || !is_first(&seen, &client))
            continue;
        if (!k->rules) {
            print_refusal(&client, &(struct hba_result){0}, "the primary's rules are not known");
            errors++;
        } else {
            errors += judge(k, &client, lookups);
        }
    }
    map_free(&seen);
    login_value_unref(host);
    return errors;
}

int cli_lockout_check(const struct cli_lockout *k)
{
    struct table *clients = NULL;
    struct err e = {0};
    if (cli_conn_query(k->daemon, "SHOW CLIENTS", k->timeout_s, &clients, &e) != 0) {
        fprintf(stderr, "error: the daemon's clients cannot be compared with pg_hba.conf: %s\n",
                e.text);
        return 1;
    }
    const int errors = judge_all(k, clients);
    table_free(clients);
    if (errors && k->rules)
        fprintf(
            stderr,
            "note: %stanist restart is refused while these clients are connected. Give them "
            "lines in pg_hba.conf, or disconnect them, or set auth_hba = off in section [auth]\n",
            errors == REFUSALS_MAX ? "there may be more. " : "");
    return errors;
}
