#include "hba_index.h"

#include "replication/base/bug.h"
#include "hba_set.h"

static uint8_t bucket_of(const char *name)
{
    return (uint8_t)(slice_hash(slice_of(name)) % HBA_INDEX_BUCKETS);
}

static uint8_t nibble_of(const struct hba_address *a, int i)
{
    return (uint8_t)(i % 2 ? a->bytes[i / 2] & 0xf : a->bytes[i / 2] >> 4);
}

void hba_index_add(struct hba_index *x, int position, const struct hba_entry *entry)
{
    BUG_ON(position < 0 || position >= HBA_INDEX_RULES);
    const uint64_t bit = BIT(position);
    for (int i = 0; i < HBA_VIA_NR; i++)
        if (entry->via & BIT(i))
            x->via[i] |= bit;
    for (int i = 0; i < HBA_INDEX_NIBBLES; i++)
        for (int value = 0; value < 16; value++)
            if (((value ^ nibble_of(&entry->network, i)) & nibble_of(&entry->mask, i)) == 0)
                x->address[i][value] |= bit;
    for (int i = 0; i < entry->databases.n; i++) {
        const struct hba_name *name = &entry->databases.all[i];
        if (name->kind == HBA_NAME_LITERAL)
            x->databases[bucket_of(name->text)] |= bit;
        else
            x->any_database |= bit;
    }
    for (int i = 0; i < entry->users.n; i++) {
        const struct hba_name *name = &entry->users.all[i];
        if (name->kind == HBA_NAME_LITERAL) {
            x->users[bucket_of(name->text)] |= bit;
        } else if (name->kind == HBA_NAME_GROUP && !name->maybe_literal) {
            x->groups[bucket_of(name->text + 1)] |= bit;
            x->any_group |= bit;
        } else {
            x->any_user |= bit;
        }
    }
}

void hba_index_key_init(struct hba_index_key *key, const struct hba_login *login)
{
    const struct hba_roles *roles = login->roles;
    const bool v4 = login->address.family == HBA_IPV4;
    unsigned via = HBA_VIA_UNIX;
    key->n_nibbles = 0;
    if (login->address.family != HBA_UNIX) {
        via = (unsigned)(v4 ? HBA_VIA_IPV4 : HBA_VIA_IPV6) &
              (unsigned)(login->tls ? HBA_VIA_TLS : HBA_VIA_PLAIN);
        key->n_nibbles = v4 ? 8 : HBA_INDEX_NIBBLES;
    }
    key->via = __builtin_ctz(via);
    for (int i = 0; i < key->n_nibbles; i++)
        key->nibbles[i] = nibble_of(&login->address, i);
    key->database = bucket_of(login->database);
    key->user = bucket_of(login->user);
    /* With more roles than buckets, every rule with a group is a candidate anyway. */
    key->n_groups = roles && roles->n <= HBA_INDEX_BUCKETS ? roles->n : -1;
    for (int i = 0; i < key->n_groups; i++)
        key->groups[i] = bucket_of(roles->names[i]);
}

uint64_t hba_index_candidates(const struct hba_index *x, const struct hba_index_key *key)
{
    uint64_t users = x->any_user | x->users[key->user] | (key->n_groups < 0 ? x->any_group : 0);
    for (int i = 0; x->any_group && i < key->n_groups; i++)
        users |= x->groups[key->groups[i]];
    uint64_t rules = users & x->via[key->via] & (x->any_database | x->databases[key->database]);
    for (int i = 0; rules && i < key->n_nibbles; i++)
        rules &= x->address[i][key->nibbles[i]];
    return rules;
}
