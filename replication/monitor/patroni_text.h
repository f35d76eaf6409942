/* Reads the JSON of Patroni's REST API. Texts need not end with a NUL. Any thread. */
#ifndef TANIST_PATRONI_TEXT_H
#define TANIST_PATRONI_TEXT_H

#include <stddef.h>

#include "replication/core/observe/patroni.h"

/* Reads the answer to GET /leader. An answer that is not Patroni's, such as the 503 of a proxy, gives PATRONI_SILENT.
 * system_identifier is that of our cluster, or 0 if it is not known. */
struct patroni_answer patroni_text_leader(long status, const char *text, size_t n,
                                          uint64_t system_identifier);

/* Reads the answer to GET /config, and changes the values in *timing that it has. Returns false if it is no JSON object. */
bool patroni_text_timing(const char *text, size_t n, struct patroni_timing *timing);

#endif
