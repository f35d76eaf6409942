#include "hba_regex.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

#include "replication/base/bug.h"

enum {
    PATTERN_BYTES_MAX = 4096,
    /* The longest translation of an escape has four times its bytes. */
    TRANSLATED_BYTES_MAX = 4 * PATTERN_BYTES_MAX + 32,
    LITERAL_BYTES_MAX = 32,
    /* A client chooses the name, so the steps from each of its bytes are limited. */
    STEPS_MAX = 20000,
    HEAP_KB_MAX = 1024
};

struct hba_regex {
    /* Every name that matches contains this text. To search for it is much cheaper than a run. */
    char required[LITERAL_BYTES_MAX];
    pcre2_code *code;
    pcre2_match_context *limits;
    struct hba_regex *next;
};

struct translation {
    const char *p;
    struct strbuf out;
    int depth;
    int lookahead_depth; /* that of the outermost open lookahead; 0: none */
    bool has_choice;     /* an alternative, or a quantifier that is not greedy or follows a group */
    /* The ordinary characters outside parentheses that came last, and the longest such text. */
    char literal[LITERAL_BYTES_MAX], longest[LITERAL_BYTES_MAX];
    size_t literal_bytes;
};

static bool is_one_of(char c, const char *set)
{
    return c && strchr(set, c);
}

static void copy_bytes(struct translation *t, size_t n)
{
    strbuf_add(&t->out, t->p, n);
    t->p += n;
}

static bool copy_if_next(struct translation *t, const char *text)
{
    const bool next = strncmp(t->p, text, strlen(text)) == 0;
    if (next)
        copy_bytes(t, strlen(text));
    return next;
}

/* Other letters differ between the two dialects: \b is a backspace for PostgreSQL. */
static bool translate_escape(struct translation *t, bool in_brackets)
{
    static const char constraints[] = "AZmMyY";
    static const char *const in_pcre[] = {"\\A", "\\z", "\\b(?=\\w)", "\\b(?!\\w)", "\\b", "\\B"};
    const char c = t->p[1];
    if (!in_brackets && is_one_of(c, constraints)) {
        strbuf_adds(&t->out, in_pcre[strchr(constraints, c) - constraints]);
        t->p += 2;
        return true;
    }
    if (str_is_alnum(c) && !is_one_of(c, "dDsSwWtnr"))
        return false;
    copy_bytes(t, c ? 2 : 1);
    return true;
}

static bool translate_brackets(struct translation *t)
{
    copy_bytes(t, 1);
    (void)copy_if_next(t, "^");
    (void)copy_if_next(t, "]");
    while (*t->p && *t->p != ']') {
        if (*t->p == '\\') {
            if (!translate_escape(t, true))
                return false;
        } else if (copy_if_next(t, "[:")) {
            copy_bytes(t, strspn(t->p, "abcdefghijklmnopqrstuvwxyz"));
            if (!copy_if_next(t, ":]"))
                return false;
        } else if (*t->p == '[' && is_one_of(t->p[1], ".=")) {
            return false;
        } else {
            copy_bytes(t, 1);
        }
    }
    (void)copy_if_next(t, "]");
    return true;
}

static bool translate_group(struct translation *t)
{
    t->depth++;
    if (copy_if_next(t, "(?=") || copy_if_next(t, "(?!")) {
        t->lookahead_depth = t->lookahead_depth ? t->lookahead_depth : t->depth;
        return true;
    }
    if (copy_if_next(t, "(?:"))
        return true;
    /* Parentheses in a lookahead do not capture for PostgreSQL. */
    strbuf_adds(&t->out, t->lookahead_depth ? "(?:" : "(");
    t->p++;
    return !is_one_of(*t->p, "?*");
}

static bool translate_quantifier(struct translation *t)
{
    const bool is_bound = *t->p == '{';
    copy_bytes(t, is_bound ? 1 + strspn(t->p + 1, "0123456789,") : 1);
    if (is_bound && !copy_if_next(t, "}"))
        return false;
    if (copy_if_next(t, "?"))
        t->has_choice = true;
    return *t->p != '+';
}

static void end_literal(struct translation *t)
{
    t->literal[t->literal_bytes] = '\0';
    if (t->literal_bytes > strlen(t->longest))
        memcpy(t->longest, t->literal, sizeof(t->longest));
    t->literal_bytes = 0;
}

/* Inspects the part of the pattern that is about to be translated. */
static void track_literal(struct translation *t)
{
    const bool escaped = *t->p == '\\';
    const char c = t->p[escaped];
    if (t->depth == 0 && (escaped ? !str_is_alnum(c) : !is_one_of(c, "^$.[()|*+?{"))) {
        if (t->literal_bytes < LITERAL_BYTES_MAX - 1)
            t->literal[t->literal_bytes++] = c;
        return;
    }
    /* A quantifier makes the character before it optional. */
    if (t->literal_bytes > 0 && is_one_of(c, "*?{"))
        t->literal_bytes--;
    end_literal(t);
}

static bool translate_next(struct translation *t)
{
    const char c = *t->p;
    track_literal(t);
    if (c == '\\')
        return translate_escape(t, false);
    if (c == '[')
        return translate_brackets(t);
    if (c == '(')
        return translate_group(t);
    if (is_one_of(c, "*+?") || (c == '{' && str_is_digit(t->p[1])))
        return translate_quantifier(t);
    if (c == ')' && t->depth-- == t->lookahead_depth)
        t->lookahead_depth = 0;
    if (c == '|' || (c == ')' && is_one_of(t->p[1], "*+?{")))
        t->has_choice = true;
    if (c == '{')
        strbuf_addc(&t->out, '\\');
    copy_bytes(t, 1);
    return true;
}

