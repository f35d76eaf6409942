#include "hba_file.h"

#include "replication/base/bug.h"
#include "hba_line.h"

enum { PATH_BYTES_MAX = 1024, WORD_BYTES_MAX = 10240 };

struct parser {
    struct hba *h;
    enum hba_file_kind kind;
    const struct hba_reader *reader;
    struct err *e;
    bool error_has_place;
    int n_files;
    size_t n_bytes;
    char word[WORD_BYTES_MAX];
};

/* An open file. Reading recurses into included files, at most HBA_FILE_DEPTH_MAX deep. */
struct cursor {
    const char *path;
    const char *p, *end, *line_start;
    int line, depth;
    /* For a file behind an @: the line that gets all its words, and the word that they replace. */
    struct hba_line *list;
    const struct hba_word *reference;
};

static int parse_file(struct parser *ps, struct cursor c, bool may_be_missing);

/* Only the innermost file names its place. */
static int error_at(struct parser *ps, int rc, const struct cursor *c, const struct hba_word *w)
{
    if (rc != 0 && !ps->error_has_place) {
        (void)err_wrap(ps->e, "%s:%d:%d", c->path, w->line, w->column);
        ps->error_has_place = true;
    }
    return rc;
}

/* ---- Words -------------------------------------------------------------------------------------------------------- */

/* Returns where the next line begins if a line ends at p, else NULL. */
static const char *behind_line_end(const struct cursor *c, const char *p)
{
    p += p < c->end && *p == '\r';
    if (p == c->end)
        return p;
    return *p == '\n' ? p + 1 : NULL;
}

static void begin_line(struct cursor *c, const char *p)
{
    c->p = c->line_start = p;
    c->line++;
}

/* Returns the next character without taking it, or '\n' at the end of the line. A backslash there joins the next line, even within
 * quotes or a comment. */
static char peek_char(struct cursor *c)
{
    const char *next;
    while (c->p < c->end && *c->p == '\\' && (next = behind_line_end(c, c->p + 1)))
        begin_line(c, next);
    if (behind_line_end(c, c->p))
        return '\n';
    return *c->p;
}

static bool is_separator(char ch)
{
    return ch == ' ' || ch == '\t' || ch == '\r' || ch == ',';
}

/* Moves to the next word of the line. False: there is none. */
static bool find_word(struct cursor *c)
{
    while (is_separator(peek_char(c)))
        c->p++;
    if (peek_char(c) == '#')
        while (peek_char(c) != '\n')
            c->p++;
    return peek_char(c) != '\n';
}

/* Quotes may begin anywhere in a word, and two of them within quotes stand for one. Only a quote at its beginning keeps a word from
 * being a keyword. */
static int read_word(struct parser *ps, struct cursor *c, struct hba_word *w)
{
    struct strbuf b;
    bool in_quotes = false;
    strbuf_init(&b, ps->word, sizeof(ps->word));
    w->quoting = peek_char(c) == '"' ? HBA_QUOTED : HBA_UNQUOTED;
    for (char ch; (ch = peek_char(c)) != '\n' && (in_quotes || !(is_separator(ch) || ch == '#'));) {
        c->p++;
        if (ch == '\0')
            return err_set(ps->e, ERR_INVALID, "the file has a NUL byte; save it as UTF-8");
        if (ch == '"' && !(in_quotes && peek_char(c) == '"')) {
            in_quotes = !in_quotes;
            continue;
        }
        c->p += ch == '"';
        strbuf_addc(&b, ch);
    }
    if (b.truncated)
        return err_set(ps->e, ERR_LIMIT, "the word is longer than %d bytes", WORD_BYTES_MAX - 1);
    return 0;
}

/* ---- Other files -------------------------------------------------------------------------------------------------- */

/* A relative name begins at the directory of the file that has it. */
static int resolve_path(struct parser *ps, const char *beside, const char *name,
                        char out[PATH_BYTES_MAX])
{
    const char *slash = *name == '/' ? NULL : strrchr(beside, '/');
    const int n = snprintf(out, PATH_BYTES_MAX, "%.*s%s", slash ? (int)(slash + 1 - beside) : 0,
                           beside, name);
    if (n < 0 || n >= PATH_BYTES_MAX)
        return err_set(ps->e, ERR_LIMIT, "the path is longer than %d bytes", PATH_BYTES_MAX - 1);
    return 0;
}

static struct cursor cursor_below(const struct cursor *c, const char *path)
{
    return (struct cursor){
        .path = path, .depth = c->depth + 1, .list = c->list, .reference = c->reference};
}

static int expand_reference(struct parser *ps, const struct cursor *c, struct hba_line *l,
                            const struct hba_word *reference)
{
    char path[PATH_BYTES_MAX] = "";
    struct cursor below = cursor_below(c, path);
    below.list = l;
    below.reference = reference;
    const int rc = resolve_path(ps, c->path, ps->word + 1, path);
    return rc != 0 ? rc : parse_file(ps, below, false);
}

static int include_directory(struct parser *ps, const struct cursor *c, const char *directory)
{
    char path[PATH_BYTES_MAX];
    struct hba_bytes names = {0};
    if (++ps->n_files > HBA_FILES_MAX)
        return err_set(ps->e, ERR_LIMIT, "more than %d files are included", HBA_FILES_MAX);
    int rc = ps->reader->list_directory(ps->reader->arg, directory, &names, ps->e);
    BUG_ON(rc == 0 && names.n > 0 && names.p[names.n - 1] != '\0');
    for (size_t at = 0; rc == 0 && at < names.n; at += strlen(names.p + at) + 1) {
        const int n = snprintf(path, sizeof(path), "%s/%s", directory, names.p + at);
        rc = n < 0 || n >= PATH_BYTES_MAX
                 ? err_set(ps->e, ERR_LIMIT, "a path in the directory is too long")
                 : parse_file(ps, cursor_below(c, path), false);
    }
    free(names.p);
    return rc;
}

