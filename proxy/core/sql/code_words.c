#include "code_words.h"

#include "replication/base/bug.h"
#include "catalog_names.h"
#include "pid_call.h"
#include "sqllex.h"

static unsigned effects_of_name(struct slice name, const struct catalog *cat)
{
    const uint64_t bits = catalog_lookup(cat, name);
    return catalog_if_named(bits) | catalog_if_called(bits) | catalog_if_written(bits) |
           catalog_names_call(name);
}

/* A word may have stood in quotes, so it counts as it is written and in lower case. */
static unsigned effects_of_word(struct slice word, const struct catalog *cat)
{
    static const char *const pinning[] = {"execute", "language", "load", "seed", PID_CALL_NAME};
    char buf[LEX_NAME_MAX];
    word.n = word.n < sizeof(buf) ? word.n : sizeof(buf);
    for (size_t i = 0; i < word.n; i++)
        buf[i] = str_lower(word.p[i]);
    const struct slice folded = {buf, word.n};
    if (slice_eq_any(folded, pinning, ARRAY_LEN(pinning)))
        return EFFECT_PINS;
    if (slice_starts(folded, "pg_advisory_") || slice_starts(folded, "pg_try_advisory_"))
        return EFFECT_LOCKS;
    return effects_of_name(word, cat) | effects_of_name(folded, cat);
}

/* The dollar sign is left out, because it also delimits strings. */
static bool is_in_word(char c)
{
    return c != '$' && (lex_classes[(uint8_t)c] & LEX_CLASS_IDENT);
}

unsigned code_words_effects(struct slice text, const struct catalog *cat)
{
    BUG_ON(!cat);
    unsigned effects = 0;
    for (size_t at = 0; at < text.n;) {
        size_t n = 0;
        while (at + n < text.n && is_in_word(text.p[at + n]))
            n++;
        effects |= n > 0 ? effects_of_word((struct slice){text.p + at, n}, cat) : 0U;
        at += n + 1;
    }
    return (effects & EFFECTS_OF_LASTING_STATE ? EFFECT_PINS : 0U) | (effects & EFFECT_LOCKS);
}
