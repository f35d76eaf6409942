#include "catalog_sql.h"

#include "replication/base/embed_sql.h"

/* clang-format off */
EMBED_SQL(catalog_sql_graph,
          SQL_TEXT("/* tanist: catalog graph */ (") SQL_FILE("functions")
          SQL_TEXT(") UNION ALL (") SQL_FILE("objects")
          SQL_TEXT(") UNION ALL (") SQL_FILE("edges")
          SQL_TEXT(") UNION ALL (") SQL_FILE("trees") SQL_TEXT(")"));
EMBED_SQL(catalog_sql_version,
          SQL_TEXT("SELECT v.*, (SELECT moved FROM (") SQL_FILE("moved")
          SQL_TEXT(") m WHERE here), (") SQL_FILE("code")
          SQL_TEXT("), (") SQL_FILE("libc_collation")
          SQL_TEXT("), (") SQL_FILE("functions_version")
          SQL_TEXT("), (") SQL_FILE("functions_horizon")
          SQL_TEXT(") FROM (") SQL_FILE("version") SQL_TEXT(") v"));
EMBED_SQL(catalog_sql_settings, SQL_FILE("settings"));
EMBED_SQL(catalog_sql_module_settings, SQL_FILE("module_settings"));
EMBED_SQL(catalog_sql_functions, SQL_FILE("functions_version"));
EMBED_SQL(catalog_sql_moved, SQL_FILE("moved"));
/* clang-format on */
