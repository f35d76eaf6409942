/* Readers of the protocol that only tests need. */
#ifndef TANIST_TESTS_WIRE_READERS_H
#define TANIST_TESTS_WIRE_READERS_H

#include "proxy/wire/msgtype.h"
#include "proxy/wire/startup.h"
#include "replication/base/err.h"

/* The name for logs and errors; "unknown" when there is no such type. */
static inline const char *msgtype_name(enum frame_dir dir, uint8_t type)
{
    const char *name = msgtype_table[dir][type].name;
    return name ? name : "unknown";
}

/* Body of NegotiateProtocolVersion from a server. */
struct startup_negotiate {
    uint16_t minor; /* newest minor version of protocol 3 that the server offers */
    uint32_t n_options;
    const uint8_t *options; /* option\0option\0..., options the server does not know */
    size_t options_len;
};

/* Returns 0 or ERR_PROTO. */
static inline int startup_parse_negotiate(const uint8_t *body, size_t n,
                                          struct startup_negotiate *out)
{
    struct reader r = reader_of(body, n);
    const uint32_t version = read_u32(&r);
    const uint32_t n_options = read_u32(&r);
    const uint8_t *options = r.p;
    /* Each option takes at least its NUL, so a lying count ends the loop by running out of bytes. */
    for (uint32_t i = 0; i < n_options && !r.bad; i++)
        (void)read_cstr(&r);
    /* Accept the bare minor number of the documentation as well as the version that servers send. */
    if (!reader_done(&r) || (version >> 16 != 3 && version >> 16 != 0))
        return ERR_PROTO;
    *out = (struct startup_negotiate){.minor = (uint16_t)version,
                                      .n_options = n_options,
                                      .options = options,
                                      .options_len = (size_t)(r.p - options)};
    return 0;
}

#endif
