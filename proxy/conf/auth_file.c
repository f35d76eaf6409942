#include "auth_file.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "replication/base/guarded_open.h"
#include "replication/base/map.h"
#include "replication/base/str.h"
#include "replication/base/text_file.h"

enum { FILE_BYTES_MAX = 16 * 1024 * 1024 };

static const char section[] = "auth", setting[] = "auth_file";

struct auth_file {
    size_t n;
    const char *first_secret;
    struct map *users; /* to the place of the secret in the text */
    char *text;
};

void auth_file_free(struct auth_file *f)
{
    if (!f)
        return;
    explicit_bzero(f->text, f->n);
    free(f->text);
    map_free(&f->users);
    free(f);
}

const char *auth_file_secret(const struct auth_file *f, const char *user)
{
    const int at = f ? map_get(f->users, user, strlen(user)) : MAP_ABSENT;
    return at < 0 ? NULL : f->text + at;
}

const char *auth_file_first_secret(const struct auth_file *f)
{
    return f ? f->first_secret : NULL;
}

static struct auth_file *read_text(const char *path, struct conf_diags *diags)
{
    struct auth_file *f = calloc(1, sizeof(*f));
    if (!f) {
        conf_diag_add(diags, false, section, setting, "out of memory");
        return NULL;
    }
    struct err e = {};
    struct stat st;
    FILE *in = guarded_fopen(path);
    f->text = text_file_load(in, path, FILE_BYTES_MAX, &f->n, &e);
    if (!f->text) {
        conf_diag_add(diags, false, section, setting, "%s", e.text);
        free(f);
        f = NULL;
    } else if (fstat(fileno(in), &st) == 0 && (st.st_mode & S_IROTH)) {
        conf_diag_add(diags, true, section, setting,
                      "\"%.150s\" is readable by all users: run chmod o-r", path);
    }
    if (in)
        (void)fclose(in);
    return f;
}

/* The next text between quotes at *p, where a doubled one stands for itself; it is decoded in place. NULL: there is none. */
static char *next_quoted(char **p)
{
    char *from = *p + strspn(*p, " \t");
    if (*from != '"')
        return NULL;
    char *to = ++from, *begin = from;
    for (; *from && (*from != '"' || from[1] == '"'); from++) {
        from += *from == '"';
        *to++ = *from;
    }
    if (!*from)
        return NULL;
    *to = '\0';
    *p = from + 1;
    return begin;
}

static bool take_line(struct auth_file *f, char *line, int number, const char *path,
                      struct conf_diags *diags)
{
    line += strspn(line, " \t");
    if (!*line || *line == ';' || *line == '#')
        return true;
    const char *user = next_quoted(&line), *secret = user ? next_quoted(&line) : NULL;
    if (!secret || !*user) {
        conf_diag_add(diags, false, section, setting, "%.150s:%d: expected \"user\" \"password\"",
                      path, number);
        return false;
    }
    if (!f->first_secret)
        f->first_secret = secret;
    if (map_put(&f->users, user, strlen(user), (int)(secret - f->text)))
        return true;
    conf_diag_add(diags, false, section, setting, "out of memory");
    return false;
}

struct auth_file *auth_file_load(const char *path, struct conf_diags *diags)
{
    struct auth_file *f = read_text(path, diags);
    char *p = f ? f->text + text_file_mark((struct slice){f->text, f->n}) : NULL;
    for (int number = 1; p && *p; number++) {
        char *end = p + strcspn(p, "\r\n");
        char *next = *end ? end + 1 + (end[0] == '\r' && end[1] == '\n') : end;
        *end = '\0';
        if (!take_line(f, p, number, path, diags)) {
            auth_file_free(f);
            return NULL;
        }
        p = next;
    }
    return f;
}
