/* Builds a set of hba.h from a pg_hba.conf or pg_ident.conf in the grammar of PostgreSQL 18: quotes, lists, continuation lines, @file,
 * include, include_if_exists and include_dir. The caller reads the files. One thread, before the set is shared. */
#ifndef TANIST_CORE_HBA_FILE_H
#define TANIST_CORE_HBA_FILE_H

#include "replication/base/err.h"
#include "hba.h"

/* Limits for one file together with all that it includes. */
enum { HBA_FILE_BYTES_MAX = 16 * 1024 * 1024, HBA_FILES_MAX = 10000, HBA_FILE_DEPTH_MAX = 10 };

/* Bytes from malloc(). The parser wipes and frees them. */
struct hba_bytes {
    char *p;
    size_t n;
};

struct hba_reader {
    /* Gives the content of a file. ERR_NOTFOUND: it does not exist. */
    int (*read_file)(void *arg, const char *path, struct hba_bytes *out, struct err *e);
    /* Gives the names of the files that include_dir takes, in their order, each with a NUL behind it. */
    int (*list_directory)(void *arg, const char *path, struct hba_bytes *out, struct err *e);
    void *arg;
};

enum hba_file_kind { HBA_FILE_RULES = 1, HBA_FILE_MAPS };

/* Appends the lines of a file. It stops at the first error, whose text begins with file:line:column if it is about a line; the set is
 * then incomplete and must be dropped. */
int hba_add_file(struct hba *h, enum hba_file_kind kind, const char *path,
                 const struct hba_reader *reader, struct err *e) MUST_CHECK;

#endif
