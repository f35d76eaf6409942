#include "lines.h"

#include <string.h>

bool line_next(struct slice *text, struct line *l)
{
    const char *p = text->p;
    const char *end = text->n ? memchr(p, '\n', text->n) : NULL;
    const char *space = end ? memchr(p, ' ', (size_t)(end - p)) : NULL;
    if (!space || space - p >= LINES_MAX || end - space - 1 >= LINES_MAX)
        return false;
    memcpy(l->key, p, (size_t)(space - p));
    l->key[space - p] = '\0';
    memcpy(l->value, space + 1, (size_t)(end - space - 1));
    l->value[end - space - 1] = '\0';
    *text = (struct slice){end + 1, text->n - (size_t)(end + 1 - p)};
    return true;
}

bool line_u64(const struct line *l, const char *key, uint64_t *out)
{
    return strcmp(l->key, key) == 0 && str_to_u64(l->value, out);
}

bool line_text(const struct line *l, const char *key, char *out, size_t cap)
{
    return strcmp(l->key, key) == 0 && str_copy(out, cap, l->value);
}

bool line_is_note(const struct line *l)
{
    return strncmp(l->key, "note.", 5) == 0;
}
