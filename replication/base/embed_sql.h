/* Queries that are kept in .sql files. This line defines the string `stuck_sql_blockers` as the
 * text of queries/blockers.sql beside the source file, comments included:
 *
 *     EMBED_SQL(stuck_sql_blockers, SQL_FILE("blockers"));
 *
 * Several SQL_FILE and SQL_TEXT in a row are joined. The symbol is global. The Makefile finds each
 * .c file that includes this header and compiles it without link-time optimisation, so a file on
 * the hot path leaves its queries to another file.
 *
 * Statements that are assembled from parts, such as those for advisory locks, stay in C. */
#ifndef TANIST_BASE_EMBED_SQL_H
#define TANIST_BASE_EMBED_SQL_H

/* clang-format off */

#define SQL_FILE(name) ".incbin \"queries/" name ".sql\"\n"
#define SQL_TEXT(text) ".ascii \"" text "\"\n"
#define EMBED_SQL(symbol, parts)      \
    __asm__(".pushsection .rodata\n"  \
            ".globl " #symbol "\n"    \
            ".balign 16\n"            \
            #symbol ":\n" parts       \
            ".byte 0\n"               \
            ".popsection\n");         \
    extern const char symbol[]

/* clang-format on */

#endif
