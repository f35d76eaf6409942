/* The messages of etcd's JSON gateway: requests of keys as text, and answers read back. No sockets and no clock; jansson allocates.
 *
 * The gateway ignores fields that it does not know, so a wrong name here would compare with nothing and succeed: the unit test has
 * each request letter by letter. In answers 64-bit numbers are strings, and what is zero, false or empty is left out. */
#ifndef TANIST_ETCD_TEXT_H
#define TANIST_ETCD_TEXT_H

#include <stddef.h>

#include "replication/core/coordination/etcd_members.h"
#include "replication/core/coordination/kv.h"

/* Return owned (free). Keys are PREFIX/CLUSTER/KEY; both branches of a transaction end with a range over all of them. */
char *etcd_text_txn(const char *prefix, const char *cluster, const struct kv_txn *t);
char *etcd_text_watch(const char *prefix, const char *cluster);
/* User and password must be UTF-8. */
char *etcd_text_login(const char *user, const char *password);

/* Codes that mean something here; etcd has gRPC's. */
enum { ETCD_CODE_INVALID = 3, ETCD_CODE_STATE = 9, ETCD_CODE_TOKEN = 16 };

/* Why there is no clean answer. */
struct etcd_failure {
    int code;             /* 0: the text is no error of etcd's */
    char why[KV_WHY_MAX]; /* for people */
};

/* The answer to a transaction. True: a->outcome is DONE or REFUSED, and its texts live in *memory (owned; free). False: f says
 * why it does not count. */
bool etcd_text_answer(const char *text, size_t n, const char *prefix, const char *cluster,
                      struct kv_answer *a, uint64_t *term, char **memory, struct etcd_failure *f);
/* The token of a login, owned; NULL with f set. */
char *etcd_text_token(const char *text, size_t n, struct etcd_failure *f);
/* One line of a watch: false with f set if the watch is over, though its connection may stay open. */
bool etcd_text_watched(const char *line, size_t n, struct etcd_failure *f);
/* Sets the rows of `a` to the keys that such a line reports as written. Returns the memory of their texts (owned; free), or NULL if
 * the line reports anything else. */
char *etcd_text_written(const char *line, size_t n, const char *prefix, const char *cluster,
                        struct kv_answer *a);
/* The value of a metric without labels in the text of /metrics; 0 if it is missing or not positive. */
uint64_t etcd_text_metric(const char *text, size_t n, const char *name);
/* Returns true if the answer of /health says that the member works. */
bool etcd_text_healthy(const char *text, size_t n);
/* Returns the voters in a member list, and sets the id and the role of the member that has answered.
 * Returns 0, and changes nothing, if the text is no such list. */
int etcd_text_members(const char *text, size_t n, struct etcd_member *answering);
/* The error says that the token is missing, too old or unknown: nothing was done, and another login helps. */
bool etcd_text_wants_login(const struct etcd_failure *f);

#endif
