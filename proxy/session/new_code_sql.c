/* The query of new_code.c. Its file is compiled without link-time optimisation. */
#include "replication/base/embed_sql.h"

EMBED_SQL(new_code_sql, SQL_FILE("new_code"));
