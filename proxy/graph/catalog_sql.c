#include "catalog_sql.h"

/* NOLINTBEGIN(bugprone-macro-parentheses): strings that become one. */
/* clang-format off */

/* The assembler puts each query together from files and the words between them. */
#define SQL_FILE(name) ".incbin \"proxy/graph/queries/" name ".sql\"\n"
#define SQL_TEXT(text) ".ascii \"" text "\"\n"
#define QUERY(symbol, parts)          \
    __asm__(".pushsection .rodata\n"  \
            ".globl " #symbol "\n"    \
            ".balign 16\n"            \
            #symbol ":\n" parts       \
            ".byte 0\n"               \
            ".popsection\n")

QUERY(catalog_sql_graph,
      SQL_TEXT("/* tanist: catalog graph */ (") SQL_FILE("functions")
      SQL_TEXT(") UNION ALL (") SQL_FILE("objects")
      SQL_TEXT(") UNION ALL (") SQL_FILE("edges")
      SQL_TEXT(") UNION ALL (") SQL_FILE("trees") SQL_TEXT(")"));
QUERY(catalog_sql_version,
      SQL_TEXT("SELECT v.*, (SELECT moved FROM (") SQL_FILE("moved")
      SQL_TEXT(") m WHERE here), (") SQL_FILE("code")
      SQL_TEXT(") FROM (") SQL_FILE("version") SQL_TEXT(") v"));
QUERY(catalog_sql_settings, SQL_FILE("settings"));
QUERY(catalog_sql_code, SQL_FILE("code"));
QUERY(catalog_sql_moved, SQL_FILE("moved"));

/* clang-format on */
/* NOLINTEND(bugprone-macro-parentheses) */
