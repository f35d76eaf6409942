/* Who may connect: the listeners, TLS and host-based rules of an import. The rule of this file is
 * that the result never admits a client that the source refused. Reads files; one thread. */
#ifndef TANIST_PROXY_IMPORT_ACCESS_H
#define TANIST_PROXY_IMPORT_ACCESS_H

struct draft;
struct pair;
struct source_line;

/* tanist's default auth_query, but like pgbouncer's it does not accept an expired password. */
#define ACCESS_AUTH_QUERY                                                           \
    "SELECT rolname, rolpassword FROM pg_authid WHERE rolname = $1 AND rolcanlogin" \
    " AND (rolvaliduntil IS NULL OR rolvaliduntil > now())"

/* Which of the source's addresses the result may listen on. */
enum access_reach { ACCESS_ALL = 1, ACCESS_IPV4, ACCESS_LOOPBACK };

/* Sets a setting to the absolute form of a path. The path is kept even if the file cannot be read
 * here, so that `tanist check` fails until it can. */
void access_set_file(struct draft *d, const char *section, const char *name, const char *path,
                     const struct source_line *at);

/* Removes the certificate files that the TLS modes of [listen main] and [server_tls] do not use. */
void access_drop_unused_files(struct draft *d);

/* Takes what tanist can enforce of a file like pg_hba.conf, which the line `at` turns on: TLS for
 * [listen main]. Restricts the draft unless the rules admit every user from everywhere. Call it
 * after the TLS settings. */
enum access_reach access_take_hba(struct draft *d, const char *path, const struct source_line *at);

/* Leaves out the Unix sockets if the source closes them to some users. mode is the setting with
 * their octal permissions, or NULL. */
void access_check_socket_mode(struct draft *d, const struct pair *mode);

/* Returns the address to listen on in place of `address`: that or a static one. */
const char *access_address(const char *address, enum access_reach reach);

/* Sets the address of a listener to access_address(), with a comment if that is another one. */
void access_set_address(struct draft *d, const char *section, const char *address,
                        enum access_reach reach, const struct source_line *at);

/* Makes [listen main] and a copy of it for each further address of a comma-separated list. Call it
 * last, as it obeys draft_is_restricted(). addresses may be NULL. */
void access_listen(struct draft *d, const struct pair *addresses, enum access_reach reach);

#endif
