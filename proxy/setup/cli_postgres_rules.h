/* A node's pg_hba.conf and pg_ident.conf with the files that they name, read by SQL. Main thread. */
#ifndef TANIST_PROXY_CLI_POSTGRES_RULES_H
#define TANIST_PROXY_CLI_POSTGRES_RULES_H

#include "replication/base/err.h"

struct cli_postgres_node;
struct table;

enum { CLI_POSTGRES_PATH_MAX = 2048 };

/* Both members are owned. */
struct cli_postgres_rules {
    struct hba *hba;
    /* Each file comes before those that it names. The columns:
     *   setting  hba_file or ident_file
     *   name     empty for that file itself, else absolute or beside it; a folder ends in a slash
     *   content  in base64; NULL: the file does not exist; empty for a folder */
    struct table *files;
};

/* Reads the files. `out` is zeroed after an error. */
int cli_postgres_rules_read(const struct cli_postgres_node *n, struct cli_postgres_rules *out,
                            struct err *e) MUST_CHECK;
void cli_postgres_rules_fini(struct cli_postgres_rules *r);
/* Gives the path that a row of `files` has on any node. */
void cli_postgres_rules_path(const struct cli_postgres_node *n, const struct table *files, int row,
                             char out[CLI_POSTGRES_PATH_MAX]);
/* Reads one file into one cell, as in the column content. *out is owned. */
int cli_postgres_rules_content(const struct cli_postgres_node *n, const char *path,
                               struct table **out, struct err *e) MUST_CHECK;
/* Lists the names that include_dir would take from a folder. *out is owned. */
int cli_postgres_rules_list(const struct cli_postgres_node *n, const char *path, struct table **out,
                            struct err *e) MUST_CHECK;
/* Returns ERR_REFUSED if the server would not load its files as they are now. */
int cli_postgres_rules_check(const struct cli_postgres_node *n, struct err *e) MUST_CHECK;

#endif
