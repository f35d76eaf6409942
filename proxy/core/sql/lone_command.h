/* A batch of the extended protocol that runs one command without parameters, as drivers send BEGIN and COMMIT:
 * [Parse] Bind [Describe] Execute Sync, on the unnamed portal. Pure. */
#ifndef TANIST_CORE_LONE_COMMAND_H
#define TANIST_CORE_LONE_COMMAND_H

#include <stddef.h>
#include <stdint.h>

#include "replication/base/str.h"
#include "proxy/wire/decode.h"

struct lone_command {
    /* The name of the prepared statement, borrowed from the batch. Empty: the batch parses the unnamed statement. */
    struct slice name;
    /* This is set if the name is empty. */
    struct msg_parse parse;
    bool describes;
    bool limits_rows;
    struct msg_bind_rest values;
};

/* True if the n bytes at p are exactly such a batch; *out describes it then. */
bool lone_command_read(const uint8_t *p, size_t n, struct lone_command *out);
/* Does the same for a statement that may have parameters. */
bool lone_statement_read(const uint8_t *p, size_t n, struct lone_command *out);
/* Returns the length of such a command without its Sync, if the bytes begin with one, or else 0. */
size_t lone_command_leads(const uint8_t *p, size_t n, struct lone_command *out);

#endif
