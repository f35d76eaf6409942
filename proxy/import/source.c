#include "source.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "replication/base/str.h"
#include "replication/base/text_file.h"

bool source_exists(const char *path)
{
    char resolved[PATH_MAX];
    return realpath(path, resolved) || errno == EACCES;
}

void source_path(const struct source_line *at, const char *name, char out[SOURCE_PATH_MAX])
{
    char folder[PATH_MAX], beside[SOURCE_PATH_MAX];
    const char *slash = strrchr(at->file, '/');
    struct strbuf b;
    (void)snprintf(beside, sizeof(beside), "%.*s.", slash ? (int)(slash + 1 - at->file) : 0,
                   at->file);
    const char *const bases[] = {beside, ".", beside};
    (void)str_copy(out, SOURCE_PATH_MAX, name);
    for (size_t i = 0; *name && *name != '/' && i < ARRAY_LEN(bases); i++) {
        if (!realpath(bases[i], folder))
            continue;
        strbuf_init(&b, out, SOURCE_PATH_MAX);
        strbuf_addf(&b, "%s/%s", folder[1] ? folder : "", name);
        if (source_exists(out))
            return;
    }
}

/* The whole file with a NUL behind it. */
static char *read_text(const char *path, struct err *e)
{
    FILE *in = strcmp(path, "-") == 0 ? stdin : fopen(path, "r");
    size_t n;
    char *text = text_file_load(in, path, SOURCE_BYTES_MAX, &n, e);
    if (in && in != stdin)
        (void)fclose(in);
    return text;
}

static int add_line(struct source *s, const struct source_line *at, struct err *e)
{
    if (s->n == s->cap) {
        const int cap = s->cap ? 2 * s->cap : 256;
        struct source_line *lines = realloc(s->lines, (size_t)cap * sizeof(*lines));
        if (!lines)
            return err_set(e, ERR_NOMEM, "out of memory");
        s->lines = lines;
        s->cap = cap;
    }
    s->lines[s->n++] = *at;
    return 0;
}

/* No-break spaces, as copied from web pages, count as blanks. */
static char *trimmed(char *line)
{
    for (char *p = line; (p = strstr(p, "\xc2\xa0"));)
        p[0] = p[1] = ' ';
    const struct slice s = slice_trim(slice_of(line));
    line[s.p - line + (ptrdiff_t)s.n] = '\0';
    return line + (s.p - line);
}

/* Returns what is wrong with the characters of a line, or NULL. In an old code page names would
 * become others; control characters would reach the result and the terminal. Comments may have
 * anything. */
static const char *line_fault(const char *line)
{
    const size_t n = *line == '#' || *line == ';' ? 0 : strlen(line);
    for (size_t i = 0, len; i < n; i += len) {
        len = str_utf8_len(line + i, n - i);
        if (len == 0)
            return "is not in UTF-8: save the file as UTF-8";
        if (line[i] != '\t' && str_is_control(line + i, len))
            return "has a control character: remove it";
    }
    return NULL;
}

static int read_file(struct source *s, const char *path, int depth, struct err *e);

static bool is_include(const struct source *s, const char *line)
{
    const size_t word = s->include ? strlen(s->include) : 0;
    return word && strncmp(line, s->include, word) == 0 && strchr(" \t=", line[word]);
}

/* A file that cannot be read is an error: any protection of the source may stand in it. */
static int include(struct source *s, const struct source_line *at, int depth, struct err *e)
{
    const char *rest = at->text + strlen(s->include);
    struct slice path = slice_trim(slice_of(rest + strspn(rest, " \t=")));
    const char *close = path.n && strchr("'\"", path.p[0]) ? strchr(path.p + 1, path.p[0]) : NULL;
    char name[SOURCE_PATH_MAX], whole[SOURCE_PATH_MAX];
    if (close)
        path = (struct slice){path.p + 1, (size_t)(close - path.p) - 1};
    (void)snprintf(name, sizeof(name), "%.*s", (int)path.n, path.p);
    source_path(at, name, whole);
    if (depth == SOURCE_DEPTH_MAX)
        return err_set(e, ERR_LIMIT, "%.150s:%d: includes are nested more than %d deep", at->file,
                       at->line, SOURCE_DEPTH_MAX);
    if (read_file(s, whole, depth + 1, e) == ERR_NOTFOUND && depth == 0)
        return err_wrap(e, "%.100s:%d", at->file, at->line);
    return e->code;
}

static int read_file(struct source *s, const char *path, int depth, struct err *e)
{
    if (s->n_files == SOURCE_FILES_MAX)
        return err_set(e, ERR_LIMIT, "more than %d files are included", SOURCE_FILES_MAX);
    char *text = read_text(path, e);
    if (!text)
        return e->code;
    const int own = s->n_files++;
    s->texts[own] = text;
    s->files[own] = strdup(path);
    if (!s->files[own])
        return err_set(e, ERR_NOMEM, "out of memory");
    char *p = text + text_file_mark(slice_of(text));
    for (int line = 1; *p && !e->code; line++) {
        char *end = p + strcspn(p, "\r\n");
        char *next = *end ? end + 1 + (end[0] == '\r' && end[1] == '\n') : end;
        *end = '\0';
        char *t = trimmed(p);
        const char *fault = line_fault(t);
        if (fault)
            return err_set(e, ERR_INVALID, "%.150s:%d %s", path, line, fault);
        const struct source_line at = {t, s->files[own], line};
        (void)(is_include(s, t) ? include(s, &at, depth, e) : add_line(s, &at, e));
        p = next;
    }
    return e->code;
}

int source_read(struct source *s, const char *path, struct err *e)
{
    int n = 0;
    if (read_file(s, path, 0, e) != 0)
        return e->code;
    for (int i = 0; i < s->n; i++)
        n += s->lines[i].text[0] != '\0';
    return n ? 0 : err_set(e, ERR_INVALID, "%.150s is empty", path);
}

void source_free(struct source *s)
{
    for (int i = 0; i < s->n_files; i++) {
        free(s->files[i]);
        free(s->texts[i]);
    }
    free(s->lines);
}
