/* The data of a record that commits or aborts a transaction (PostgreSQL's xact.h). Pure. */
#ifndef TANIST_WAL_OUTCOME_H
#define TANIST_WAL_OUTCOME_H

#include "wal_commit.h"
#include "wal_record.h"

/* The lists borrow the record's data. One that was not kept whole is empty. */
struct wal_outcome {
    uint32_t xid;      /* 0 if that of a prepared transaction was not kept */
    uint32_t database; /* 0 if the record does not name it */
    bool invalidates;
    struct reader subtransactions; /* their ids, for read_le32() */
    struct reader invalidations;
};

/* Decodes a commit or abort, also of a prepared transaction. Returns false if it is malformed. */
bool wal_outcome_decode(struct wal_outcome *o, const struct wal_record *record) MUST_CHECK;

/* Takes the next invalidation of a relation from the list. Returns false if there is none. */
bool wal_outcome_next_invalidation(struct wal_outcome *o, struct wal_change *change);

#endif
