/* Sessions with synchronous_commit = off. While there is one, the primary's flush position does not bound the acknowledged commits,
 * so minimum LSNs are taken from its insert position. Worker's thread. */
#ifndef TANIST_CLIENT_ASYNC_COMMITS_H
#define TANIST_CLIENT_ASYNC_COMMITS_H

struct client;
struct worker;

/* From now on the session may commit without a flush. Idempotent. */
void client_async_begin(struct client *c);
/* It ends, but counts until its last commit is flushed. */
void client_async_end(struct client *c);
/* Only the commit that has just ended may not be flushed. It counts until it is. */
void client_async_once(struct client *c);
/* A snapshot has come, which may show that. */
void client_async_check(struct worker *w, int cluster);
/* Does any session of its cluster count, on whatever worker? */
bool client_async_anywhere(const struct client *c);

#endif
