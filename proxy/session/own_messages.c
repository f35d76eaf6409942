#include "own_messages.h"

#include <string.h>

#include "proxy/pool/pool.h"
#include "proxy/session/state/session_state.h"
#include "proxy/wire/encode.h"

/* A Close would end the answer to the setup, so a full connection gets the unnamed statement. */
static void add_parse(const struct session *ss, struct writer *w, uint64_t sid, const char *sql,
                      char name[PSTMT_NAME_MAX])
{
    struct sstmt_set *set = &ss->server->prepared;
    const struct sstmt *e = sstmt_use(set, sid);
    const bool is_prepared = e != NULL;
    if (!e && (int64_t)set->lru.count < ss->group->conf.max_prepared_statements)
        e = sstmt_add(set, sid);
    name[0] = '\0';
    if (e)
        sstmt_name(e, name);
    if (!is_prepared)
        encode_parse(w, name, slice_of(sql), NULL, 0);
}

void own_messages_add(const struct session *ss, struct writer *w, uint64_t sid, const char *sql,
                      const char *const *values, unsigned n_values)
{
    char name[PSTMT_NAME_MAX];
    size_t bytes = ENCODE_BIND_REST_EMPTY;
    add_parse(ss, w, sid, sql, name);
    for (unsigned i = 0; i < n_values; i++)
        bytes += sizeof(uint32_t) + strlen(values[i]);
    encode_bind_head(w, "", name, (uint32_t)bytes);
    write_u16(w, 0);
    write_u16(w, (uint16_t)n_values);
    for (unsigned i = 0; i < n_values; i++) {
        const struct slice value = slice_of(values[i]);
        write_u32(w, (uint32_t)value.n);
        write_bytes(w, value.p, value.n);
    }
    write_u16(w, 0);
    encode_execute(w, "", 0);
}
