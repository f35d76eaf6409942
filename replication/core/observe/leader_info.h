/* What a node shows of the tanist that leads without etcd (core/decide/election.h). Pure.
 *
 * A claim names one period of leadership: a term, which grows with each takeover, and a random number. Two texts carry it:
 *
 *   - The leader keeps a session on the primary, whose application_name is "tanist-leader CLAIM STATE PID HOST".
 *   - A takeover stores "tanist-leader CLAIM" as the application_name of the monitoring role in template0. This is the leader record.
 *     Nobody connects to that database, any role may write its own setting, and the WAL brings it to every replica. */
#ifndef TANIST_CORE_LEADER_INFO_H
#define TANIST_CORE_LEADER_INFO_H

#include <stdint.h>

enum {
    /* The size of an application_name. */
    LEADER_NAME_MAX = 64,
    LEADER_HOST_MAX = 26,
    LEADER_RECORD_SQL_MAX = 512
};

/* What the leader does with the writes of its own clients. */
enum leader_activity {
    LEADER_SERVES = 's',
    LEADER_HOLDS = 'h',
    /* It holds them for a failover or switchover. */
    LEADER_CHANGES = 'c'
};

/* A leader's session. Zeroed: there is none. */
struct leader_info {
    uint64_t claim;
    enum leader_activity activity;
    /* The leader's enum maintenance. */
    unsigned maintenance;
    /* A failover would lose nothing. */
    bool safe;
    /* The process. Its host name may be cut. */
    uint32_t pid;
    char host[LEADER_HOST_MAX];
    /* The session's address as the node sees it; empty for a Unix socket. */
    char addr[48];
};

/* Returns a claim of this term, which is never 0. */
uint64_t leader_info_claim(uint32_t term, uint64_t random);
/* Returns the term of a claim; 0 for no claim. */
uint32_t leader_info_term(uint64_t claim);

/* Copies as much of a host name as fits, up to the first character that a host name does not have. */
void leader_info_set_host(struct leader_info *l, const char *host);
/* Returns true if both sessions belong to one process. */
bool leader_info_same_process(const struct leader_info *a, const struct leader_info *b);

/* Writes the application_name of the leader's session. */
void leader_info_name(const struct leader_info *l, char out[LEADER_NAME_MAX]);
/* Reads such a name, which an address may follow. The result is zeroed if `text` is NULL or malformed. */
struct leader_info leader_info_parse(const char *text);

/* Writes the leader record's text. */
void leader_info_record(uint64_t claim, char out[LEADER_NAME_MAX]);
/* Writes SQL that stores the leader record unless it has that term or a later one, and gives one row. */
void leader_info_record_sql(uint64_t claim, char out[LEADER_RECORD_SQL_MAX]);
/* Returns the claim of a leader record; 0 if `text` is NULL or malformed. */
uint64_t leader_info_parse_record(const char *text);

#endif
