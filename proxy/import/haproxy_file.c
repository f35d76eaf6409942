#include "haproxy_file.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "replication/base/str.h"
#include "access.h"
#include "draft.h"
#include "nodes.h"
#include "source.h"

/* HAProxy's own limit. */
enum { WORDS_MAX = 64 };

/* Returns false without memory. */
static bool split_words(const struct source_line *at, struct haproxy_line *l)
{
    const char *p = at->text;
    char *out = malloc(strlen(p) + 1);
    *l = (struct haproxy_line){.at = at, .words = out};
    for (; out && *p && *p != '#' && l->n < WORDS_MAX; p += strspn(p, " \t")) {
        for (char quote = 0; *p && (quote || !strchr(" \t#", *p)); p++) {
            if (!quote && (*p == '"' || *p == '\'')) {
                quote = *p;
            } else if (*p == quote) {
                quote = 0;
            } else {
                p += *p == '\\' && p[1] && quote != '\'';
                *out++ = *p;
            }
        }
        *out++ = '\0';
        l->n++;
    }
    return l->words != NULL;
}

const char *haproxy_word(const struct haproxy_line *l, int i)
{
    if (!l || i >= l->n)
        return "";
    const char *word = l->words;
    for (; i > 0; i--)
        word += strlen(word) + 1;
    return word;
}

static bool has_words_at(const struct haproxy_line *l, int i, const char *words)
{
    for (; *words; i++) {
        const size_t n = strcspn(words, " ");
        if (!slice_eq((struct slice){words, n}, haproxy_word(l, i)))
            return false;
        words += n + (words[n] == ' ');
    }
    return true;
}

bool haproxy_starts(const struct haproxy_line *l, const char *words)
{
    return has_words_at(l, 0, words);
}

/* Returns the index of the last such word at or behind `from`, or -1. */
static int find_word(const struct haproxy_line *l, int from, const char *word)
{
    for (int i = l ? l->n - 1 : -1; i >= from; i--)
        if (strcmp(haproxy_word(l, i), word) == 0)
            return i;
    return -1;
}

const char *haproxy_argument(const struct haproxy_line *l, const char *keyword)
{
    const int i = find_word(l, 1, keyword);
    return i < 0 ? NULL : haproxy_word(l, i + 1);
}

const struct haproxy_line *haproxy_find(const struct haproxy_section *s, const char *words)
{
    for (; s; s = s->defaults)
        for (const struct haproxy_line *l = s->end - 1; l > s->lines; l--) {
            if (haproxy_starts(l, words))
                return l;
            if (haproxy_starts(l, "no") && has_words_at(l, 1, words))
                return NULL;
        }
    return NULL;
}

const struct haproxy_line *haproxy_find_global(const struct haproxy_file *f, const char *words)
{
    const struct haproxy_line *found = NULL;
    for (int i = f->n - 1; !found && i >= 0; i--)
        if (f->sections[i].kind == HAPROXY_GLOBAL)
            found = haproxy_find(&f->sections[i], words);
    return found;
}

const char *haproxy_server_option(const struct haproxy_section *s,
                                  const struct haproxy_line *server, const char *keyword)
{
    char negation[32];
    (void)snprintf(negation, sizeof(negation), "no-%s", keyword);
    for (const struct haproxy_line *l = server; s; s = s->defaults, l = s ? s->end - 1 : NULL)
        for (; l > s->lines; l--) {
            if (l != server && !haproxy_starts(l, "default-server"))
                continue;
            /* The options of a server follow its name and address. */
            const int from = l == server ? 3 : 1, i = find_word(l, from, keyword);
            if (find_word(l, from, negation) > i)
                return NULL;
            if (i >= 0)
                return haproxy_word(l, i + 1);
        }
    return NULL;
}

void haproxy_split_address(const char *text, struct nodes_server *out)
{
    const char *family = strchr(text, '@');
    text = family ? family + 1 : text;
    const char *colon = strrchr(text, ':');
    if (colon && strpbrk(colon, "]}"))
        colon = NULL;
    struct slice host = {text, colon ? (size_t)(colon - text) : strlen(text)};
    if (host.n >= 2 && host.p[0] == '[')
        host = (struct slice){host.p + 1, host.n - 2};
    (void)snprintf(out->host, sizeof(out->host), "%.*s", (int)host.n, host.p);
    (void)str_copy(out->port, sizeof(out->port), colon ? colon + 1 : "");
}

