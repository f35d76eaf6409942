/* Names of roles and databases in our own queries, as bytes. Pure.
 *
 * Shared catalogs hold a name in the encoding of the database in which it was created. As text it may be invalid in the database
 * that we query, or be converted into another name. So it travels in hexadecimal. */
#ifndef TANIST_CORE_RAW_NAME_H
#define TANIST_CORE_RAW_NAME_H

#include "replication/base/attrs.h"

/* PostgreSQL cuts names to this many bytes. */
enum { RAW_NAME_MAX = 63, RAW_NAME_HEX_ROOM = 2 * RAW_NAME_MAX + 1 };

/* SQL for the hexadecimal text of a column of type name. convert_to() would check the encoding; decode() does not. */
#define RAW_NAME_SQL(column)                                                   \
    "pg_catalog.encode(pg_catalog.decode(pg_catalog.replace(" column "::text," \
    " pg_catalog.chr(92), pg_catalog.repeat(pg_catalog.chr(92), 2)), 'escape'), 'hex')"

/* Writes what RAW_NAME_SQL gives for this name. */
void raw_name_encode(const char *name, char hex[RAW_NAME_HEX_ROOM]);

/* The reverse. False if hex is NULL or not the text of a name. */
bool raw_name_decode(const char *hex, char name[RAW_NAME_MAX + 1]) MUST_CHECK;

#endif
