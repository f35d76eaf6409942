/* Predicts which clients of the running daemon could not log in again under another configuration and the primary's rules. The daemon
 * may be of an earlier version, so only its console is used. Blocks; main thread. */
#ifndef TANIST_PROXY_CLI_LOCKOUT_H
#define TANIST_PROXY_CLI_LOCKOUT_H

struct cli_conn;
struct config;
struct hba;

/* Everything is borrowed. */
struct cli_lockout {
    const struct config *conf;
    /* The console of the running daemon. */
    struct cli_conn *daemon;
    /* The cluster whose clients are judged, its primary, and that node's rules. The last two are NULL if they could not be read. */
    int cluster;
    struct cli_conn *primary;
    const struct hba *rules;
    int timeout_s;
};

/* Prints an error for each such login, or for one that cannot be judged, and returns their number. A login that the daemon's own rules
 * refuse already does not count. */
int cli_lockout_check(const struct cli_lockout *k);

#endif
