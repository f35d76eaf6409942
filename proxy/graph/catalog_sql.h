/* The queries about a database's catalog, for any role and PostgreSQL 13 and later. Their text is
 * in queries/, and `psql -f` runs each file. The files have no semicolon, since they are joined. */
#ifndef TANIST_GRAPH_CATALOG_SQL_H
#define TANIST_GRAPH_CATALOG_SQL_H

/* The rows of graph.h come from one statement, and so from one snapshot. */
extern const char catalog_sql_graph[];

/* The parameter is graph_settings(). Each row has a name for graph_setting_is_portable(). */
extern const char catalog_sql_settings[];

/* The parameter is the index of a library, which the query loads. Each row says whether there is such
 * a library, and has a setting of a loaded module, the prefix of a preloaded one, or NULL. */
extern const char catalog_sql_module_settings[];

/* The one row has: a number that changes when the graph may have changed; the primary's position or NULL; this
 * database's result of catalog_sql_moved; a text of less than CATALOG_CODE_MAX bytes that changes at once with
 * what statements run; the argument has_libc for collation_check_hint(); the result of catalog_sql_functions;
 * and the oldest transaction id that may still change that, or NULL if some role cannot run the query. */
enum { CATALOG_CODE_MAX = 48 };
extern const char catalog_sql_version[];

/* The one row has a text that changes with the users' functions and their uses by relations. It is
 * the same on a replica, and under any search_path. */
extern const char catalog_sql_functions[];

/* Each row has a database, and a text that changes with any of its rows. Any database answers. */
extern const char catalog_sql_moved[];

#endif