static bool is_directive(const struct hba_line *l)
{
    const char *word = l->words[0].text;
    return l->n == 2 && l->words[1].field != l->words[0].field &&
           (strcmp(word, "include") == 0 || strcmp(word, "include_if_exists") == 0 ||
            strcmp(word, "include_dir") == 0);
}

static int follow_directive(struct parser *ps, const struct cursor *c, const struct hba_line *l)
{
    char path[PATH_BYTES_MAX];
    const char *directive = l->words[0].text, *name = l->words[1].text;
    if (!*name)
        return err_set(ps->e, ERR_INVALID, "the path is empty");
    const int rc = resolve_path(ps, c->path, name, path);
    if (rc != 0)
        return rc;
    if (strcmp(directive, "include_dir") == 0)
        return include_directory(ps, c, path);
    return parse_file(ps, cursor_below(c, path), strcmp(directive, "include_if_exists") == 0);
}

/* ---- Lines -------------------------------------------------------------------------------------------------------- */

static int read_words(struct parser *ps, struct cursor *c, struct hba_line *l)
{
    int field = 0;
    while (find_word(c)) {
        struct hba_word w = {
            .field = field, .line = c->line, .column = (int)(c->p - c->line_start) + 1};
        int rc = read_word(ps, c, &w);
        if (rc == 0 && w.quoting == HBA_UNQUOTED && ps->word[0] == '@' && ps->word[1]) {
            rc = expand_reference(ps, c, l, &w);
        } else if (rc == 0) {
            w.text = strdup(ps->word);
            rc = hba_line_push(l, w, ps->e);
        }
        /* PostgreSQL drops an empty field, and the later ones then mean something else. */
        const bool ends_field = peek_char(c) != ',';
        if (rc == 0 && ends_field && !c->list && (l->n == 0 || l->words[l->n - 1].field != field))
            rc = err_set(ps->e, ERR_INVALID, "the file behind @ is empty; put a name into it");
        if (rc != 0)
            return error_at(ps, rc, c, &w);
        field += ends_field;
    }
    return 0;
}

static int move_to_list(struct parser *ps, const struct cursor *c, struct hba_line *l)
{
    int rc = 0;
    for (int i = 0; i < l->n && rc == 0; i++) {
        struct hba_word w = *c->reference;
        w.text = l->words[i].text;
        w.quoting = l->words[i].quoting;
        l->words[i].text = NULL;
        rc = hba_line_push(c->list, w, ps->e);
    }
    return rc;
}

static int take_line(struct parser *ps, const struct cursor *c, struct hba_line *l)
{
    if (is_directive(l))
        return error_at(ps, follow_directive(ps, c, l), c, &l->words[1]);
    if (c->list)
        return error_at(ps, move_to_list(ps, c, l), c, &l->words[0]);
    const int rc = ps->kind == HBA_FILE_RULES ? hba_line_add_rule(ps->h, l, ps->e)
                                              : hba_line_add_mapping(ps->h, l, ps->e);
    return error_at(ps, rc, c, l->culprit);
}

static int parse_lines(struct parser *ps, struct cursor *c)
{
    int rc = 0;
    while (rc == 0 && c->p < c->end) {
        struct hba_line l = {.file = c->path, .line = c->line};
        rc = read_words(ps, c, &l);
        if (rc == 0 && l.n > 0)
            rc = take_line(ps, c, &l);
        hba_line_fini(&l);
        if (rc == 0)
            begin_line(c, behind_line_end(c, c->p));
    }
    return rc;
}

static int parse_file(struct parser *ps, struct cursor c, bool may_be_missing)
{
    struct hba_bytes text = {0};
    if (c.depth > HBA_FILE_DEPTH_MAX)
        return err_set(ps->e, ERR_LIMIT, "files are nested more than %d deep; look for a circle",
                       HBA_FILE_DEPTH_MAX);
    if (++ps->n_files > HBA_FILES_MAX)
        return err_set(ps->e, ERR_LIMIT, "more than %d files are included", HBA_FILES_MAX);
    int rc = ps->reader->read_file(ps->reader->arg, c.path, &text, ps->e);
    if (rc != 0)
        return rc == ERR_NOTFOUND && may_be_missing ? 0 : rc;
    BUG_ON(!text.p);
    ps->n_bytes += text.n;
    c.end = text.p + text.n;
    begin_line(&c, text.p);
    if (ps->n_bytes > HBA_FILE_BYTES_MAX)
        rc = err_set(ps->e, ERR_LIMIT, "the files have more than %d MB", HBA_FILE_BYTES_MAX >> 20);
    else
        rc = parse_lines(ps, &c);
    explicit_bzero(text.p, text.n);
    free(text.p);
    return rc;
}

int hba_add_file(struct hba *h, enum hba_file_kind kind, const char *path,
                 const struct hba_reader *reader, struct err *e)
{
    struct parser ps = {.h = h, .kind = kind, .reader = reader, .e = e};
    const int rc = parse_file(&ps, (struct cursor){.path = path}, false);
    explicit_bzero(ps.word, sizeof(ps.word));
    return rc;
}
