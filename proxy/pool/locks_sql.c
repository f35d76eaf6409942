#include "locks_sql.h"

#include "replication/base/embed_sql.h"

EMBED_SQL(locks_sql_readers, SQL_FILE("readers"));
EMBED_SQL(locks_sql_survey, SQL_FILE("survey"));
EMBED_SQL(locks_sql_take, SQL_FILE("take"));
