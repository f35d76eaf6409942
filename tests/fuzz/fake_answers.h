/* The rows that answer the daemon's background queries: roles, rules and catalogs. */
#ifndef TANIST_FUZZ_FAKE_ANSWERS_H
#define TANIST_FUZZ_FAKE_ANSWERS_H

struct query_spec;
struct table;

/* What a script has set. */
struct fake_answers {
    /* Queries stay unanswered. */
    bool holding;
    /* Queries fail with this; empty: they succeed. */
    char sqlstate[6];
    /* Of every role: enum identity_state, and a number that ALTER ROLE raises. */
    unsigned role_state, role_version;
    /* Of every database: enum catalog_fact, and a number that DDL raises. */
    unsigned facts, catalog_version;
};

extern struct fake_answers fake_answers;

/* Returns owned. A query that is not known has no rows. */
struct table *fake_answers_rows(const struct query_spec *q);

#endif
