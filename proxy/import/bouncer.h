/* The parts of the import of pgbouncer.ini: bouncer.c reads the file and takes section [pgbouncer],
 * bouncer_databases.c takes [databases] and [users], bouncer_auth.c and bouncer_hba.c decide who may log in. */
#ifndef TANIST_PROXY_IMPORT_BOUNCER_H
#define TANIST_PROXY_IMPORT_BOUNCER_H

#include "access.h"
#include "pairs.h"

enum { BOUNCER_TEXT_MAX = 4096 };

struct bouncer {
    struct draft *d;
    /* The names of the settings are in lower case. */
    struct pairs settings, databases, users;
};

/* Finds an option in the connection string of a database or user. Returns false, and an empty
 * value, if it is not there. */
bool bouncer_option(const struct pair *entry, const char *key, char value[BOUNCER_TEXT_MAX]);

/* Writes the clusters, nodes, databases, users and pools. Needs [pool *] and [server_tls]. */
void bouncer_take_databases(struct bouncer *b);

/* Writes section [auth]. Needs the TLS settings. */
void bouncer_take_auth(struct bouncer *b);

/* Takes auth_hba_file and auth_ident_file. auth_type is hba. */
void bouncer_take_hba(struct bouncer *b);

/* Restricts the draft until the servers check passwords by this method (ldap, pam) in pgbouncer's place. */
void bouncer_note_server_method(struct draft *d, const struct source_line *at, const char *method);

#endif
