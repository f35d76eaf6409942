/* How a session's settings make the server read a text. Pure.
 *
 * The server converts a text from client_encoding before its lexer sees it. In the encodings that
 * only clients may use, the second byte of a character can equal an ASCII character, such as a
 * backslash. In all others every byte of such a character is above 127. */
#ifndef TANIST_CORE_LEX_SYNTAX_H
#define TANIST_CORE_LEX_SYNTAX_H

#include <stddef.h>
#include <stdint.h>

#include "replication/base/attrs.h"

enum lex_syntax : uint8_t {
    LEX_STANDARD = 0,
    /* standard_conforming_strings is off, so that '...' has backslash escapes. */
    LEX_BACKSLASH = 1,
    /* A byte above 127 begins a pair of bytes. A long character of GB18030 is two pairs. */
    LEX_PAIRS = 2,
    /* In Shift JIS, the bytes from 0xa1 to 0xdf are characters by themselves. */
    LEX_KATAKANA = 4,
    /* From SHIFT_JIS_2004 to UTF8, the pair 0x81 0x5f becomes a backslash. */
    LEX_WIDE_BACKSLASH = 8
};

/* Returns the syntax of a client_encoding on a server with that encoding. The names are spelled as the
 * server reports them, or are NULL. */
enum lex_syntax lex_syntax_of(const char *encoding, const char *server_encoding);

/* Returns the distance, 1 or 2, from p to the next byte that can be an ASCII character. p < end. */
static inline size_t lex_syntax_step(enum lex_syntax syntax, const char *p, const char *end)
{
    const uint8_t c = (uint8_t)*p;
    if (LIKELY(!(syntax & LEX_PAIRS)) || c < 0x80 || end - p < 2)
        return 1;
    return (syntax & LEX_KATAKANA) && c >= 0xa1 && c <= 0xdf ? 1 : 2;
}

#endif
