#include "hint.h"

#include "proxy/core/session/settings.h"
#include "replication/base/quantity.h"

static bool parts(char c)
{
    return c == ' ' || c == '\t' || c == '\n' || c == '\r' || c == ',';
}

static struct slice next_word(struct slice *text)
{
    size_t at = 0;
    while (at < text->n && parts(text->p[at]))
        at++;
    size_t to = at;
    while (to < text->n && !parts(text->p[to]))
        to++;
    const struct slice word = {text->p + at, to - at};
    *text = (struct slice){text->p + to, text->n - to};
    return word;
}

/* What stands behind "key=". */
static bool value_of(struct slice word, const char *key, struct slice *value)
{
    size_t n = 0;
    while (n < word.n && word.p[n] != '=')
        n++;
    if (n == word.n || !slice_ieq((struct slice){word.p, n}, key))
        return false;
    *value = (struct slice){word.p + n + 1, word.n - n - 1};
    return true;
}

struct hint hint_parse(struct slice text)
{
    struct hint h = {0};
    for (;;) {
        const struct slice word = next_word(&text);
        struct slice value;
        if (word.n == 0)
            return h;
        if (slice_ieq(word, "primary"))
            h.primary = true;
        else if (slice_ieq(word, "replica"))
            h.replica = true;
        else if (value_of(word, "node", &value) && value.n > 0)
            h.node = value;
        else if (value_of(word, "consistency", &value) && consistency_parse(value, &h.level))
            continue;
        else if (!value_of(word, "max_lag", &value) ||
                 !quantity_duration(value, USEC_PER_MS, &h.max_lag) || h.max_lag == 0)
            h.unknown = word;
    }
}
