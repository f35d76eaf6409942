/* The secrets of the monitoring role that libpq does not read itself: the password from
 * password_file, and a passfile or sslkey that its group may read.
 *
 * They are not part of the connection string, because a new string ends the open sessions. Those
 * must survive while the password has been changed in the file but not on the server, or the
 * reverse. Like a passfile, this is one table for the process, in which a login finds its entry by
 * host and port. Any thread. */
#ifndef TANIST_PG_MONITOR_SECRETS_H
#define TANIST_PG_MONITOR_SECRETS_H

#include <stdint.h>

enum { MONITOR_PASSWORD_MAX = 1024, MONITOR_CLUSTERS_MAX = 16 };

/* A [node] section. The password is empty without password_file. */
struct monitor_node {
    /* The index of the node's cluster, which no reload changes. */
    int cluster;
    const char *cluster_name, *host, *password;
    uint16_t port;
};

/* Replaces the table with a copy of these n nodes. If a cluster's password changes, the last
 * accepted password is kept as a fallback. */
void monitor_secrets_set(const struct monitor_node *nodes, int n, bool group_readable);

/* A private copy of a file whose mode libpq would refuse. The path is empty if there is no copy. */
struct monitor_file {
    int fd;
    char path[32];
};

/* The options that one login passes to libpq after the connection string. An empty text overrides
 * nothing, so a zeroed struct is valid. */
struct monitor_login {
    int cluster;
    char password[MONITOR_PASSWORD_MAX], previous[MONITOR_PASSWORD_MAX];
    bool uses_previous;
    /* How many of the passfile's passwords were considered after refusals. */
    int passfile_tries;
    struct monitor_file passfile, sslkey;
};

/* Fills l for a login to that node. libpq reads the key during the handshake, so l must last until
 * the login has ended. */
void monitor_login_init(struct monitor_login *l, const char *conninfo, const char *host,
                        uint16_t port);
/* Call this after the node has refused a password. Returns the next password to try, borrowed from
 * l, or NULL. */
const char *monitor_login_refused(struct monitor_login *l);
/* Records that the node has accepted the password that was tried last. */
void monitor_login_accepted(const struct monitor_login *l);
/* Wipes l and closes its files. Idempotent. */
void monitor_login_fini(struct monitor_login *l);

#endif
