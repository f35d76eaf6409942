/* How many sessions and unfinished logins the process has room for. Pure.
 *
 * A connection is a login until it has authenticated, and a session from then on. Only sessions count against max_client_conn, so
 * connections that never authenticate cannot keep others out. Logins share what the sessions leave. */
#ifndef TANIST_CORE_ADMISSION_H
#define TANIST_CORE_ADMISSION_H

#include <stdint.h>

enum {
    /* Logins beyond max_client_conn. A client can read its refusal only after its start-up packet, and cancel requests are logins. */
    ADMISSION_LOGINS_EXTRA = 256,
    /* Logins that each worker keeps when descriptors or memory are short, for the same reasons. */
    ADMISSION_LOGINS_MIN = 8,
    /* Memory that no connection gets: libuv, uthash and the manager end the process when an allocation fails. */
    ADMISSION_RESERVE_BYTES = 16 * 1024 * 1024,
    /* The worst case of a login is a TLS handshake with the longest messages that OpenSSL accepts. */
    ADMISSION_LOGIN_BYTES = 256 * 1024,
    ADMISSION_SESSION_BYTES = 64 * 1024
};

/* The value of a resource without a limit. */
#define ADMISSION_UNLIMITED (INT64_MAX / 2)

struct admission {
    int64_t max_client_conn;
    int64_t workers;
    int64_t sessions, logins; /* of the process, now */
    int64_t descriptors;      /* those that clients may use */
    /* Bytes that could still be allocated at the last measurement, and the sessions at that time. */
    int64_t memory_bytes, sessions_measured;
};

enum admission_verdict { ADMISSION_OK = 0, ADMISSION_FULL, ADMISSION_NO_MEMORY };

/* Returns whether one more session fits, or why not. */
enum admission_verdict admission_of_session(const struct admission *a);

/* Returns true if a worker that has own_logins of all logins must close one of them. */
bool admission_drops_login(const struct admission *a, int64_t own_logins);

/* Returns the part of ADMISSION_RESERVE_BYTES that clients may use under this memory limit of a
 * cgroup. The whole reserve would leave a small container no room for any client. */
int64_t admission_reserve_waived(int64_t cgroup_bytes);

/* Each user of descriptors leaves a reserve for the next one. The last reserve is for tanist's own
 * work: probes, failovers, the journal, etcd and the console. */
enum descriptor_user {
    DESCRIPTORS_OF_CLIENTS = 0,
    DESCRIPTORS_OF_REPLICAS,
    DESCRIPTORS_OF_PRIMARY
};

/* Returns the first descriptor that the user must not take, under this RLIMIT_NOFILE. The kernel
 * gives out the lowest free one. */
int64_t admission_descriptors(int64_t limit, int nodes, enum descriptor_user user);

enum { ADMISSION_WORKERS_MIN = 4, ADMISSION_CLIENTS_PER_WORKER = 16 };

/* Returns how many of the workers take new clients while the process has this many clients. A worker
 * with few clients wakes up for each message, shares no reads, and keeps server connections from
 * the others. So the workers beyond the first few are used only as the clients become more. */
int admission_open_workers(int workers, int64_t clients);

#endif
