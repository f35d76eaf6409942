/* A group's key in a takeover. The other functions of role_key.c are declared in group_role.h. Worker's thread. */
#ifndef TANIST_POOL_ROLE_KEY_H
#define TANIST_POOL_ROLE_KEY_H

#include <stdint.h>

#include "proxy/core/creds.h"

struct pool_group;

/* Other releases read these bytes: the layout must not change. */
struct carried_key {
    /* enum cred_kind */
    uint32_t kind;
    struct scram_keys scram;
    char md5[MD5AUTH_ROOM];
    char password[256];
};

/* Returns false for a password that is too long. The caller wipes *out. */
bool role_key_export(const struct pool_group *g, struct carried_key *out) MUST_CHECK;
/* Takes what another process has exported. Anything else is ignored. */
void role_key_import(struct pool_group *g, struct slice bytes);

#endif
