#include "passfile.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "replication/base/file_stamps.h"
#include "replication/base/guarded_open.h"
#include "replication/base/secret_file.h"
#include "replication/base/str.h"
#include "replication/base/text_file.h"

enum { PASSFILE_BYTES_MAX = 65536 };

/* host:port:database:user:password, where a backslash takes the next character as it is. */
static bool has_five_fields(const char *line, size_t n)
{
    int colons = 0;
    for (size_t i = 0; i < n; i++) {
        if (line[i] == '\\')
            i++;
        else
            colons += line[i] == ':';
    }
    return colons >= 4;
}

static bool is_blank(const char *line, size_t n)
{
    size_t i = 0;
    while (i < n && (line[i] == ' ' || line[i] == '\t'))
        i++;
    return i == n;
}

/* What is wrong with the text, and *line says where (0: all of it). */
static const char *text_problem(const char *text, size_t n, int *line)
{
    *line = 0;
    const struct slice whole = {text, n};
    if (text_file_fault(whole))
        return text_file_fault(whole);
    if (text_file_mark(whole))
        return "the file begins with a byte-order mark, so its first line is not found: save it as "
               "UTF-8 without that mark";
    for (const char *p = text, *end = text + n; p < end;) {
        const char *nl = memchr(p, '\n', (size_t)(end - p));
        size_t len = (size_t)((nl ? nl : end) - p);
        ++*line;
        if (len && p[len - 1] == '\r')
            len--;
        if (memchr(p, '\r', len))
            return "the lines end with CR alone: save the file with LF line ends";
        if (p[0] != '#' && !is_blank(p, len) && !has_five_fields(p, len))
            return "the line is not host:port:database:user:password";
        p = nl ? nl + 1 : end;
    }
    return NULL;
}

const char *passfile_problem(const char *path, bool group_readable, char *out, size_t cap)
{
    char text[PASSFILE_BYTES_MAX];
    struct stat st;
    FILE *f = guarded_fopen(path);
    if (!f || fstat(fileno(f), &st) != 0) {
        (void)snprintf(out, cap, "cannot read \"%.200s\": %s", path, strerror(errno));
        if (f)
            fclose(f);
        return out;
    }
    const size_t n = fread(text, 1, sizeof(text), f);
    fclose(f);
    int line = 0;
    const char *advice = secret_file_mode_advice(st.st_mode, group_readable);
    if (S_ISREG(st.st_mode) && advice) {
        (void)snprintf(out, cap,
                       "%.200s: other users may read the file, so libpq does not use it: %s", path,
                       advice);
        return out;
    }
    const char *why = text_problem(text, n, &line);
    if (!why)
        return NULL;
    if (line)
        (void)snprintf(out, cap, "%.200s:%d: %s", path, line, why);
    else
        (void)snprintf(out, cap, "%.200s: %s", path, why);
    return out;
}

void passfile_find(const char *conninfo, char path[CONNINFO_TEXT_MAX])
{
    const char *named = getenv("PGPASSFILE"), *home = getenv("HOME");
    if (conninfo_value(conninfo, "passfile", path))
        return;
    if (named && *named)
        (void)str_copy(path, CONNINFO_TEXT_MAX, named);
    else
        (void)snprintf(path, CONNINFO_TEXT_MAX, "%s/.pgpass", home ? home : "");
}

uint64_t passfile_login_stamp(const char *conninfo, const char *password_file)
{
    char path[CONNINFO_TEXT_MAX];
    passfile_find(conninfo, path);
    const uint64_t parts[] = {slice_hash(slice_of(conninfo)),
                              file_stamp(*password_file ? password_file : path)};
    return slice_hash((struct slice){(const char *)parts, sizeof(parts)});
}

/* Appends one field without its backslashes. Returns what follows the field. */
static const char *read_field(const char *p, struct strbuf *b)
{
    for (; *p && *p != ':'; p++) {
        p += *p == '\\' && p[1];
        strbuf_addc(b, *p);
    }
    return p;
}

/* Returns the length of the line's first four fields if they match the login, else 0. */
static size_t match_login(const char *line, const struct passfile_login *login)
{
    const char *const wanted[] = {login->host, login->port, login->database, login->user};
    const char *p = line;
    for (size_t i = 0; i < ARRAY_LEN(wanted); i++) {
        char field[CONNINFO_TEXT_MAX];
        struct strbuf b;
        const bool any = strncmp(p, "*:", 2) == 0;
        strbuf_init(&b, field, sizeof field);
        p = read_field(p, &b);
        if (*p++ != ':' || !(any || strcmp(field, wanted[i]) == 0))
            return 0;
    }
    return (size_t)(p - line);
}

void passfile_read(const char *path, const struct passfile_login *login,
                   struct passfile_passwords *out)
{
    char text[PASSFILE_BYTES_MAX], *rest = NULL;
    const char *first = NULL;
    struct stat st;
    FILE *f = guarded_fopen(path);
    out->n = 0;
    if (!f)
        return;
    const bool usable = fstat(fileno(f), &st) == 0 && S_ISREG(st.st_mode) &&
                        !secret_file_mode_advice(st.st_mode, false) &&
                        setvbuf(f, NULL, _IONBF, 0) == 0;
    text[usable ? fread(text, 1, sizeof(text) - 1, f) : 0] = '\0';
    (void)fclose(f);
    for (const char *line = strtok_r(text, "\r\n", &rest); line && out->n < PASSFILE_PASSWORDS_MAX;
         line = strtok_r(NULL, "\r\n", &rest)) {
        const size_t n = *line == '#' ? 0 : match_login(line, login);
        struct strbuf b;
        if (n == 0 || (first && strncmp(first, line, n) != 0))
            continue;
        first = first ? first : line;
        strbuf_init(&b, out->at[out->n], PASSFILE_PASSWORD_MAX);
        (void)read_field(line + n, &b);
        out->n += b.n > 0 && !b.truncated;
    }
    explicit_bzero(text, sizeof(text));
}
