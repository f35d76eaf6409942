/* The members of etcd as this tanist finds them at its URLs, and whether they would still have a
 * majority without any one host. Pure. A member that answers at no URL counts as missing. */
#ifndef TANIST_CORE_ETCD_MEMBERS_H
#define TANIST_CORE_ETCD_MEMBERS_H

#include <stdint.h>

struct strbuf;

enum { ETCD_MEMBERS_MAX = 9, ETCD_MEMBER_URL_MAX = 256 };

enum etcd_member_state { ETCD_MEMBER_UNASKED = 0, ETCD_MEMBER_WORKS, ETCD_MEMBER_MISSING };

struct etcd_member {
    char url[ETCD_MEMBER_URL_MAX];
    enum etcd_member_state state;
    /* 0: not known, so it is taken for a member of its own. */
    uint64_t id;
    bool learner;
};

struct etcd_members {
    /* One for each URL; several may lead to one member. */
    int n;
    struct etcd_member at[ETCD_MEMBERS_MAX];
    /* The voters in etcd's own list; 0: not known, so the URLs are counted. */
    int voters;
};

enum etcd_reserve {
    ETCD_RESERVE_UNKNOWN = 0,
    /* A majority is left after the loss of any one host. */
    ETCD_RESERVE_HOST,
    /* A member may be lost, but some host has too many. */
    ETCD_RESERVE_MEMBER,
    ETCD_RESERVE_NONE,
};

enum etcd_reserve etcd_members_reserve(const struct etcd_members *e);
/* Appends how many members work and are needed, which are missing, and what to do. */
void etcd_members_describe(const struct etcd_members *e, struct strbuf *out);
/* Returns true if a URL does not answer, or etcd lists a voter that no URL leads to. */
bool etcd_members_lack_one(const struct etcd_members *e);

#endif
