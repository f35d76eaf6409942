/* INI files as a stream of sections and values with exact positions. Not pure: reads files and the environment; one thread.
 *
 * Beyond sections and `name = value`, it supports PostgreSQL's quotes ('it''s', backslashes; "..." is the same), files as
 * editors save them (byte-order mark, any line end; UTF-16 is refused), '#' comments (at the start, or after white space
 * outside quotes), ${VAR} and ${VAR:-default} ($${ is a plain ${), `include = FILE` and `include_dir = DIR` (*.conf by
 * name, relative to the including file; an included file starts outside any section), and reports all that is too long or
 * malformed. Each problem goes to on_error with its line and column, and reading goes on. */
#ifndef TANIST_BASE_INI_H
#define TANIST_BASE_INI_H

#include <stddef.h>

struct file_stamps;

enum {
    INI_LINE_BYTES_MAX = 8190,
    INI_VALUE_BYTES_MAX = 4095, /* after ${} */
    INI_NAME_BYTES_MAX = 49,    /* of a setting's name, and of a section */
    INI_FILE_BYTES_MAX = 1024 * 1024,
    INI_DEPTH_MAX = 8,
    INI_FILES_MAX = 256
};

/* Columns count bytes from 1; line 0 means the file as a whole. `file` is lent for the call. */
struct ini_where {
    const char *file;
    int line, column;
};

/* Strings are lent for the call. A section of NULL could not be read (on_error was called): what follows belongs nowhere.
 * A value of NULL could not be read either. on_include brackets an included file; afterwards the section from before goes on. */
struct ini_sink {
    void (*on_section)(void *arg, const struct ini_where *at, const char *section);
    void (*on_value)(void *arg, const struct ini_where key_value_at[2], const char *name,
                     const char *value);
    void (*on_include)(void *arg, bool begin);
    void (*on_error)(void *arg, const struct ini_where *at, const char *text);
    void *arg;
};

void ini_read_file(const char *path, const struct ini_sink *sink);
/* Like ini_read_file, but adds each file and folder that it tries to open to `read`, which may be NULL. */
void ini_read_stamped(const char *path, const struct ini_sink *sink, struct file_stamps *read);

/* Is it there, with nothing but white space in it? */
bool ini_file_is_empty(const char *path);

/* Text in memory under a name for diagnostics; includes are refused. */
void ini_read_string(const char *name, const char *text, size_t n, const struct ini_sink *sink);

#endif
