/* Which checks of table_checks.h the inspected batch needs. Worker's thread. */
#ifndef TANIST_CLIENT_CHECK_CHOICE_H
#define TANIST_CLIENT_CHECK_CHOICE_H

#include "proxy/core/sql/table_names.h"

struct client;

/* Each has a file in queries/. */
enum check { CHECK_SNAPSHOT = 0, CHECK_NAMED, CHECK_LOCKED, CHECK_NR };

struct check_plan {
    /* Bit 1 << check is set for each check that is needed. */
    unsigned checks;
    /* This is the last argument of CHECK_NAMED. */
    char names[TABLE_NAMES_MAX + 1];
};

/* Returns true if the batch would need a check on a replica, and cannot take it. That is never so with route = replica. If
 * the batch is a Query, it must be at the head of the view, here and below. */
bool check_choice_needs_primary(const struct client *c);
/* Returns true if the batch may read tables, and no node can run checks behind its reads. */
bool check_choice_cannot_follow(const struct client *c);
/* Returns true if the Query runs in the client's own block, and the server takes a request behind it. */
bool check_choice_takes_request_behind(const struct client *c);
/* Returns true if the read may join a shared send to that node. */
bool check_choice_allows_sharing(const struct client *c, int node);

/* The following functions need the batch's node to be known. */

/* Returns false, quickly, for most batches: lone plain reads, and those that may write. */
bool check_choice_may_need(const struct client *c);
/* Returns true if such a batch must not read without its checks. Otherwise they only describe tables that its backend on the
 * primary has locked, or its session has route = replica. */
bool check_choice_is_required(const struct client *c);
/* Returns true if CHECK_SNAPSHOT must be bound now, ahead of a statement. Its portal then has a
 * snapshot that is at least as old as the statement's. */
bool check_choice_needs_portal(const struct client *c);
/* Fills *p for the statements so far. query is the text of a Query; for extended messages its p is
 * NULL. */
void check_choice_plan(const struct client *c, struct slice query, struct check_plan *p);

#endif
