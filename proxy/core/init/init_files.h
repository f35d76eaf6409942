/* The text of the files that `tanist init` writes. Pure. All functions append to b. */
#ifndef TANIST_CORE_INIT_FILES_H
#define TANIST_CORE_INIT_FILES_H

#include "init_facts.h"

/* A tanist.conf that contains these words is init's own. */
#define INIT_FILES_MARK "# Written by tanist init."

/* This many bytes hold any text below, apart from that of a member. */
enum { INIT_FILES_TEXT_MAX = 24 * 1024 };

/* Writes what tanist.conf lacks, without [coordination]. For a new file that is all of it. */
void init_files_conf(const struct init_facts *f, struct strbuf *b);

/* Writes the section [coordination] of this machine. */
void init_files_coordination(const struct init_facts *f, struct strbuf *b);

/* Writes tanist.conf for another host: `own`, this machine's file, with that member's name and
 * address. */
void init_files_member(const struct init_facts *f, const struct init_host *h, const char *own,
                       struct strbuf *b);

/* Writes the monitor's connection string. */
void init_files_monitor(const struct init_facts *f, struct strbuf *b);

/* Writes the lines that pg_hba.conf of every server needs. */
void init_files_hba(const struct init_facts *f, struct strbuf *b);

/* Writes the first password of the role tanist in the text of a password file, if there is one. */
void init_files_password(const char *pgpass, struct strbuf *b);

/* Writes text as one word of a shell command. */
void init_files_shell_word(const char *text, struct strbuf *b);

#endif
