/* The secrets of the monitoring role that libpq does not read itself: the password from
 * password_file, and a passfile or sslkey that its group may read.
 *
 * They are not part of the connection string, because a new string ends the open sessions, and
 * those must last while a password has changed in only one of its two places. Like a passfile, this
 * is one table for the process, in which a login finds its entry by host and port. Any thread. */
#ifndef TANIST_PG_MONITOR_SECRETS_H
#define TANIST_PG_MONITOR_SECRETS_H

#include <stdbool.h>
#include <stdint.h>

enum { MONITOR_PASSWORD_MAX = 1024, MONITOR_CLUSTERS_MAX = 16 };

/* A [node] section. The password is empty without password_file. */
struct monitor_node {
    /* The index of its cluster, which no reload changes. */
    int cluster;
    const char *cluster_name, *host, *password;
    uint16_t port;
};

/* Replaces the table with a copy of these n nodes. A cluster whose password changes keeps the last
 * one that a node has accepted. */
void monitor_secrets_set(const struct monitor_node *nodes, int n, bool group_readable);

/* A file for libpq in place of one whose mode it would refuse. The path is empty if there is none. */
struct monitor_file {
    int fd;
    char path[32];
};

/* What one login gives to libpq after the connection string. An empty text overrides nothing.
 * Zeroed: nothing. */
struct monitor_login {
    int cluster;
    char password[MONITOR_PASSWORD_MAX], previous[MONITOR_PASSWORD_MAX];
    bool uses_previous;
    struct monitor_file passfile, sslkey;
};

/* Fills l for a login to that node. libpq reads the key during the handshake, so l must last until
 * the login has ended. */
void monitor_login_init(struct monitor_login *l, const char *conninfo, const char *host,
                        uint16_t port);
/* Returns the password to try after the node has refused one, borrowed from l, or NULL. */
const char *monitor_login_refused(struct monitor_login *l);
/* Records that the node has accepted the password that was tried last. */
void monitor_login_accepted(const struct monitor_login *l);
/* Wipes l and closes its files. Idempotent. */
void monitor_login_fini(struct monitor_login *l);

#endif
