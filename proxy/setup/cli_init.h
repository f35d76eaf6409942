/* The parts of `tanist init`, `host`, `undo` and `config push`. Each command lists the hosts, looks at
 * them, lets proxy/setup/core make a plan, asks, applies the steps, and verifies the result. All of it
 * blocks, in the main thread.
 *
 * A function that returns false has printed the reason. */
#ifndef TANIST_PROXY_CLI_INIT_H
#define TANIST_PROXY_CLI_INIT_H

#include <sys/types.h>

#include "replication/base/err.h"
#include "proxy/setup/core/init_plan.h"
#include "proxy/wire/scram.h"
#include "proxy/cli/cli.h"

/* A file reaches hooks/setup in one environment variable, which has at most 128 kB. */
enum { CLI_INIT_FILE_MAX = 96 * 1024, CLI_INIT_LOGIN_TIMEOUT_S = 10 };

struct cli_init {
    /* The command line, with the absolute path of tanist.conf. */
    struct cli cli;
    struct init_facts facts;
    char program[INIT_PATH_MAX];
    /* tanist.conf as it was at the start; NULL: there was none. */
    struct config *conf;
    /* The address by which other hosts reach this machine; empty: there are none. */
    char own_address[INIT_NAME_MAX];
    /* The lines that the last action or query has reported as `text`. Owned. */
    char *answer;
    /* The daemon's user. */
    char owner[INIT_NAME_MAX];
    uid_t uid;
    gid_t gid;
    /* The password of the role tanist. */
    char password[INIT_VALUE_MAX];
    /* The administrator's password from PGPASSWORD or the terminal. It may be a long token. */
    char admin_password[4096];
    /* The administrator's connections, if the primary was named by a connection string. */
    struct cli_conn *admin[INIT_HOSTS_MAX];
};

/* Says that nothing was changed, and returns the exit code. */
int cli_init_change_nothing(int exit_code);

/* ---- cli_init_host.c: work on one host ---- */

/* Prints the message as an error, and returns false. */
bool cli_init_fail(const char *fmt, ...) PRINTF_LIKE(1, 2);
/* Runs an action of hooks/setup with TANIST_TEXT, and stores the facts that it reports in h. */
bool cli_init_action(struct cli_init *in, struct init_host *h, const char *action, const char *text)
    MUST_CHECK;
/* Runs an action without a text on n hosts, `most` at a time. It must change nothing here. */
bool cli_init_action_at_once(struct cli_init *in, struct init_host *const *hosts, int n,
                             const char *action, int most) MUST_CHECK;
/* Runs the action look. A failure is not printed, but stored in h. */
void cli_init_look_at(struct cli_init *in, struct init_host *h);
/* Appends to one of the host's texts. */
void cli_init_append(struct init_host *h, enum init_text kind, const char *text);
/* Runs SQL as the administrator, and stores the facts in its rows in h. */
bool cli_init_sql(struct cli_init *in, struct init_host *h, const char *sql) MUST_CHECK;
/* Tries to log in as the role tanist. Returns 0, or the code of e. Prints nothing. */
int cli_init_try_login(const struct cli_init *in, const struct init_host *h, struct err *e)
    MUST_CHECK;
/* Runs `tanist check --live`. */
bool cli_init_check(const struct cli_init *in) MUST_CHECK;

/* ---- cli_init_files.c: the files of this machine ---- */

/* Finds the program, its hooks, the place of tanist.conf and the daemon's user. */
bool cli_init_locate(struct cli_init *in) MUST_CHECK;
/* Reads a file into text. A missing file is empty. */
bool cli_init_read(const char *path, char text[CLI_INIT_FILE_MAX]) MUST_CHECK;
/* Sets in->password from the password file, if that has one. */
bool cli_init_read_password(struct cli_init *in) MUST_CHECK;
/* Puts a random password into in->password. */
bool cli_init_make_password(struct cli_init *in) MUST_CHECK;
/* Writes a SCRAM verifier of in->password. Statements have only that, because the server may log them. */
bool cli_init_make_verifier(const struct cli_init *in, char out[SCRAM_VERIFIER_TEXT_MAX])
    MUST_CHECK;
/* Makes a random password, and appends it to the password file. */
bool cli_init_store_password(struct cli_init *in) MUST_CHECK;
/* Replaces tanist.conf by the planned text, unless it was edited since the look. */
bool cli_init_write_conf(struct cli_init *in) MUST_CHECK;
/* Appends [coordination] to tanist.conf. */
bool cli_init_add_coordination(struct cli_init *in) MUST_CHECK;

/* ---- cli_init_daemon.c: the daemon of this machine ---- */

/* Returns how much of the configuration the daemon has taken up. Prints nothing. */
enum init_daemon cli_init_daemon_state(const struct cli_init *in);
/* Adds the hosts of the members that the daemon lists, and notes what it knows of hosts and sites. */
bool cli_init_daemon_hosts(struct cli_init *in) MUST_CHECK;
/* Sends a command, which ends with the name of a node unless that is NULL. */
bool cli_init_daemon_command(const struct cli_init *in, const char *command, const char *node)
    MUST_CHECK;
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

/* ---- cli_init_etcd.c: the members of init's etcd ---- */

/* Adds the hosts whose etcd tanist.conf names. */
bool cli_init_etcd_hosts(struct cli_init *in) MUST_CHECK;
/* Adds the hosts that each etcd itself names, and notes their entries. An etcd whose hosts all leave
 * is not asked. */
bool cli_init_etcd_members(struct cli_init *in) MUST_CHECK;
/* Makes h a learner, starts its etcd, and lets it vote when it has caught up. */
bool cli_init_etcd_add(struct cli_init *in, struct init_host *h) MUST_CHECK;
bool cli_init_etcd_remove(const struct cli_init *in, const struct init_host *h) MUST_CHECK;

/* ---- cli_init_named.c ---- */

struct file_stamps;
/* Notes the files, the hooks and the TLS of in->conf. `read` has the files that were loaded with it. */
void cli_init_take_named(struct cli_init *in, const struct file_stamps *read);

/* ---- cli_init_roster.c ---- */

/* Reads tanist.conf, and completes the list of hosts from it, the daemon, etcd and the arguments. */
bool cli_init_list_hosts(struct cli_init *in) MUST_CHECK;
/* Returns the host of HOST:PORT (borrowed), which is added if it is new, or NULL after an error. */
struct init_host *cli_init_host_at(struct cli_init *in, const char *endpoint);

/* ---- cli_init_look.c ---- */

/* Gathers all facts. Changes nothing. */
bool cli_init_look(struct cli_init *in) MUST_CHECK;
/* Gathers the facts of the servers again, with the rules that they still lack. */
bool cli_init_look_again(struct cli_init *in) MUST_CHECK;

/* ---- cli_init_steps.c ---- */

/* Has the daemon make a node that stays the primary, or only asks whether it would. Prints a refusal. */
bool cli_init_switch_over(const struct cli_init *in, bool dry_run) MUST_CHECK;
/* Prints the title of a step of the plan, and applies it. */
bool cli_init_apply(struct cli_init *in, const struct init_plan *p, int index) MUST_CHECK;
/* Checks that the plan has had its effect. */
bool cli_init_verify(struct cli_init *in, const struct init_plan *p) MUST_CHECK;

#endif
