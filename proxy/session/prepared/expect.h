/* What the end of each request means for the statements that a session has, and for those that its server has. A request that needs
 * that is pushed to the pipeline (server_expect) with a tag and, mostly, a reference. Worker's thread. */
#ifndef TANIST_SESSION_EXPECT_H
#define TANIST_SESSION_EXPECT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct frame;
struct pl_entry;
struct server;

/* What an expectation is about: the tag of its entry, and what its ref is. Each holds a reference. */
enum entry_tag {
    TAG_NONE = 0,
    TAG_QUERY,   /* nothing; a Query, which ends the unnamed statement */
    TAG_UNNAMED, /* struct pstmt, or NULL for none: what the session's unnamed statement is then */
    TAG_UNNAMED_OURS, /* the same, but only the server did not know it yet */
    TAG_PARSED,       /* struct named: the client's own Parse of a new name */
    TAG_PROBED,       /* struct named: parsed already, but its name may be taken */
    TAG_MADE,         /* struct named: ours, because the server did not have it */
    TAG_DESCRIBED,    /* struct named: ours, to learn what came out of one of the two */
    TAG_USED,         /* struct named, that a Bind or Describe is about */
    TAG_CHANGED, /* nothing: the request in place of one whose statement has changed its result */
    TAG_REFUSED, /* nothing: the request in place of one that we have no room for */
    TAG_CLOSED,  /* struct named, out of the session already */
    TAG_CLOSED_MADE, /* the same, made by PREPARE */
    TAG_GIVEN,       /* struct named: ours, under the session's own name */
    TAG_DROPPED,     /* struct named: what the server had under its name, out of sqlnames already */
    TAG_FAILS,       /* nothing: a query of ours that is to fail */
    TAG_EVICTED,     /* struct sstmt, out of the set already */
    TAG_MISREAD,     /* nothing: the request in place of one that session_would_misread */
    TAG_SEQUENCES,   /* nothing: our DISCARD SEQUENCES */
    TAG_PLANS,       /* nothing: our DISCARD PLANS */
    TAG_XID          /* nothing: our question for a transaction id, or for what became of one */
};

/* An entry has left the pipeline. */
void expect_over(struct server *s, const struct pl_entry *e);
/* Nothing will be answered any more. */
void expect_drop(struct server *s);
/* Answers will come, but nobody will look at them. True: what the server has after them is not known, then. */
bool expect_forget(struct server *s);

/* A message of the answer to our own Describe begins, `have` bytes of it: what it tells is kept, for servers that cannot. */
void expect_describes(struct server *s, const struct frame *f, const uint8_t *msg, size_t have);
/* The answer to our Describe (s->describing) is complete. True if the statement returns something else than before. */
bool expect_described(struct server *s);

#endif
