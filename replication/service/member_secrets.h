/* Each member keeps a secret in its key in etcd, with which the others sign what they ask of it.
 * Manager's thread. */
#ifndef TANIST_SERVICE_MEMBER_SECRETS_H
#define TANIST_SERVICE_MEMBER_SECRETS_H

struct manager;
struct table;

/* Announces this process's secret, at most 32 letters and digits, from its next write to etcd on. */
void member_secrets_announce(struct manager *m, const char *secret);

/* Returns the columns member, address and secret, with one row for each other process that has
 * announced a secret and has not left. Returns owned, or NULL without memory. */
struct table *member_secrets_list(const struct manager *m);

#endif
