#include "lex_syntax.h"

#include <string.h>

enum lex_syntax lex_syntax_of(const char *encoding, const char *server_encoding)
{
    /* Source: PG_ENCODING_IS_CLIENT_ONLY in pg_wchar.h. test_encodings.c compares this with libpq. */
    static const struct {
        const char *name;
        enum lex_syntax syntax;
    } encodings[] = {{"BIG5", LEX_PAIRS},
                     {"GB18030", LEX_PAIRS},
                     {"GBK", LEX_PAIRS},
                     {"JOHAB", LEX_PAIRS},
                     {"UHC", LEX_PAIRS},
                     {"SJIS", LEX_PAIRS | LEX_KATAKANA},
                     {"SHIFT_JIS_2004", LEX_PAIRS | LEX_KATAKANA | LEX_WIDE_BACKSLASH}};
    const bool to_utf8 = server_encoding && strcmp(server_encoding, "UTF8") == 0;
    for (size_t i = 0; encoding && i < ARRAY_LEN(encodings); i++)
        if (strcmp(encoding, encodings[i].name) == 0)
            return encodings[i].syntax & (to_utf8 ? ~0U : ~(unsigned)LEX_WIDE_BACKSLASH);
    return LEX_STANDARD;
}