void haproxy_set_file(const struct haproxy_file *f, struct haproxy_tls_file file, struct draft *d)
{
    char path[SOURCE_PATH_MAX];
    struct strbuf b;
    const char *keyword = strstr(file.setting, "ca_file") || strstr(file.setting, "crl_file")
                              ? "ca-base"
                              : "crt-base";
    const char *base = *file.path == '/' ? "" : haproxy_word(haproxy_find_global(f, keyword), 1);
    strbuf_init(&b, path, sizeof(path));
    strbuf_addf(&b, "%s%s%s", base, *base ? "/" : "", file.path);
    const size_t n = b.n;
    strbuf_adds(&b, ".key");
    if (!strstr(file.setting, "key_file") || !source_exists(path))
        path[n] = '\0';
    access_set_file(d, file.section, file.setting, path, file.line->at);
}

/* Returns the kind of section that the line begins, or 0. */
static enum haproxy_kind kind_of(const struct haproxy_line *l)
{
    static const char *const kinds[] = {[HAPROXY_GLOBAL] = "global",
                                        [HAPROXY_DEFAULTS] = "defaults",
                                        [HAPROXY_FRONTEND] = "frontend",
                                        [HAPROXY_BACKEND] = "backend",
                                        [HAPROXY_LISTEN] = "listen"};
    static const char *const others[] = {"peers",    "userlist",  "resolvers",   "program",
                                         "cache",    "mailers",   "ring",        "http-errors",
                                         "fcgi-app", "crt-store", "log-forward", "traces"};
    for (enum haproxy_kind k = HAPROXY_GLOBAL; k <= HAPROXY_LISTEN; k++)
        if (haproxy_starts(l, kinds[k]))
            return k;
    for (size_t i = 0; i < ARRAY_LEN(others); i++)
        if (haproxy_starts(l, others[i]))
            return HAPROXY_OTHER;
    return 0;
}

/* A proxy inherits from the defaults that it names, else from the last ones before it. */
static const struct haproxy_section *defaults_of(const struct haproxy_file *f,
                                                 const struct haproxy_line *title)
{
    const char *from = haproxy_argument(title, "from");
    if (kind_of(title) < HAPROXY_DEFAULTS || (kind_of(title) == HAPROXY_DEFAULTS && !from))
        return NULL;
    for (int i = f->n - 1; i >= 0; i--)
        if (f->sections[i].kind == HAPROXY_DEFAULTS &&
            (!from || strcmp(f->sections[i].name, from) == 0))
            return &f->sections[i];
    return NULL;
}

static void add_line(struct haproxy_file *f, const struct haproxy_line *l, struct draft *d)
{
    const enum haproxy_kind kind = kind_of(l);
    if (kind && f->n == HAPROXY_SECTIONS_MAX) {
        draft_refuse(d, l->at, "there are more than %d sections", HAPROXY_SECTIONS_MAX);
    } else if (kind) {
        const struct haproxy_section *defaults = defaults_of(f, l);
        if (!defaults && haproxy_argument(l, "from"))
            draft_refuse(d, l->at, "these defaults are not in the file");
        f->sections[f->n++] =
            (struct haproxy_section){kind, haproxy_word(l, 1), l, l + 1, defaults};
    } else if (haproxy_starts(l, ".if") || haproxy_starts(l, "{%") || haproxy_starts(l, "{%-")) {
        draft_refuse(d, l->at, "conditions cannot be evaluated: import a copy without them");
    } else if (f->n == 0) {
        draft_refuse(d, l->at, "expected a section such as `global`; is this haproxy.cfg?");
    } else {
        f->sections[f->n - 1].end = l + 1;
    }
}

void haproxy_file_init(struct haproxy_file *f, const struct source *s, struct draft *d)
{
    f->lines = calloc((size_t)s->n, sizeof(*f->lines));
    for (int i = 0; i < s->n; i++) {
        if (!*s->lines[i].text || *s->lines[i].text == '#')
            continue;
        if (!f->lines || !split_words(&s->lines[i], &f->lines[f->n_lines])) {
            draft_out_of_memory(d);
            return;
        }
        add_line(f, &f->lines[f->n_lines++], d);
    }
}

void haproxy_file_fini(struct haproxy_file *f)
{
    for (int i = 0; i < f->n_lines; i++)
        free(f->lines[i].words);
    free(f->lines);
}
