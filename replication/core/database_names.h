/* A rename or a drop of a database counts as a reload of its node. Connections to a replica stay in
 * their database whatever its name, so the pools must then compare them with the primary's again. */
#ifndef TANIST_CORE_DATABASE_NAMES_H
#define TANIST_CORE_DATABASE_NAMES_H

/* A hash that changes with each row of pg_database. A hash of the names would miss a swap that is
 * undone between two queries of one connection. observe/queries/observe.sql has one too. */
#define DATABASE_NAMES_SQL \
    "pg_catalog.hash_array_extended(ARRAY(SELECT xmin FROM pg_catalog.pg_database), 0)"

#endif
