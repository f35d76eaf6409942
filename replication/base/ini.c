#include "ini.h"

#include <dirent.h>
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "err.h"
#include "file_stamps.h"
#include "guarded_open.h"
#include "ini_private.h"
#include "str.h"
#include "text_file.h"

enum { INI_PATH_MAX = 1024 };

static void read_file(const struct ini_source *parent, struct ini_where at, const char *path);

/* ---- Includes ---- */

/* Relative paths start at the folder of the including file. */
static bool resolve(const struct ini_source *s, const char *path, char *out, size_t cap)
{
    const char *slash = strrchr(s->file, '/');
    struct strbuf b;
    strbuf_init(&b, out, cap);
    if (path[0] != '/' && slash)
        strbuf_add(&b, s->file, (size_t)(slash + 1 - s->file));
    strbuf_adds(&b, path);
    if (!b.truncated)
        return true;
    ini_report(s, s->value_column, "the path is too long");
    return false;
}

static int by_name(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

/* Names of *.conf in an open folder, at most INI_FILES_MAX of them; -1 when there are more (or no memory). */
static int list_confs(DIR *dir, char **names)
{
    int n = 0;
    for (const struct dirent *d; (d = readdir(dir)) != NULL;) {
        const size_t len = strlen(d->d_name);
        if (d->d_name[0] == '.' || len < 5 || strcmp(d->d_name + len - 5, ".conf") != 0)
            continue;
        if (n == INI_FILES_MAX || !(names[n] = strdup(d->d_name))) {
            while (n > 0)
                free(names[--n]);
            return -1;
        }
        n++;
    }
    qsort(names, (size_t)n, sizeof(*names), by_name);
    return n;
}

static void include_dir(struct ini_source *s, const char *path)
{
    const struct ini_where at = {s->file, s->line, s->value_column};
    char *names[INI_FILES_MAX];
    file_stamps_add(s->read, path);
    DIR *dir = opendir(path);
    if (!dir) {
        ini_report(s, s->value_column, "cannot open folder \"%s\": %s", path, strerror(errno));
        return;
    }
    const int n = list_confs(dir, names);
    closedir(dir);
    if (n < 0)
        ini_report(s, s->value_column, "more than %d files in \"%s\"", INI_FILES_MAX, path);
    for (int i = 0; i < n; i++) {
        char whole[INI_PATH_MAX];
        const int len = snprintf(whole, sizeof(whole), "%s/%s", path, names[i]);
        if (len > 0 && (size_t)len < sizeof(whole))
            read_file(s, at, whole);
        else
            ini_report(s, s->value_column, "the path of \"%s\" is too long", names[i]);
        free(names[i]);
    }
}

static void include(struct ini_source *s, bool folder, const char *path)
{
    char whole[INI_PATH_MAX];
    const struct ini_where at = {s->file, s->line, s->value_column};
    if (!s->files_left) {
        ini_report(s, s->key_column, "includes are not allowed here");
    } else if (!*path) {
        ini_report(s, s->value_column, "a path is expected");
    } else if (s->depth >= INI_DEPTH_MAX) {
        ini_report(s, s->key_column,
                   "includes nest deeper than %d files (does a file include itself?)",
                   INI_DEPTH_MAX);
    } else if (resolve(s, path, whole, sizeof(whole))) {
        if (folder)
            include_dir(s, whole);
        else
            read_file(s, at, whole);
    }
}

/* ---- Lines ---- */

static void on_pair(struct ini_source *s, const char *name, const char *raw)
{
    char text[INI_VALUE_BYTES_MAX + 1];
    const bool good = ini_decode(s, raw, text, sizeof(text));
    if (strcmp(name, "include") == 0 || strcmp(name, "include_dir") == 0) {
        if (good)
            include(s, name[7] != '\0', text);
        return;
    }
    const struct ini_where at[2] = {
        {s->file, s->line, s->key_column},
        {s->file, s->line, s->value_column},
    };
    s->sink->on_value(s->sink->arg, at, name, good ? text : NULL);
    explicit_bzero(text, sizeof(text));
}

/* "[kind name] # comment": reports the section, or what is wrong. `line` has no leading blanks. */
static bool check_section(const struct ini_source *s, const char *line, int column)
{
    const char *close = strchr(line, ']');
    const struct ini_where at = {s->file, s->line, column};
    if (!close) {
        ini_report(s, column, "expected \"]\" at the end of the section");
        return false;
    }
    const char *after = close + 1;
    while (str_is_space(*after))
        after++;
    if (*after && *after != '#' && *after != ';') {
        ini_report(s, column + (int)(after - line), "text after the section");
        return false;
    }
    const struct slice inside = slice_trim((struct slice){line + 1, (size_t)(close - line - 1)});
    if (close - line - 1 > INI_NAME_BYTES_MAX || inside.n == 0) {
        ini_report(s, column + 1,
                   inside.n ? "the section is longer than %d bytes" : "the section has no name",
                   INI_NAME_BYTES_MAX);
        return false;
    }
    char text[INI_NAME_BYTES_MAX + 1];
    memcpy(text, inside.p, inside.n);
    text[inside.n] = '\0';
    s->sink->on_section(s->sink->arg, &at, text);
    return true;
}

/* Reports a "name = value" line to the sink, or its error. Writes NUL bytes into `line` after the
 * name and the value. */
static void check_pair(struct ini_source *s, char *line, int column)
{
    const size_t at = strcspn(line, "=:");
    if (line[at] != '=') {
        ini_report(s, column, "expected \"name = value\" or \"[section]\"");
        return;
    }
    const struct slice name = slice_trim((struct slice){line, at});
    if (name.n == 0 || name.n > INI_NAME_BYTES_MAX) {
        ini_report(s, column,
                   name.n ? "the name is longer than %d bytes" : "a name is missing before \"=\"",
                   INI_NAME_BYTES_MAX);
        return;
    }
    size_t value = at + 1;
    while (str_is_space(line[value]))
        value++;
    s->key_column = column;
    s->value_column = column + (int)value;
    line[value + slice_trim(slice_of(line + value)).n] = '\0';
    line[name.n] = '\0';
    on_pair(s, line, line + value);
}

/* No-break spaces (U+00A0), as copied from web pages, become blanks; not between quotes. Columns stay as they are. */
static void plain_blanks(char *line)
{
    char quote = '\0';
    for (char *p = line; *p; p++) {
        if (*p == quote)
            quote = '\0';
        else if (!quote && (*p == '\'' || *p == '"'))
            quote = *p;
        else if (!quote && p[0] == '\xc2' && p[1] == '\xa0')
            p[0] = p[1] = ' ';
    }
}

/* Copies the next physical line, NUL-terminated; false at the end. It ends with LF, CR LF or CR. Overlong and binary lines are reported and come empty. */
static bool next_line(struct ini_source *s, char *out)
{
    if (s->p == s->end)
        return false;
    const char *line = s->p, *stop = line;
    while (stop < s->end && *stop != '\n' && *stop != '\r')
        stop++;
    const size_t n = (size_t)(stop - line);
    s->p = stop + (stop < s->end);
    if (s->p < s->end && stop[0] == '\r' && stop[1] == '\n')
        s->p++;
    s->line++;
    const char *fault = text_file_fault((struct slice){line, n});
    out[0] = '\0';
    if (fault) {
        ini_report(s, (int)strlen(line) + 1, "%s", fault);
        s->p = s->end;
    } else if (n > INI_LINE_BYTES_MAX) {
        ini_report(s, INI_LINE_BYTES_MAX + 1, "the line is longer than %d bytes",
                   INI_LINE_BYTES_MAX);
    } else {
        memcpy(out, line, n);
        out[n] = '\0';
        plain_blanks(out);
    }
    return true;
}

static void read_text(struct ini_source *s)
{
    char line[INI_LINE_BYTES_MAX + 1];
    s->p += text_file_mark((struct slice){s->p, (size_t)(s->end - s->p)});
    while (next_line(s, line)) {
        size_t i = 0;
        while (str_is_space(line[i]))
            i++;
        if (line[i] == '\0' || line[i] == '#' || line[i] == ';')
            continue;
        const int column = (int)i + 1;
        if (line[i] != '[')
            check_pair(s, line + i, column);
        else if (!check_section(s, line + i, column))
            s->sink->on_section(s->sink->arg, NULL, NULL);
    }
    /* A line may have held a password. */
    explicit_bzero(line, sizeof(line));
}

void ini_read_string(const char *name, const char *text, size_t n, const struct ini_sink *sink)
{
    struct ini_source s = {.sink = sink, .file = name, .p = text, .end = text + n};
    read_text(&s);
}

/* The whole file, at most INI_FILE_BYTES_MAX; NULL with errno set (EFBIG when longer). Returns owned. */
static char *slurp(const char *path, size_t *n)
{
    FILE *f = guarded_fopen(path);
    if (!f)
        return NULL;
    char *text = text_file_read(f, INI_FILE_BYTES_MAX, n);
    const int errnum = errno;
    (void)fclose(f);
    errno = errnum;
    return text;
}

bool ini_file_is_empty(const char *path)
{
    size_t n = 0, blanks = 0;
    char *text = slurp(path, &n);
    if (!text)
        return false;
    while (blanks < n && str_is_space(text[blanks]))
        blanks++;
    explicit_bzero(text, n);
    free(text);
    return blanks == n;
}

/* `at` is where the path was named. */
static void read_file(const struct ini_source *parent, struct ini_where at, const char *path)
{
    char text[ERR_TEXT_MAX];
    size_t n = 0;
    if (*parent->files_left == 0) {
        snprintf(text, sizeof(text), "more than %d files", INI_FILES_MAX);
        parent->sink->on_error(parent->sink->arg, &at, text);
        return;
    }
    --*parent->files_left;
    file_stamps_add(parent->read, path);
    char *whole = slurp(path, &n);
    if (!whole) {
        snprintf(text, sizeof(text), "cannot read \"%s\": %s", path, strerror(errno));
        parent->sink->on_error(parent->sink->arg, &at, text);
        return;
    }
    struct ini_source s = {.sink = parent->sink,
                           .file = path,
                           .p = whole,
                           .end = whole + n,
                           .depth = parent->depth + 1,
                           .files_left = parent->files_left,
                           .read = parent->read};
    if (s.depth > 1)
        s.sink->on_include(s.sink->arg, true);
    read_text(&s);
    if (s.depth > 1)
        s.sink->on_include(s.sink->arg, false);
    /* Settings may be passwords. */
    explicit_bzero(whole, n);
    free(whole);
}

void ini_read_file(const char *path, const struct ini_sink *sink)
{
    ini_read_stamped(path, sink, NULL);
}

void ini_read_stamped(const char *path, const struct ini_sink *sink, struct file_stamps *read)
{
    int files_left = INI_FILES_MAX;
    const struct ini_source root = {
        .sink = sink, .file = path, .files_left = &files_left, .read = read};
    read_file(&root, (struct ini_where){.file = path}, path);
}
