/* `tanist import`: configuration files of other programs as one of tanist. One reader for each program. */
#ifndef TANIST_PROXY_IMPORT_IMPORT_H
#define TANIST_PROXY_IMPORT_IMPORT_H

#include "replication/base/err.h"

struct draft;
struct source;

void import_bouncer(struct draft *d, const struct source *s);
void import_pgpool(struct draft *d, const struct source *s);
void import_haproxy(struct draft *d, const struct source *s);

struct import_result {
    /* The text of tanist.conf. */
    char *text;
    /* The lines of the source that need a decision, each with its reason. May be empty. */
    char *notes;
};

/* Translates the file of a program. On success the caller frees both texts of the result. */
int import_file(const char *program, const char *path, struct import_result *out, struct err *e)
    MUST_CHECK;

#endif
