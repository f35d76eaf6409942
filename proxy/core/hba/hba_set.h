/* The inside of a set, for the files of this folder. */
#ifndef TANIST_CORE_HBA_SET_H
#define TANIST_CORE_HBA_SET_H

#include <stdatomic.h>

#include "hba.h"
#include "hba_regex.h"

enum { HBA_LINES_MAX = 100000, HBA_NAMES_MAX = 1000000 };

enum hba_name_kind {
    HBA_NAME_LITERAL = 1,
    HBA_NAME_ALL,
    HBA_NAME_SAMEUSER,
    HBA_NAME_SAMEROLE,
    HBA_NAME_REPLICATION,
    HBA_NAME_GROUP,
    HBA_NAME_REGEX,
    HBA_NAME_UNKNOWN /* it might be any name */
};

/* One item in a list of databases or users. */
struct hba_name {
    enum hba_name_kind kind;
    bool maybe_literal; /* a view has dropped the quotes that would tell */
    const char *text;   /* with its + or / */
    const struct hba_regex *regex;
};

struct hba_names {
    const struct hba_name *all;
    int n;
};

/* The ways to connect, as bits. */
enum {
    HBA_VIA_UNIX = 1,
    HBA_VIA_IPV4_PLAIN = 2,
    HBA_VIA_IPV4_TLS = 4,
    HBA_VIA_IPV6_PLAIN = 8,
    HBA_VIA_IPV6_TLS = 16,
    HBA_VIA_IPV4 = HBA_VIA_IPV4_PLAIN | HBA_VIA_IPV4_TLS,
    HBA_VIA_IPV6 = HBA_VIA_IPV6_PLAIN | HBA_VIA_IPV6_TLS,
    HBA_VIA_PLAIN = HBA_VIA_IPV4_PLAIN | HBA_VIA_IPV6_PLAIN,
    HBA_VIA_TLS = HBA_VIA_IPV4_TLS | HBA_VIA_IPV6_TLS,
    HBA_VIA_TCP = HBA_VIA_IPV4 | HBA_VIA_IPV6
};

/* In hba_filter.users: the rule has a +group. Names have the other bits. */
#define HBA_ANY_GROUP BIT(63)

/* What a login must have for a rule to be worth a look. The filters are an array of their own, so that the search reads little
 * memory. The way to connect and the network are exact; a name sets one bit, by its hash. */
struct hba_filter {
    uint64_t users;
    uint32_t databases, via;
    uint64_t network[2], mask[2];
};

/* What a rule asks of the address beyond its filter. */
enum hba_hosts { HBA_HOSTS_FILTER, HBA_HOSTS_SAMEHOST, HBA_HOSTS_SAMENET, HBA_HOSTS_LOOPBACK };

struct hba_entry {
    struct hba_names databases, users;
    enum hba_hosts hosts;
    struct hba_rule rule;
};

struct hba_map_entry {
    const char *map; /* NULL: any */
    struct hba_name system_user, user;
    const char *backreference; /* the \1 in user.text, if system_user is a regular expression */
    struct hba_mapping mapping;
};

struct hba {
    _Atomic uint32_t refs;
    struct hba_filter *filters; /* one for each entry */
    struct hba_entry *entries;
    struct hba_map_entry *maps;
    int n_entries, n_maps, n_names;
    bool needs_roles, needs_interfaces;
    struct hba_regex *regexes;
    struct hba_block *blocks;
};

static inline uint64_t hba_user_bit(const char *name)
{
    return BIT(slice_hash(slice_of(name)) % 63);
}

static inline uint32_t hba_database_bit(const char *name)
{
    return UINT32_C(1) << (slice_hash(slice_of(name)) % 31);
}

/* Zeroed memory, and a copy of a string, that live as long as the set. NULL without memory. */
void *hba_alloc(struct hba *h, size_t bytes) MUST_CHECK;
const char *hba_copy(struct hba *h, const char *text) MUST_CHECK;

/* Each appends a line. The name of its file is copied; its other strings belong to the set already. */
int hba_append_rule(struct hba *h, const struct hba_entry *entry, const struct hba_filter *filter,
                    struct err *e) MUST_CHECK;
int hba_append_mapping(struct hba *h, const struct hba_map_entry *entry, struct err *e) MUST_CHECK;

#endif