static int translate(struct translation *t, bool capture, struct err *e)
{
    if (strlen(t->p) > PATTERN_BYTES_MAX || strncmp(t->p, "***", 3) == 0)
        return ERR_REFUSED;
    strbuf_adds(&t->out, "(?:");
    const bool ignores_case = copy_if_next(t, "(?i)"), has_alternative = strchr(t->p, '|');
    while (*t->p && t->depth >= 0)
        if (!translate_next(t))
            return ERR_REFUSED;
    if (t->depth != 0)
        return err_set(e, ERR_INVALID, "invalid regular expression: parentheses are not balanced");
    strbuf_adds(&t->out, capture && t->has_choice ? ")(?C)" : ")");
    BUG_ON(t->out.truncated);
    end_literal(t);
    if (ignores_case || has_alternative)
        t->longest[0] = '\0';
    return 0;
}

int hba_regex_compile(struct hba_regex **list, const char *pattern, bool capture, struct err *e)
{
    char text[TRANSLATED_BYTES_MAX];
    struct translation t = {.p = pattern};
    strbuf_init(&t.out, text, sizeof(text));
    const int rc = translate(&t, capture, e);
    if (rc != 0)
        return rc;
    struct hba_regex *r = calloc(1, sizeof(*r));
    if (!r || !(r->limits = pcre2_match_context_create(NULL))) {
        free(r);
        return err_set(e, ERR_NOMEM, "out of memory");
    }
    (void)pcre2_set_match_limit(r->limits, STEPS_MAX);
    (void)pcre2_set_heap_limit(r->limits, HEAP_KB_MAX);
    int code;
    PCRE2_SIZE offset;
    const uint32_t options = PCRE2_DOTALL | PCRE2_DOLLAR_ENDONLY | PCRE2_NEVER_UTF |
                             (capture ? PCRE2_NO_AUTO_POSSESS : PCRE2_NO_AUTO_CAPTURE);
    r->code = pcre2_compile((PCRE2_SPTR)text, t.out.n, options, &code, &offset, NULL);
    if (!r->code) {
        PCRE2_UCHAR message[128];
        (void)pcre2_get_error_message(code, message, sizeof(message));
        hba_regex_free(r);
        return err_set(e, ERR_INVALID, "invalid regular expression: %s", (const char *)message);
    }
    memcpy(r->required, t.longest, sizeof(r->required));
    r->next = *list;
    *list = r;
    return 0;
}

void hba_regex_free(struct hba_regex *list)
{
    while (list) {
        struct hba_regex *r = list;
        list = r->next;
        pcre2_code_free(r->code);
        pcre2_match_context_free(r->limits);
        free(r);
    }
}

static int run_regex(const struct hba_regex *r, const char *name, struct hba_regex_memory *m,
                     pcre2_match_context *context)
{
    if (!m->match_data && !(m->match_data = pcre2_match_data_create(2, NULL)))
        return ERR_NOMEM;
    const int rc =
        pcre2_match(r->code, (PCRE2_SPTR)name, strlen(name), 0, 0, m->match_data, context);
    if (rc == PCRE2_ERROR_NOMATCH)
        return 0;
    return rc >= 0 ? 1 : ERR_LIMIT;
}

int hba_regex_test(const struct hba_regex *r, const char *name, struct hba_regex_memory *m)
{
    if (!strstr(name, r->required))
        return 0;
    return run_regex(r, name, m, r->limits);
}

/* The first way in which the expression matched. */
struct first_match {
    bool found;
    PCRE2_SIZE start, group[2];
};

/* Among alternatives PCRE2 takes the first that matches, and PostgreSQL the longest. So every way to match is tried, and all that
 * begin at the same byte must agree about the group. */
static int on_match(pcre2_callout_block *b, void *arg)
{
    struct first_match *first = arg;
    const bool has_group = b->capture_top > 1;
    const PCRE2_SIZE from = has_group ? b->offset_vector[2] : PCRE2_UNSET;
    const PCRE2_SIZE to = has_group ? b->offset_vector[3] : PCRE2_UNSET;
    if (!first->found)
        *first = (struct first_match){true, b->start_match, {from, to}};
    if (b->start_match != first->start)
        return PCRE2_ERROR_NOMATCH;
    return from == first->group[0] && to == first->group[1] ? 1 : PCRE2_ERROR_CALLOUT;
}

int hba_regex_capture(const struct hba_regex *r, const char *name, struct hba_regex_memory *m,
                      struct slice *group)
{
    uint32_t n_groups = 0;
    struct first_match first = {0};
    if (!strstr(name, r->required))
        return 0;
    pcre2_match_context *context = pcre2_match_context_copy(r->limits);
    if (!context)
        return ERR_NOMEM;
    (void)pcre2_set_callout(context, on_match, &first);
    const int rc = run_regex(r, name, m, context);
    pcre2_match_context_free(context);
    if (rc < 0 || (rc == 0 && !first.found))
        return rc;
    const PCRE2_SIZE *at = first.found ? first.group : pcre2_get_ovector_pointer(m->match_data) + 2;
    (void)pcre2_pattern_info(r->code, PCRE2_INFO_CAPTURECOUNT, &n_groups);
    if (n_groups == 0 || at[0] == PCRE2_UNSET)
        return ERR_NOTFOUND;
    *group = (struct slice){name + at[0], at[1] - at[0]};
    return 1;
}

void hba_regex_memory_fini(struct hba_regex_memory *m)
{
    pcre2_match_data_free(m->match_data);
    m->match_data = NULL;
}
