/* The queries of table_checks.h. Their text is in queries/. A check fails with 22P02, by a cast of
 * its message to a number, because SQL has no other way to raise an error. */
#ifndef TANIST_CLIENT_TABLE_CHECKS_SQL_H
#define TANIST_CLIENT_TABLE_CHECKS_SQL_H

extern const char table_checks_sql_snapshot[], table_checks_sql_named[], table_checks_sql_locked[];
/* This one runs within the statement that takes locks (core/sql/table_names.h), and does not fail. */
extern const char table_checks_sql_changed[];

#endif
