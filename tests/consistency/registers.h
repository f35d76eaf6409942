/* The file that gives each client of the checker a register of its own. A line has these fields,
 * between tabs; the last three may be missing:
 *
 *   permille   How many of a thousand statements of the client write.
 *   writes     Statements between "|", with @ or $1 for the value. They are used in turn, and the
 *              first one follows a failure. ";;" separates several requests of one write.
 *   reads      Queries between "|" that return the value and the server's port. Any may be used.
 *   traits     The names of those members of struct own_register that are true.
 *   conninfo   Where the client connects, instead of --conninfo.
 *   subscriber A server that subscribes to these writes. Each is confirmed when a read shows it there. */
#ifndef TANIST_TESTS_REGISTERS_H
#define TANIST_TESTS_REGISTERS_H

enum { REGISTER_FORMS_MAX = 8, REGISTER_LINE_MAX = 2048 };

struct register_forms {
    unsigned n;
    const char *sql[REGISTER_FORMS_MAX];
};

struct own_register {
    unsigned writes_permille;
    struct register_forms writes, reads;
    /* Its writes lock it exclusively. A transaction ends after reading it, or replay would wait. */
    bool ddl;
    /* Its client bypasses tanist, and pauses for a millisecond in place of each read. */
    bool direct;
    /* Its client also reads its own register, prepares statements and opens transactions. */
    bool varied;
    /* Each write builds an index, which an older snapshot must not use. */
    bool reindexed;
    /* Each write empties the table first, so it must wait for the transactions that have read it. */
    bool reloaded;
    /* Its client runs reports, which span the writes of reindexed and reloaded registers. */
    bool reporter;
    /* Its reads compare now() with the time of each write. In a transaction, they may miss the writes
     * since BEGIN. */
    bool timed;
    /* The run goes on until replicas have served some reads of it. */
    bool awaited;
    const char *conninfo, *subscriber;
    /* The strings above point into this. */
    char line[REGISTER_LINE_MAX];
};

/* Reads at most `max` registers and returns their number, or 0 if the file is not valid. */
unsigned registers_load(const char *path, struct own_register *out, unsigned max);

#endif
