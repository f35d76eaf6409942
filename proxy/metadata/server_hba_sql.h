/* The queries that read a server's pg_hba.conf and pg_ident.conf, and the rules that their rows give. No I/O; any thread.
 * Results are tables of text with the columns in the order of the query. */
#ifndef TANIST_METADATA_SERVER_HBA_SQL_H
#define TANIST_METADATA_SERVER_HBA_SQL_H

#include <stdint.h>

#include "replication/base/err.h"
#include "proxy/core/hba/hba.h"

struct table;

enum { SERVER_HBA_SQL_MAX = 8192, SERVER_HBA_COLUMNS = 10 };

/* This condition holds if the server checks client certificates against revocation lists. */
#define SERVER_HBA_HAS_CRL_SQL \
    "concat(current_setting('ssl_crl_file'), current_setting('ssl_crl_dir', true)) <> ''"

/* When a server loaded its files, as one session sees it. */
struct server_hba_load {
    /* TOPO_SERVER_SQL; 0: none was seen. */
    int64_t server;
    int64_t pid, loaded_at;
    bool in_recovery;
};

struct server_hba_state {
    struct server_hba_load load;
    int version;
    /* The monitoring role may read the files themselves, as a superuser may. */
    bool reads_files;
    /* Code 0, or SQLSTATE 42501 and a text with the GRANT that the monitoring role lacks. */
    struct err denied;
};

/* The first query. It is cheap, and every role may run it. */
extern const char server_hba_state_sql[];
/* Reads its result. False: it is not one. */
bool server_hba_state_parse(const struct table *rows, struct server_hba_state *out) MUST_CHECK;

/* Returns true if the server of `now` is another one than that of `seen`, or has reloaded since. */
bool server_hba_reloaded(const struct server_hba_load *seen, const struct server_hba_load *now);

/* Writes the second query, which reads the files from the server's disk. It fails if one of them cannot be read. */
void server_hba_files_sql(const struct server_hba_state *state, bool with_maps,
                          char sql[SERVER_HBA_SQL_MAX]);

/* What its rows say about the two files. The texts of the errors quote no line and say what to do. */
struct server_hba_files {
    struct server_hba_load load;
    /* The file is invalid, so the server has not loaded it. */
    struct err rules, maps;
    /* A file was written after the last reload, which only a role that reads the files can see. */
    bool edited;
    /* The server sees the session come over a Unix socket, or from its own address. That address; empty for the socket. */
    bool from_own_host;
    char own_address[64];
    /* The rows have a line of pg_ident.conf. That file is read only if a valid rule uses a map. */
    bool has_maps;
};
/* What to tell of files that differ from those that the server has loaded. */
extern const struct err server_hba_edited;
/* False: the rows are not a complete result of that query. */
bool server_hba_files_parse(const struct table *rows, struct server_hba_files *out) MUST_CHECK;

/* Returns true if two such results have the same rules and maps, wherever their lines stand. */
bool server_hba_same_lines(const struct table *a, const struct table *b);

/* Where a server is, for hba_rows.h. */
struct server_hba_place {
    bool on_other_host;
    struct hba_address address;
};
/* host is the node's, and address its numeric one. Either may be empty. */
struct server_hba_place server_hba_place_of(const struct server_hba_files *files, const char *host,
                                            const char *address);

/* Builds a set from the rules of one such result and the maps of another, or of the same. maps may be NULL: none.
 * Returns the set with one reference, or NULL and e. */
struct hba *server_hba_build(const struct table *rules, const struct table *maps,
                             struct server_hba_place place, struct err *e);

#endif
