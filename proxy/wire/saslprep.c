/* libidn's own profile would give other keys than PostgreSQL, which looks for prohibited characters
 * before the normalization, and normalizes by a later Unicode version than 3.2. */
#include "saslprep.h"

#include <stdlib.h>
#include <stringprep.h>
#include <uninorm.h>
#include <unistr.h>

#include "replication/base/bug.h"
#include "replication/base/err.h"
#include "crypto.h"

/* NFKC makes UTF-8 at most this many times longer, as it does with U+FDFA. */
enum { NFKC_GROWTH = 11 };

/* A table is sorted and ends with zeros. The end of a single character may be 0. */
static bool table_has(const Stringprep_table_element *table, ucs4_t c)
{
    for (; (table->start || table->end) && table->start <= c; table++)
        if (c == table->start || c <= table->end)
            return true;
    return false;
}

static bool is_prohibited(ucs4_t c)
{
    static const Stringprep_table_element *const tables[] = {
        stringprep_rfc3454_A_1, stringprep_rfc3454_C_2_1, stringprep_rfc3454_C_2_2,
        stringprep_rfc3454_C_3, stringprep_rfc3454_C_4,   stringprep_rfc3454_C_6,
        stringprep_rfc3454_C_7, stringprep_rfc3454_C_8,   stringprep_rfc3454_C_9};
    for (size_t i = 0; i < ARRAY_LEN(tables); i++)
        if (table_has(tables[i], c))
            return true;
    return false;
}

/* Returns the length of the mapped text, at most n, or 0 if the profile prohibits it. */
static size_t map_characters(const uint8_t *in, size_t n, uint8_t *out)
{
    size_t length = 0;
    bool first_rtl = false, last_rtl = false, any_rtl = false, any_ltr = false;
    for (size_t at = 0; at < n;) {
        ucs4_t c = 0;
        at += (size_t)u8_mbtouc(&c, in + at, n - at);
        if (table_has(stringprep_rfc3454_C_1_2, c))
            c = ' ';
        if (table_has(stringprep_rfc3454_B_1, c))
            continue;
        if (is_prohibited(c))
            return 0;
        last_rtl = table_has(stringprep_rfc3454_D_1, c);
        first_rtl = length == 0 ? last_rtl : first_rtl;
        any_rtl |= last_rtl;
        any_ltr |= table_has(stringprep_rfc3454_D_2, c);
        length += (size_t)stringprep_unichar_to_utf8(c, (char *)out + length);
    }
    /* Right-to-left text must be so throughout (RFC 3454, section 6). */
    return any_rtl && (any_ltr || !first_rtl || !last_rtl) ? 0 : length;
}

int saslprep_init(struct saslprep *out, struct slice password)
{
    const uint8_t *in = (const uint8_t *)password.p;
    const size_t n = password.n;
    *out = (struct saslprep){.text = password};
    /* ASCII has as many characters as bytes. */
    if (n == 0 || u8_check(in, n) || u8_mbsnlen(in, n) == n)
        return 0;
    uint8_t *mapped = calloc(n, 1 + NFKC_GROWTH);
    if (!mapped)
        return ERR_NOMEM;
    out->memory = mapped;
    out->size = n * (1 + NFKC_GROWTH);
    const size_t n_mapped = map_characters(in, n, mapped);
    if (n_mapped == 0)
        return 0;
    size_t length = n * NFKC_GROWTH;
    const uint8_t *normal = u8_normalize(UNINORM_NFKC, mapped, n_mapped, mapped + n, &length);
    if (!normal)
        return ERR_NOMEM;
    BUG_ON(normal != mapped + n);
    out->text = (struct slice){(const char *)normal, length};
    return 0;
}

void saslprep_fini(struct saslprep *p)
{
    if (p->memory)
        crypto_wipe(p->memory, p->size);
    free(p->memory);
    *p = (struct saslprep){0};
}
