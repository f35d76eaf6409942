/* Recognizes a lone Parse, which is a request of only a Parse and a Sync, and its answer
 * (client/route/lone_parse.h). Pure. */
#ifndef TANIST_CORE_LONE_PARSE_SHAPE_H
#define TANIST_CORE_LONE_PARSE_SHAPE_H

#include <stddef.h>
#include <stdint.h>

/* Returns true if the n bytes are exactly a Parse of a named statement and a Sync. */
bool lone_parse_is_request(const uint8_t *p, size_t n);

/* Returns true if the n bytes are whole messages of a server, without an error or a notice, that
 * end with the last of `turns` ReadyForQuery messages. */
bool lone_parse_is_success(const uint8_t *p, size_t n, uint32_t turns);

#endif
