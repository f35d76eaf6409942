/* Builds a set of hba.h from the rows of a server's pg_hba_file_rules and pg_ident_file_mappings. One thread, before the set is shared.
 *
 * The views drop quotes, so "all" and all look alike. A word is taken for the keyword, unless a database or role has that name; then
 * the line refuses the logins for which the two readings differ. The views also lack the option clientname. Who has read the file
 * itself adds that option to the row, and the option "quoted" if a keyword is in quotes. */
#ifndef TANIST_CORE_HBA_ROWS_H
#define TANIST_CORE_HBA_ROWS_H

#include "replication/base/err.h"
#include "hba.h"

/* The first versions with the option clientname, and with pg_ident_file_mappings. */
enum { HBA_VERSION_WITH_CLIENTNAME = 140000, HBA_VERSION_WITH_MAPS = 150000 };

/* Arrays are in PostgreSQL's text form, {a,"b c"}, here and in the rows. NULL is SQL's null. */
struct hba_server {
    int version; /* server_version_num */
    const char
        *keyword_databases;    /* those named all, sameuser, samerole, samegroup or replication */
    const char *keyword_roles; /* those named all, or +anything */
    /* The server trusts its own host, not tanist's: a trust line for local, the loopback, samehost or samenet asks for the password. */
    bool on_other_host;
    /* With on_other_host, samehost and samenet admit only what is known to be near this address. */
    struct hba_address address;
    /* The file itself was not read, so a line that checks a certificate's name may have clientname=DN. */
    bool hides_clientname;
    /* The server has ssl_crl_file or ssl_crl_dir. */
    bool has_crl;
};

/* A row whose type is null is a line that the server could not parse: it refuses every login that reaches it. The column error is not
 * needed: it is also set for valid lines (hostssl with ssl = off), and it may quote a secret. */
struct hba_row {
    const char *file; /* NULL: pg_hba.conf */
    int line;
    const char *type, *database, *user_name, *address, *netmask, *auth_method;
    const char *options; /* only map, clientcert, clientname and quoted are read */
};

/* A row whose map_name is null could not be parsed: it refuses in every map. */
struct hba_ident_row {
    const char *file; /* NULL: pg_ident.conf */
    int line;
    const char *map_name, *sys_name, *pg_username;
};

/* Each appends one line, and copies what it keeps. A row that is not understood becomes an unsupported line. After an error
 * (ERR_NOMEM, ERR_LIMIT) the set is incomplete and must be dropped. */
int hba_add_row(struct hba *h, const struct hba_server *server, const struct hba_row *row,
                struct err *e) MUST_CHECK;
int hba_add_ident_row(struct hba *h, const struct hba_server *server,
                      const struct hba_ident_row *row, struct err *e) MUST_CHECK;

#endif
