#include "rules.h"

#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/networks.h"

enum { ID_DIGITS = 16 };

bool rules_next_item(const char **list, struct slice *item)
{
    while (**list) {
        *item = str_list_next(list);
        if (item->n > 0)
            return true;
    }
    return false;
}

bool rules_parse_id(struct slice text, uint64_t *id)
{
    *id = 0;
    for (size_t i = 0; i < text.n; i++) {
        const int digit = str_hex_digit(text.p[i]);
        if (digit < 0)
            return false;
        *id = *id << 4 | (uint64_t)digit;
    }
    return text.n == ID_DIGITS;
}

/* -- conditions ------------------------------------------------------------------------------------------------------ */

/* Returns true if the list matches everything that `item` stands for. */
typedef bool contains_fn(const char *list, struct slice item);

static bool contains_name(const char *list, struct slice name)
{
    for (struct slice item; rules_next_item(&list, &item);) {
        const bool prefix = item.p[item.n - 1] == '*';
        const size_t n = item.n - prefix;
        if ((prefix ? name.n >= n : name.n == n) && memcmp(item.p, name.p, n) == 0)
            return true;
    }
    return false;
}

static bool contains_address(const char *list, struct slice address)
{
    return slice_eq(address, "unix") ? contains_name(list, address)
                                     : networks_contain(list, address);
}

bool rules_list_matches(const char *list, const char *name)
{
    return !*list || contains_name(list, slice_of(name));
}

static bool matches_session(const struct rule *r, const struct rule_session *s)
{
    return rules_list_matches(r->database, s->database) && rules_list_matches(r->user, s->user) &&
           rules_list_matches(r->application_name, s->application_name) &&
           rules_list_matches(r->listener, s->listener) &&
           (!*r->client_address || contains_address(r->client_address, slice_of(s->address)));
}

static bool list_covers(const char *wide, const char *narrow, contains_fn *contains)
{
    if (!*wide)
        return true;
    if (!*narrow)
        return contains(wide, slice_of("*"));
    for (struct slice item; rules_next_item(&narrow, &item);)
        if (!contains(wide, item))
            return false;
    return true;
}

/* Returns true if `wide` matches every session that `narrow` matches. */
static bool covers_sessions(const struct rule *wide, const struct rule *narrow)
{
    return list_covers(wide->database, narrow->database, contains_name) &&
           list_covers(wide->user, narrow->user, contains_name) &&
           list_covers(wide->application_name, narrow->application_name, contains_name) &&
           list_covers(wide->listener, narrow->listener, contains_name) &&
           list_covers(wide->client_address, narrow->client_address, contains_address);
}

/* -- statements ------------------------------------------------------------------------------------------------------ */

static bool next_id(const char **list, uint64_t *id)
{
    for (struct slice item; rules_next_item(list, &item);)
        if (rules_parse_id(item, id))
            return true;
    return false;
}

static size_t first_slot(const struct rule_set *set, uint64_t id)
{
    return (id * UINT64_C(0x9e3779b97f4a7c15) >> 32) & (set->n_slots - 1);
}

static size_t next_slot(const struct rule_set *set, size_t at)
{
    return (at + 1) & (set->n_slots - 1);
}

/* At least half of the slots stay free, so every search ends. */
size_t rules_count_slots(const struct rule_set *set)
{
    size_t ids = 0, slots = 2;
    uint64_t id;
    for (int i = 0; i < set->n; i++)
        for (const char *list = set->rules[i].statement; next_id(&list, &id);)
            ids++;
    while (slots < 2 * ids)
        slots *= 2;
    return ids ? slots : 0;
}

/* Rules are added in their order, so a search meets the slots of one id in the order of their words. */
static void add_statement(struct rule_set *set, uint64_t id, int rule)
{
    const uint32_t word = (uint32_t)rule / 64;
    size_t at = first_slot(set, id);
    while (set->slots[at].rules && (set->slots[at].id != id || set->slots[at].word != word))
        at = next_slot(set, at);
    set->slots[at].id = id;
    set->slots[at].word = word;
    set->slots[at].rules |= UINT64_C(1) << rule % 64;
}

int rules_find(const struct rule_set *set, const uint64_t *candidates, uint64_t id)
{
    if (set->n_slots == 0)
        return RULE_NONE;
    for (size_t at = first_slot(set, id); set->slots[at].rules; at = next_slot(set, at)) {
        const struct rule_slot *s = &set->slots[at];
        const uint64_t found = s->id == id ? s->rules & candidates[s->word] : 0;
        if (found)
            return (int)s->word * 64 + __builtin_ctzll(found);
    }
    return RULE_NONE;
}

/* A rule is shadowed by an earlier one for all statements of its sessions, or by earlier ones for each statement that it names. */
static int find_shadow(const struct rule_set *set, int rule)
{
    const struct rule *r = &set->rules[rule];
    uint64_t wider[RULES_MAX / 64] = {0}, id;
    int by = RULE_NONE;
    for (int i = 0; i < rule; i++) {
        const struct rule *earlier = &set->rules[i];
        if (!covers_sessions(earlier, r))
            continue;
        if (!*earlier->statement)
            return i;
        wider[i / 64] |= UINT64_C(1) << i % 64;
    }
    for (const char *list = r->statement; next_id(&list, &id);) {
        by = rules_find(set, wider, id);
        if (by == RULE_NONE)
            break;
    }
    return by;
}

void rules_index(struct rule_set *set)
{
    BUG_ON(set->n > RULES_MAX);
    BUG_ON(set->n_slots != rules_count_slots(set));
    for (int i = 0; i < set->n; i++) {
        uint64_t id;
        set->rules[i].shadowed_by = find_shadow(set, i);
        for (const char *list = set->rules[i].statement; next_id(&list, &id);)
            add_statement(set, id, i);
    }
}

int rules_resolve(const struct rule_set *set, const struct rule_session *s, uint64_t *candidates)
{
    for (size_t i = 0; i < rules_words(set); i++)
        candidates[i] = 0;
    for (int i = 0; i < set->n; i++) {
        if (!matches_session(&set->rules[i], s))
            continue;
        if (!*set->rules[i].statement)
            return i;
        candidates[i / 64] |= UINT64_C(1) << i % 64;
    }
    return RULE_NONE;
}

uint64_t rules_nodes(const struct rule *r, const uint64_t group_nodes[RULE_GROUPS_MAX])
{
    uint64_t nodes = 0;
    if (!r || !*r->groups)
        return group_nodes[RULE_GROUP_DEFAULT];
    for (int i = 0; i < r->n_preferences; i++)
        nodes |= group_nodes[r->preferences[i]];
    return nodes;
}
