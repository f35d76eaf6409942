#include "cli_haproxy.h"

#include <stdio.h>
#include <string.h>

#include "replication/base/table.h"
#include "proxy/conf/proxy_conf.h"
#include "cli.h"
#include "cli_ask.h"
#include "cli_conn.h"
#include "cli_text.h"

static const char haproxy_head[] =
    "# HAProxy in front of the members of tanist. `tanist config haproxy` prints this file.\n"
    "global\n"
    "    log /dev/log local0 notice\n"
    "    chroot /var/lib/haproxy\n"
    "    user haproxy\n"
    "    group haproxy\n"
    "\n"
    "listen tanist\n"
    "    log global\n"
    "    mode tcp\n"
    "    balance leastconn\n"
    "    # Idle sessions stay. HAProxy has no longer timeout.\n"
    "    timeout client 24d\n"
    "    timeout server 24d\n"
    "    option clitcpka\n"
    "    # A new session goes to the next member if one does not answer within a second.\n"
    "    timeout connect 1s\n"
    "    timeout check 3s\n"
    "    retries 3\n"
    "    option redispatch 1\n"
    "    # Keepalives and tcp-ut end the sessions of a dead host after 8 s. Do not add\n"
    "    # on-marked-down shutdown-sessions: it also cuts the transactions of a planned stop.\n"
    "    option srvtcpka\n"
    "    srvtcpka-idle 2s\n"
    "    srvtcpka-intvl 1s\n"
    "    srvtcpka-cnt 6\n";

static const char NAME_CHARACTERS[] =
    "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.:-";

static bool is_plain_word(const char *text, const char *more)
{
    const char *p = text;
    while (*p && (strchr(NAME_CHARACTERS, *p) || strchr(more, *p)))
        p++;
    return !*p && p > text;
}

/* Returns the listener that the other members reach, or else the first one. */
static const struct listen_conf *listener_of_members(const struct config *c)
{
    const char *colon = strrchr(c->repl.coordination.address, ':');
    int64_t port = 0;
    if (colon && str_to_i64(colon + 1, &port))
        for (int i = 0; i < c->n_listens; i++)
            if (c->listens[i].port == port)
                return &c->listens[i];
    return &c->listens[0];
}

/* The check asks for a database with the name of its user, and never gets as far as a password. */
static const char *check_user(const struct config *c)
{
    for (int i = 0; !config_database(c, "haproxy") && i < c->n_databases; i++)
        if (is_plain_word(c->databases[i].name, ""))
            return c->databases[i].name;
    return "haproxy";
}

/* A member has a row for each cluster. */
static bool is_listed_before(const struct table *members, int row)
{
    for (int before = 0; before < row; before++)
        if (!strcmp(table_text(members, before, "address"), table_text(members, row, "address")))
            return true;
    return false;
}

/* HAProxy must start although the name of a lost host no longer resolves. Version 2.6 ignores tcp-ut on a default-server line. */
static void print_haproxy(const struct config *c, const struct table *members)
{
    const struct listen_conf *l = listener_of_members(c);
    fputs(haproxy_head, stdout);
    printf("    option pgsql-check user %s\n", check_user(c));
    printf("    default-server send-proxy-v2 init-addr last,libc,none check inter 1s fall 2 "
           "rise 1 check-send-proxy%s\n",
           l->tls >= TLS_REQUIRE ? " check-ssl check-alpn postgresql verify none" : "");
    printf("    bind :%d\n", (int)l->port);
    for (int row = 0; row < table_n_rows(members); row++)
        if (!is_listed_before(members, row))
            printf("    server %s %s tcp-ut 8s\n", table_text(members, row, "member"),
                   table_text(members, row, "address"));
}

static void print_needs(const struct listen_conf *l)
{
    if (*l->proxy_protocol_from)
        cli_text_printf(stderr, "HAProxy must connect from one of these addresses: %s\n",
                        l->proxy_protocol_from);
    else
        cli_text_printf(stderr,
                        "The members must trust HAProxy with the clients' addresses. Add this line "
                        "to [listen %s], and run tanist config push:\n"
                        "    proxy_protocol_from = ADDRESS_OF_HAPROXY\n",
                        l->name);
    if (l->tls >= TLS_VERIFY_CA)
        fputs("The check needs a client certificate: add `crt FILE` to default-server.\n", stderr);
    fputs("On the host of a member, give `bind` another port or address than tanist's.\n", stderr);
}

static int check_members(const struct table *members)
{
    if (table_n_rows(members) == 0) {
        fputs("tanist: there are no members to balance: run tanist init with --members first\n",
              stderr);
        return CLI_REFUSED;
    }
    for (int row = 0; row < table_n_rows(members); row++)
        if (!is_plain_word(table_text(members, row, "member"), "") ||
            !is_plain_word(table_text(members, row, "address"), "[]")) {
            fprintf(stderr,
                    "tanist: HAProxy cannot read the name or the address of member %s: set both in "
                    "its [coordination]\n",
                    table_text(members, row, "member"));
            return CLI_REFUSED;
        }
    return CLI_OK;
}

int cli_config_haproxy(const struct cli *cli)
{
    static struct conf_diags diags; /* large */
    struct cli_conn *conn;
    struct table *members = NULL;
    struct config *c = NULL;
    int rc = cli_ask_connect(cli, &conn);
    if (rc == CLI_OK)
        rc = cli_ask(cli, conn, "SHOW MEMBERS", CLI_SHOW_TIMEOUT_S, &members);
    if (rc == CLI_OK)
        rc = check_members(members);
    if (rc == CLI_OK && config_load_local(&cli->src, &c, &diags) != 0) {
        conf_diags_print(&diags, stderr);
        rc = CLI_USAGE;
    }
    if (rc == CLI_OK) {
        print_haproxy(c, members);
        print_needs(listener_of_members(c));
    }
    if (c)
        config_unref(c);
    table_free(members);
    cli_conn_close(conn);
    return rc;
}
