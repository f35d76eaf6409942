/* Which of 64 consecutive rules can apply to a login. Each table has, for one value of a part of the login, a bit for each rule that
 * accepts it, so a few words decide about all 64. The way to connect and the network are exact; names go by their hash. Pure. */
#ifndef TANIST_CORE_HBA_INDEX_H
#define TANIST_CORE_HBA_INDEX_H

#include "hba.h"

enum { HBA_INDEX_RULES = 64, HBA_INDEX_BUCKETS = 256, HBA_INDEX_NIBBLES = 32 };

/* The ways to connect, as bits. */
enum {
    HBA_VIA_UNIX = 1,
    HBA_VIA_IPV4_PLAIN = 2,
    HBA_VIA_IPV4_TLS = 4,
    HBA_VIA_IPV6_PLAIN = 8,
    HBA_VIA_IPV6_TLS = 16,
    HBA_VIA_NR = 5,
    HBA_VIA_IPV4 = HBA_VIA_IPV4_PLAIN | HBA_VIA_IPV4_TLS,
    HBA_VIA_IPV6 = HBA_VIA_IPV6_PLAIN | HBA_VIA_IPV6_TLS,
    HBA_VIA_PLAIN = HBA_VIA_IPV4_PLAIN | HBA_VIA_IPV6_PLAIN,
    HBA_VIA_TLS = HBA_VIA_IPV4_TLS | HBA_VIA_IPV6_TLS,
    HBA_VIA_TCP = HBA_VIA_IPV4 | HBA_VIA_IPV6
};

/* Zeroed when empty. */
struct hba_index {
    uint64_t via[HBA_VIA_NR];
    /* The rules with a name that no hash can stand for, and those with a +group. */
    uint64_t any_database, any_user, any_group;
    uint64_t address[HBA_INDEX_NIBBLES][16];
    uint64_t databases[HBA_INDEX_BUCKETS], users[HBA_INDEX_BUCKETS], groups[HBA_INDEX_BUCKETS];
};

/* A login as positions in the tables. */
struct hba_index_key {
    int via, n_nibbles, n_groups; /* n_groups is -1 for any group */
    uint8_t nibbles[HBA_INDEX_NIBBLES];
    uint8_t database, user, groups[HBA_INDEX_BUCKETS];
};

struct hba_entry;

/* Enters a rule at a position below HBA_INDEX_RULES. */
void hba_index_add(struct hba_index *x, int position, const struct hba_entry *entry);

void hba_index_key_init(struct hba_index_key *key, const struct hba_login *login);

/* Returns a bit for each rule whose type and network fit the login, and whose names may. */
uint64_t hba_index_candidates(const struct hba_index *x, const struct hba_index_key *key);

#endif
