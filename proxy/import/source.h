/* A configuration file of another program as a list of lines, whatever editor saved it. Reads files; one thread. */
#ifndef TANIST_PROXY_IMPORT_SOURCE_H
#define TANIST_PROXY_IMPORT_SOURCE_H

#include "replication/base/err.h"

enum {
    SOURCE_BYTES_MAX = 16 * 1024 * 1024,
    SOURCE_DEPTH_MAX = 8,
    SOURCE_FILES_MAX = 256,
    SOURCE_PATH_MAX = 1024
};

struct source_line {
    char *text; /* without white space around it; NUL-terminated */
    const char *file;
    int line;
};

struct source {
    struct source_line *lines;
    int n, cap;
    char *files[SOURCE_FILES_MAX], *texts[SOURCE_FILES_MAX];
    int n_files;
    const char *include; /* the word that begins a line with the path of another file; NULL: none */
};

/* s is zeroed but for `include`. Lines of included files stand where they are included. An
 * included file that cannot be read is an error. */
int source_read(struct source *s, const char *path, struct err *e) MUST_CHECK;
void source_free(struct source *s);

/* Is there such a file? Also true if the permissions of a folder hide the answer. */
bool source_exists(const char *path);

/* Makes the path that a line names absolute. A relative one begins at the folder of the line's
 * file, unless it exists only below the working directory. An empty name stays empty. */
void source_path(const struct source_line *at, const char *name, char out[SOURCE_PATH_MAX]);

#endif
