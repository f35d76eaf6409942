#include "table_checks_sql.h"

#include "replication/base/embed_sql.h"

EMBED_SQL(table_checks_sql_snapshot,
          SQL_TEXT("/* tanist: check of tables */ ") SQL_FILE("snapshot"));
EMBED_SQL(table_checks_sql_named, SQL_TEXT("/* tanist: check of tables */ ") SQL_FILE("named"));
EMBED_SQL(table_checks_sql_locked, SQL_TEXT("/* tanist: check of tables */ ") SQL_FILE("locked"));
EMBED_SQL(table_checks_sql_changed, SQL_TEXT("WITH held (name, version, r, parent) AS (")
                                        SQL_FILE("locked") SQL_TEXT(") ") SQL_FILE("changed"));
