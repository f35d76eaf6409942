/* What the effects of code (effects.h) mean for the statement that reaches it. */
#include "classify.h"

#include "replication/base/bug.h"

enum { FIRST_USER_OID = 16384 };

static const struct {
    unsigned effect, touches, facts, footprint;
    uint8_t defines;
    bool stateful;
} meanings[] = {
    {EFFECT_NODAL, .facts = FACT_NODAL},
    {EFFECT_SESSION, .touches = TOUCH_ANY, .facts = FACT_ALL_SETTINGS},
    {EFFECT_ASKS, .touches = TOUCH_CUSTOM},
    {EFFECT_TIME, .facts = FACT_TELLS_TIME},
    {EFFECT_PINS, .touches = TOUCH_FUNCTION},
    {EFFECT_SEED, .touches = TOUCH_SEED},
    {EFFECT_LOAD, .touches = TOUCH_LOAD},
    {EFFECT_LOCKS, .facts = FACT_LOCKS},
    {EFFECT_SEQUENCE, .touches = TOUCH_SEQUENCE},
    {EFFECT_SYNC_COMMIT, .facts = FACT_SYNC_COMMIT},
    {EFFECT_RESETS, .facts = FACT_RESETS | FACT_RESETS_ROLE},
    {EFFECT_UNNAMED_SETTING, .facts = FACT_UNNAMED_SETTING},
    {EFFECT_DEFINES_NAMES, .defines = DEFINES_NAMES | DEFINES_NUMBERS},
    {EFFECT_DEFINES_CODE, .defines = DEFINES_CODE},
    {EFFECT_DEFINES_DEFAULTS, .defines = DEFINES_DEFAULTS},
    {EFFECT_FOLDS, .facts = FACT_FOLDS_SESSION},
    {EFFECT_CATALOGS, .footprint = FOOTPRINT_CATALOGS},
    {EFFECT_PREPARED_NAMES, .touches = TOUCH_NAMES | TOUCH_EXECUTE, .facts = FACT_MORE_PREPARED},
    {EFFECT_OPAQUE, .footprint = FOOTPRINT_OPAQUE_CODE},
    {EFFECT_EXCLUDES_READERS, .footprint = FOOTPRINT_EXCLUDES_READERS},
    {EFFECT_STATEFUL, .stateful = true},
};
static_assert(ARRAY_LEN(meanings) == EFFECTS_NR - 1, "each effect but EFFECT_PRIMARY has a row");

void classify_add_effects(struct classification *k, unsigned effects)
{
    BUG_ON(effects & ~(unsigned)EFFECTS_ALL);
    for (size_t i = 0; effects && i < ARRAY_LEN(meanings); i++) {
        if (!(effects & meanings[i].effect))
            continue;
        k->touches |= meanings[i].touches;
        k->facts |= meanings[i].facts;
        k->footprint.facts |= meanings[i].footprint;
        k->defines |= meanings[i].defines;
        k->calls_session_function |= meanings[i].stateful;
    }
}

bool classify_uses_session(const struct classification *k)
{
    BUG_ON(!k);
    return k->calls_session_function || (k->facts & FACT_LOCKS) ||
           ((k->touches | k->releases) & ~(unsigned)(TOUCH_CUSTOM | TOUCH_MODULE));
}

void classify_parameter(const struct catalog *cat, uint32_t type, struct classification *k)
{
    BUG_ON(!k);
    const uint64_t bits = cat ? catalog_type(cat, type) : 0;
    classify_add_effects(k, catalog_if_named(bits));
    /* A user's type may be a domain, to which a migration can add a check. */
    k->footprint.facts |= type >= FIRST_USER_OID ? FOOTPRINT_SEES_DATA : 0U;
    if (bits & CATALOG_BIT_TABLES)
        footprint_add_all(&k->footprint);
    if ((bits & CATALOG_BIT_PRIMARY) && k->bits == CLASS_READ) {
        k->bits = k->each = k->first = CLASS_UNKNOWN;
        k->reason = REASON_HIDDEN;
    }
}
