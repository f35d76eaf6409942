/* The other tanists in front of our clusters. A client's cancel request may reach any of them. So a session's cancel key names the tanist
 * that has the session (core/cancel_key.h), and a tanist that cannot find the session forwards the request, once. Without etcd the key
 * names no tanist, and all peers get the request (core/peer_addresses.h). Signals and questions of members travel as cancel requests too,
 * with a seal. Manager's thread. */
#ifndef TANIST_PROXY_MEMBERS_H
#define TANIST_PROXY_MEMBERS_H

#include <stdint.h>

#include "replication/base/attrs.h"

struct crypto_key;
struct loop;
struct manager;
struct members;
struct peer_addresses;
struct table;

/* Numbers of members; 0: not known. */
enum { MEMBERS_NUMBERS = 127 };
/* Made of the name alone, so that it stays the same while others come and go. Two may have the same one: both are asked. Pure. */
int members_number(const char *name);

/* rows: what SHOW MEMBERS shows; returns owned, or NULL. */
struct members *members_new(struct loop *l, struct table *(*rows)(void *arg), void *arg);
/* Requests under way end, and later ones at once. done: when nothing is left, maybe within the call. */
void members_close(struct members *m, void (*done)(void *arg), void *arg);
void members_free(struct members *m); /* NULL is allowed */

/* Our own number; 0: we are alone. */
int members_own(struct members *m);
/* The store by which we agree with the others does not answer us. */
bool members_unheard(struct members *m);
/* Returns whether another member is known that has not left. A silent one counts: the fault may be
 * our own connection to etcd. */
bool members_have_other(struct members *m);

/* Takes fd, the socket to the old process of a restart (daemon/successor.c), which gets every
 * cancel request from now on. -1: that process has ended. */
void members_set_old_process(struct members *m, int fd);

/* How many members have answered a request with a number, and the last such number. */
struct members_answers {
    int count;
    uint32_t last;
};

struct members_cancel {
    /* It comes from another member, so only our own old process may get it. */
    bool passed_on;
    int number; /* of the member that has the session; 0: any may have it */
    /* If this is not NULL, the cancel request goes to these addresses, and not to the tanist
     * processes that are registered in etcd. */
    const struct peer_addresses *peers;
    uint32_t pid, key_len;
    const uint8_t *key;
    /* Answers are added here. It is NULL, or lent until the request is done. */
    struct members_answers *answers;
};
/* Sends it to whom it may concern. done: they have all taken it, or none can. */
void members_cancel(struct members *m, const struct members_cancel *k, void (*done)(void *arg),
                    void *arg);

/* Gives the other members our secret, through etcd. */
void members_announce(const struct members *m, struct manager *manager);
enum { MEMBERS_SEAL_BYTES = 48 };
/* Like members_cancel, but only to the other members with k->number. Behind the key, which is no
 * longer than a question, each gets a seal: a stamp (core/once.h), and an HMAC of the process id, the key and the
 * stamp, made with its own secret. Each process has a new secret, so a seal fits no other. */
void members_signal(struct members *m, const struct manager *manager,
                    const struct members_cancel *k, void (*done)(void *arg), void *arg);
/* Returns true if the seal was made with our secret, and comes for the first time. Any thread. */
bool members_accept(struct members *m, const struct members_cancel *k, const uint8_t *seal);

/* A question is a signed request with this process id, which no session has. Its key is a text. */
enum { MEMBERS_QUESTION_PID = 0, MEMBERS_QUESTION_MAX = 128, MEMBERS_QUESTION_MS = 950 };

struct members_question {
    /* This has fewer than MEMBERS_QUESTION_MAX bytes. */
    const char *text;
    /* The name of the only member to ask, or NULL for all others that have not left. */
    const char *member;
    /* This gets the name and the rows (both lent) of each member that replies in time. */
    void (*on_reply)(void *arg, const char *member, const struct table *rows);
    /* This comes once, within MEMBERS_QUESTION_MS and maybe within the call. */
    void (*done)(void *arg);
    void *arg;
};
/* Asks other members for a table, which they send encrypted (member_reply.h). */
void members_ask(struct members *m, const struct manager *manager,
                 const struct members_question *q);
/* Sets the key for our reply to a question with this seal. Returns false if that fails. Any thread. */
bool members_reply_key(const struct members *m, const uint8_t *seal, struct crypto_key *key)
    MUST_CHECK;

#endif
