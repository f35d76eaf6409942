/* Queries that are kept in .sql files. The assembler joins files and the words between them into
 * one string, which a header declares as `extern const char symbol[]`. The Makefile must name the
 * files as prerequisites of the object. */
#ifndef TANIST_BASE_EMBED_SQL_H
#define TANIST_BASE_EMBED_SQL_H

/* clang-format off */

/* The including file defines SQL_FOLDER, a path from the top of the tree. */
#define SQL_FILE(name) ".incbin \"" SQL_FOLDER "/" name ".sql\"\n"
#define SQL_TEXT(text) ".ascii \"" text "\"\n"
#define EMBED_SQL(symbol, parts)      \
    __asm__(".pushsection .rodata\n"  \
            ".globl " #symbol "\n"    \
            ".balign 16\n"            \
            #symbol ":\n" parts       \
            ".byte 0\n"               \
            ".popsection\n")

/* clang-format on */

#endif
