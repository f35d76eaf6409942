#include "locks_sql.h"

/* clang-format off */
#define QUERY(name)                                          \
    __asm__(".pushsection .rodata\n"                         \
            ".globl locks_sql_" #name "\n"                   \
            ".balign 16\n"                                   \
            "locks_sql_" #name ":\n"                         \
            ".incbin \"proxy/pool/queries/" #name ".sql\"\n" \
            ".byte 0\n"                                      \
            ".popsection\n")
/* clang-format on */

QUERY(blockers);
QUERY(readers);
QUERY(survey);
QUERY(take);
