/* Values of an INI file: quotes, comments, variables. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "err.h"
#include "ini_private.h"
#include "str.h"

enum { INI_VAR_MAX = 128 };

void ini_report(const struct ini_source *s, int column, const char *fmt, ...)
{
    char text[ERR_TEXT_MAX];
    va_list ap;
    va_start(ap, fmt);
    vsnprintf(text, sizeof(text), fmt, ap);
    va_end(ap);
    const struct ini_where at = {s->file, s->line, column};
    s->sink->on_error(s->sink->arg, &at, text);
}

static bool is_name_char(char c, bool first)
{
    return str_is_letter(c) || c == '_' || (!first && str_is_digit(c));
}

struct value {
    const struct ini_source *src;
    const char *p; /* raw text, NUL-terminated */
    size_t i;
    struct strbuf out;
};

static int value_column(const struct value *v, size_t i)
{
    return v->src->value_column + (int)i;
}

/* At "${": appends the variable's value. False after an error. */
static bool expand(struct value *v)
{
    const size_t at = v->i;
    const char *name = v->p + at + 2;
    const char *close = strchr(name, '}');
    size_t n = 0;
    while (is_name_char(name[n], n == 0))
        n++;
    if (!close) {
        ini_report(v->src, value_column(v, at),
                   "\"${\" without \"}\" (write $${ for a plain \"${\")");
        return false;
    }
    const bool has_default = name[n] == ':' && name[n + 1] == '-';
    if (n == 0 || n >= INI_VAR_MAX || (name + n != close && !has_default)) {
        ini_report(v->src, value_column(v, at),
                   "bad variable \"%.*s\": expected ${NAME} or ${NAME:-default}",
                   (int)(close - name + 3 < 64 ? close - name + 3 : 64), v->p + at);
        return false;
    }
    char var[INI_VAR_MAX];
    memcpy(var, name, n);
    var[n] = '\0';
    const char *text = getenv(var);
    if (text && (*text || !has_default)) {
        strbuf_adds(&v->out, text);
    } else if (has_default) {
        strbuf_add(&v->out, name + n + 2, (size_t)(close - (name + n + 2)));
    } else {
        ini_report(v->src, value_column(v, at), "environment variable \"%s\" is not set", var);
        return false;
    }
    v->i = (size_t)(close + 1 - v->p);
    return true;
}

/* One character or variable, the same inside and outside quotes. */
static bool copy_one(struct value *v)
{
    const char *p = v->p + v->i;
    if (p[0] == '$' && p[1] == '$' && p[2] == '{') {
        strbuf_adds(&v->out, "${");
        v->i += 3;
        return true;
    }
    if (p[0] == '$' && p[1] == '{')
        return expand(v);
    strbuf_addc(&v->out, p[0]);
    v->i++;
    return true;
}

static char unescape(char c)
{
    switch (c) {
    case 'n':
        return '\n';
    case 'r':
        return '\r';
    case 't':
        return '\t';
    default:
        return c;
    }
}

static bool decode_quoted(struct value *v)
{
    const char quote = v->p[0];
    v->i = 1;
    for (;;) {
        const char *p = v->p + v->i;
        if (p[0] == quote && p[1] != quote)
            break;
        if (p[0] == '\0' || (p[0] == '\\' && p[1] == '\0')) {
            ini_report(v->src, value_column(v, 0), "the quote is not closed");
            return false;
        }
        if (p[0] == quote || p[0] == '\\') {
            strbuf_addc(&v->out, p[0] == '\\' ? unescape(p[1]) : quote);
            v->i += 2;
        } else if (!copy_one(v)) {
            return false;
        }
    }
    v->i++;
    const size_t after = v->i;
    while (str_is_space(v->p[v->i]))
        v->i++;
    if (v->p[v->i] && (v->p[v->i] != '#' || v->i == after)) {
        ini_report(v->src, value_column(v, v->i), "text after the closing quote");
        return false;
    }
    return true;
}

/* Length of an unquoted value without its comment. A pair of quotes inside ("user='a #b'") protects a '#'. */
static size_t plain_length(const char *p)
{
    size_t i = 0;
    while (p[i]) {
        if (p[i] == '#' && (i == 0 || str_is_space(p[i - 1])))
            break;
        const char *close = p[i] == '\'' ? strchr(p + i + 1, '\'') : NULL;
        i = close ? (size_t)(close - p) + 1 : i + 1;
    }
    while (i && str_is_space(p[i - 1]))
        i--;
    return i;
}

static bool decode_plain(struct value *v)
{
    const size_t n = plain_length(v->p);
    while (v->i < n) {
        if (!copy_one(v))
            return false;
    }
    return true;
}

/* The quotes that word processors make of ' and ": U+2018 to U+201F. */
static bool starts_typographic(const char *p)
{
    return p[0] == '\xe2' && p[1] == '\x80' && (unsigned char)p[2] >= 0x98 &&
           (unsigned char)p[2] <= 0x9f;
}

bool ini_decode(const struct ini_source *s, const char *raw, char *out, size_t cap)
{
    struct value v = {.src = s, .p = raw, .i = 0};
    strbuf_init(&v.out, out, cap);
    if (starts_typographic(raw)) {
        ini_report(s, value_column(&v, 0), "a typographic quote: write ' instead");
        return false;
    }
    if (!(raw[0] == '\'' || raw[0] == '"' ? decode_quoted(&v) : decode_plain(&v)))
        return false;
    if (v.out.truncated) {
        ini_report(s, value_column(&v, 0), "the value is longer than %d bytes",
                   INI_VALUE_BYTES_MAX);
        return false;
    }
    return true;
}
