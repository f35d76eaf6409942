/* The command line: `tanist COMMAND ...`. Main thread, before and instead of the daemon.
 *
 * Data goes to stdout, talk to stderr. Commands and options are tables (cli.c); each command is a function of a parsed
 * struct cli. */
#ifndef TANIST_PROXY_CLI_H
#define TANIST_PROXY_CLI_H

#include "replication/base/conf.h"
#include "cli_print.h"

enum cli_exit {
    CLI_OK = 0,
    CLI_USAGE = 1,     /* usage or configuration */
    CLI_NO_ANSWER = 2, /* the daemon does not answer */
    CLI_NOT_RUNNING = 3,
    CLI_REFUSED = 4,
    CLI_TIMED_OUT = 5,
    CLI_WAITING = 6, /* status: there is no primary, or something is paused */
};

enum { CLI_ARGS_MAX = 16 };

struct cli {
    const char *sets[CONF_SETS_MAX];
    struct conf_source src;
    const char *args[CLI_ARGS_MAX]; /* what is no option */
    int n_args;
    enum cli_format format;
    const char *to;       /* --to NODE */
    const char *at;       /* --at TIME */
    const char *output;   /* --output FILE */
    const char *cluster;  /* --cluster NAME */
    const char *database; /* --database NAME */
    const char *user;     /* --user NAME */
    const char *clients;  /* --clients NETWORK */
    const char *ca;       /* --ca FILE */
    const char *witness;  /* --witness HOST */
    const char *site;     /* --site ZONE */
    const char *application, *address, *listener;
    bool tls, replication;
    int timeout_s; /* --timeout SECONDS; 0: the command's own */
    bool dry_run, accept_data_loss, force, in_place, yes, live, takeover, members, all;
    struct cli_style style; /* of stdout */
    int watch_s;            /* --watch: again after so many seconds; 0: once */
    bool wide, follow, all_members;
    bool quiet; /* that no daemon runs was said already */
};

/* The whole program; returns its exit code. */
int cli_main(int argc, char **argv);

/* Commands, in cli_daemon.c, cli_show.c, cli_top.c and cli_admin.c. */
int cli_serve(const struct cli *cli);
int cli_check(const struct cli *cli);
int cli_config_dump(const struct cli *cli);
int cli_config_sample(const struct cli *cli);
int cli_config_man(const struct cli *cli);
int cli_status(const struct cli *cli);
int cli_topology(const struct cli *cli);
int cli_events(const struct cli *cli);
int cli_pools(const struct cli *cli);
/* Prints SHOW ACTIVITY. */
int cli_activity(const struct cli *cli);
/* These run CANCEL_CLIENT and KILL_CLIENT for the argument. */
int cli_activity_cancel(const struct cli *cli);
int cli_activity_end(const struct cli *cli);
/* Prints the console's table that the argument names. */
int cli_show(const struct cli *cli);
int cli_explain(const struct cli *cli);
int cli_explain_login(const struct cli *cli);
int cli_top(const struct cli *cli);
/* Prints a link to the dashboard, and advice on stderr. */
int cli_dashboard(const struct cli *cli);
int cli_switchover(const struct cli *cli);
int cli_roll(const struct cli *cli);
int cli_postgres_set(const struct cli *cli);
int cli_postgres_upgrade(const struct cli *cli);
int cli_postgres_copy_hba(const struct cli *cli);
int cli_cancel(const struct cli *cli);
int cli_failover(const struct cli *cli);
int cli_adopt(const struct cli *cli);
int cli_rebuild(const struct cli *cli);
int cli_drain(const struct cli *cli);
int cli_undrain(const struct cli *cli);
int cli_reindexed(const struct cli *cli);
int cli_pause(const struct cli *cli);
int cli_resume(const struct cli *cli);
int cli_hold(const struct cli *cli);
int cli_maintenance(const struct cli *cli);
int cli_reload(const struct cli *cli);
int cli_restart(const struct cli *cli);
int cli_stop(const struct cli *cli);
int cli_import(const struct cli *cli);
int cli_init(const struct cli *cli);
int cli_host_add(const struct cli *cli);
int cli_host_replace(const struct cli *cli);
int cli_host_remove(const struct cli *cli);
int cli_undo(const struct cli *cli);
int cli_config_push(const struct cli *cli);
int cli_keys_renew(const struct cli *cli);
int cli_forget(const struct cli *cli);
int cli_site_move(const struct cli *cli);
int cli_site_takeover(const struct cli *cli);
int cli_site_release(const struct cli *cli);
int cli_site_rejoin(const struct cli *cli);

/* `tanist --pem` is how hooks/setup makes keys and certificates, and no part of the manual. Without
 * arguments it prints a new private key, and with SUBJECT DAYS USES NAMES a certificate. SUBJECT is
 * CN=TEXT or O=TEXT. USES and NAMES are lists with commas; a use is server, client or authority. The
 * standard input has the key and, unless the certificate is self-signed, the authority's key and its
 * certificate. A zero byte ends each. Returns the exit code. */
int cli_pem(int argc, char **argv);

/* Rebuilds a node without asking, and prints each line of progress behind `indent`. Returns the exit
 * code. */
int cli_rebuild_node(const struct cli *cli, const char *node, const char *indent);

#endif
