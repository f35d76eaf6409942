/* The parts of `tanist init`. It looks at the hosts, lets proxy/core/init make a plan, asks, and
 * applies the steps. All of it blocks, in the main thread.
 *
 * A function that returns false has printed the reason. */
#ifndef TANIST_PROXY_CLI_INIT_H
#define TANIST_PROXY_CLI_INIT_H

#include <sys/types.h>

#include "replication/base/err.h"
#include "proxy/core/init/init_plan.h"
#include "cli.h"

enum { CLI_INIT_FILE_MAX = 96 * 1024, CLI_INIT_LOGIN_TIMEOUT_S = 10 };

struct cli_init {
    /* The command line, with the absolute path of tanist.conf. */
    struct cli cli;
    struct init_facts facts;
    char program[INIT_PATH_MAX];
    /* The daemon's user. */
    char owner[INIT_NAME_MAX], owner_home[INIT_PATH_MAX];
    uid_t uid;
    gid_t gid;
    /* The password of the role tanist. */
    char password[INIT_VALUE_MAX];
    /* The administrator's password from PGPASSWORD or the terminal. It may be a long token. */
    char admin_password[4096];
    /* The administrator's connections, if the primary was named by a connection string. */
    struct cli_conn *admin[INIT_HOSTS_MAX];
};

/* ---- cli_init_host.c: work on one host ---- */

/* Prints the message as an error, and returns false. */
bool cli_init_fail(const char *fmt, ...) PRINTF_LIKE(1, 2);
/* Runs an action of hooks/setup with TANIST_TEXT, and stores the facts that it reports in h. */
bool cli_init_action(struct cli_init *in, struct init_host *h, const char *action, const char *text)
    MUST_CHECK;
/* Runs SQL as the administrator, and stores the facts in its rows in h. */
bool cli_init_sql(struct cli_init *in, struct init_host *h, const char *sql) MUST_CHECK;
/* Tries to log in as the role tanist. Returns 0, or the code of e. Prints nothing. */
int cli_init_try_login(const struct cli_init *in, const struct init_host *h, struct err *e)
    MUST_CHECK;
/* Runs `tanist check --live` as the daemon's user. */
bool cli_init_check(const struct cli_init *in) MUST_CHECK;

/* ---- cli_init_files.c: the files of this machine ---- */

/* Finds the program, its hooks, the place of tanist.conf and the daemon's user. */
bool cli_init_locate(struct cli_init *in) MUST_CHECK;
/* Reads a file into text. A missing file is empty. */
bool cli_init_read(const char *path, char text[CLI_INIT_FILE_MAX]) MUST_CHECK;
/* Sets in->password from the password file, if that has one. */
bool cli_init_read_password(struct cli_init *in) MUST_CHECK;
/* Makes a random password, and appends it to the password file. */
bool cli_init_store_password(struct cli_init *in) MUST_CHECK;
/* Appends the text of `write` to tanist.conf, or makes a new file of it. */
bool cli_init_write_conf(struct cli_init *in,
                         void (*write)(const struct init_facts *f, struct strbuf *b)) MUST_CHECK;

/* ---- cli_init_daemon.c: the daemon of this machine ---- */

/* Returns how much of the configuration the daemon has taken up. Prints nothing. */
enum init_daemon cli_init_daemon_state(const struct cli_init *in);
/* Sends a command that has no arguments. */
bool cli_init_daemon_command(const struct cli_init *in, const char *command) MUST_CHECK;
/* Waits for the copies that the daemon is making, as after an interrupted run. Their hosts cannot be
 * judged meanwhile. */
bool cli_init_daemon_await_copies(const struct cli_init *in) MUST_CHECK;
/* Lets the daemon copy the primary to h, and prints the progress. */
bool cli_init_daemon_copy(const struct cli_init *in, const struct init_host *h) MUST_CHECK;
/* Waits until etcd takes writes, restarts the daemon, and waits until there is a leader. */
bool cli_init_daemon_join(const struct cli_init *in) MUST_CHECK;
/* Waits until clients can write, all members are there, and a failover in quorum mode would be
 * safe. */
bool cli_init_daemon_await_ready(const struct cli_init *in) MUST_CHECK;

/* ---- cli_init_look.c ---- */

/* Gathers all facts about the hosts that in->facts names. Changes nothing. */
bool cli_init_look(struct cli_init *in) MUST_CHECK;

#endif
