#include "literals.h"

#include <string.h>

#include "sqllex.h"

static bool has_time_word(struct slice text)
{
    for (size_t i = 0, from = 0; i < text.n; i++) {
        if (lex_classes[(uint8_t)text.p[i]] & LEX_CLASS_IDENT_START)
            continue;
        const struct slice word = {text.p + from, i - from};
        if (slice_ieq(word, "now") || slice_ieq(word, "today") || slice_ieq(word, "tomorrow") ||
            slice_ieq(word, "yesterday"))
            return true;
        from = i + 1;
    }
    return false;
}

unsigned literals_of(struct slice sql, enum lex_syntax syntax)
{
    struct lexer lx;
    unsigned found = LITERALS_KNOWN;
    lex_init(&lx, sql, syntax);
    for (struct lex_token t = lex_next(&lx); t.kind > LEX_ERROR; t = lex_next(&lx)) {
        if (t.kind >= LEX_STRING && t.kind <= LEX_DOLLAR && has_time_word(t.text))
            found |= LITERALS_TIME;
        if (t.kind == LEX_STRING && memchr(t.text.p, '\\', t.text.n))
            found |= LITERALS_BACKSLASH;
        if (!slice_is_ascii(t.text))
            found |= LITERALS_ENCODING;
    }
    return found;
}
