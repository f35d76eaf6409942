/* The inside of a set, for the files of this folder. */
#ifndef TANIST_CORE_HBA_SET_H
#define TANIST_CORE_HBA_SET_H

#include <stdatomic.h>

#include "hba.h"
#include "hba_index.h"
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

/* What a rule asks of the address beyond its network. */
enum hba_hosts { HBA_HOSTS_ANY, HBA_HOSTS_SAMEHOST, HBA_HOSTS_SAMENET, HBA_HOSTS_LOOPBACK };

struct hba_entry {
    struct hba_names databases, users;
    uint32_t via;
    struct hba_address network, mask;
    enum hba_hosts hosts;
    /* The line is that of a server on another host, whose address this is; HBA_UNIX if that is not known. */
    bool of_other_host;
    struct hba_address server;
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
    struct hba_index *indexes; /* one for each HBA_INDEX_RULES entries */
    struct hba_entry *entries;
    struct hba_map_entry *maps;
    int n_entries, n_maps, n_names;
    bool needs_roles, needs_interfaces;
    struct hba_regex *regexes;
    struct hba_block *blocks;
    struct hba *other; /* see hba_restrict(); NULL: none */
};

/* Zeroed memory, and a copy of a string, that live as long as the set. NULL without memory. */
void *hba_alloc(struct hba *h, size_t bytes) MUST_CHECK;
const char *hba_copy(struct hba *h, const char *text) MUST_CHECK;

/* Each appends a line. The name of its file is copied; its other strings belong to the set already. */
int hba_append_rule(struct hba *h, const struct hba_entry *entry, struct err *e) MUST_CHECK;
int hba_append_mapping(struct hba *h, const struct hba_map_entry *entry, struct err *e) MUST_CHECK;

#endif
