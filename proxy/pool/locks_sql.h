/* The queries about locks. Each is the file of its name in queries/, which describes it. */
#ifndef TANIST_POOL_LOCKS_SQL_H
#define TANIST_POOL_LOCKS_SQL_H

extern const char locks_sql_readers[], locks_sql_survey[], locks_sql_take[];

#endif
