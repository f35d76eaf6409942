/* The text of the files that `tanist init` writes. Pure. All functions append to b. */
#ifndef TANIST_CORE_INIT_FILES_H
#define TANIST_CORE_INIT_FILES_H

#include "init_facts.h"

/* A tanist.conf that contains these words is init's own. */
#define INIT_FILES_MARK "# Written by tanist init."

/* This comment and a name take the place of a node that was removed. */
#define INIT_FILES_REMOVED "# Do not use the name of this removed node again: "

/* The lines of [auth] for a managed service. */
#define INIT_FILES_NO_RULES                                                              \
    "# The service hides its rules too, so whoever reaches tanist may try a password.\n" \
    "auth_hba = off\n"

/* This many bytes hold any text below. */
enum { INIT_FILES_TEXT_MAX = 24 * 1024 };

enum init_etcd_port { INIT_ETCD_CLIENT_PORT = 2379, INIT_ETCD_PEER_PORT = 2380 };

/* Writes a new tanist.conf, without [coordination]. */
void init_files_conf(const struct init_facts *f, struct strbuf *b);

/* Each of these writes one section. That of [coordination] is for this machine, and those of the
 * sites follow it. */
void init_files_node(const struct init_facts *f, const struct init_host *h, struct strbuf *b);
void init_files_failover(const struct init_facts *f, struct strbuf *b);
void init_files_site(const struct init_facts *f, const char *site, struct strbuf *b);
void init_files_coordination(const struct init_facts *f, struct strbuf *b);

/* Writes [coordination] with only the name, address and zone of a member. h is NULL for this machine,
 * if that is none of the hosts. */
void init_files_identity(const struct init_facts *f, const struct init_host *h, struct strbuf *b);

/* Writes [routing], by which the tanist of h prefers the replicas of its site. h may be NULL, as above. */
void init_files_routing(const struct init_facts *f, const struct init_host *h, struct strbuf *b);

/* Writes the line with the members of the site's etcd that stay. */
void init_files_etcd(const struct init_facts *f, const char *site, struct strbuf *b);

/* Writes a URL of the host's etcd. */
void init_files_etcd_url(const struct init_host *h, enum init_etcd_port port, struct strbuf *b);

/* Writes the value of node_command that runs the shipped program. */
void init_files_node_command(const struct init_facts *f, struct strbuf *b);

/* Writes text as it stands between the quotes of a setting. */
void init_files_quoted(const char *text, struct strbuf *b);

/* Writes the keywords by which a connection string verifies the servers, each behind a space. */
void init_files_verification(const struct init_facts *f, struct strbuf *b);

/* Writes the monitor's connection string. */
void init_files_monitor(const struct init_facts *f, struct strbuf *b);

/* Writes the first password of the role tanist in the text of a password file, if there is one. */
void init_files_password(const char *pgpass, struct strbuf *b);

/* Writes text as one word of a shell command. */
void init_files_shell_word(const char *text, struct strbuf *b);

#endif
