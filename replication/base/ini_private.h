/* What ini.c and ini_value.c share with each other and with nobody else. */
#ifndef TANIST_BASE_INI_PRIVATE_H
#define TANIST_BASE_INI_PRIVATE_H

#include "attrs.h"
#include "ini.h"

/* One file (or text) being read. */
struct ini_source {
    const struct ini_sink *sink;
    const char *file;
    const char *p, *end; /* what was not read yet */
    int line;
    int key_column, value_column; /* positions in the current line */
    int depth;
    int *files_left; /* shared by all includes; NULL: no includes */
    struct file_stamps *read;
};

void ini_report(const struct ini_source *s, int column, const char *fmt, ...) PRINTF_LIKE(3, 4);

/* A value without its quotes and comment, with its variables. False after an error, which was reported. */
bool ini_decode(const struct ini_source *s, const char *raw, char *out, size_t cap) MUST_CHECK;

#endif
