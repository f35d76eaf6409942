/* Slices of bytes and a bounded string builder. Pure; never allocates. */
#ifndef TANIST_BASE_STR_H
#define TANIST_BASE_STR_H

#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include "attrs.h"

/* These classes of characters are ASCII's. Unlike those of <ctype.h>, they ignore the locale. */
static inline bool str_is_digit(char c)
{
    return c >= '0' && c <= '9';
}

static inline bool str_is_letter(char c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}

static inline bool str_is_alnum(char c)
{
    return str_is_letter(c) || str_is_digit(c);
}

static inline bool str_is_space(char c)
{
    return c == ' ' || (c >= '\t' && c <= '\r');
}

static inline char str_lower(char c)
{
    return c >= 'A' && c <= 'Z' ? (char)(c + ('a' - 'A')) : c;
}

/* Borrowed bytes, not NUL-terminated. */
struct slice {
    const char *p;
    size_t n;
};

struct slice slice_of(const char *cstr); /* NULL gives an empty slice */
struct slice slice_trim(struct slice s); /* ASCII white space off both ends */
bool slice_same(struct slice a, struct slice b);
bool slice_eq(struct slice s, const char *cstr);
bool slice_ieq(struct slice s, const char *cstr); /* ASCII case-insensitive */
bool slice_starts(struct slice s, const char *cstr);
/* These return whether s is one of n words, as slice_eq() and slice_ieq() compare. */
bool slice_eq_any(struct slice s, const char *const *words, size_t n);
bool slice_ieq_any(struct slice s, const char *const *words, size_t n);
bool slice_is_ascii(struct slice s);
uint64_t slice_hash(struct slice s); /* 64-bit, stable within a process run */

/* Appends into a caller's buffer, always NUL-terminated; overflow is remembered, never written. */
struct strbuf {
    char *p;
    size_t cap; /* at least 1 */
    size_t n;   /* without the NUL; n < cap */
    bool truncated;
};

void strbuf_init(struct strbuf *b, char *p, size_t cap);
void strbuf_reset(struct strbuf *b);
void strbuf_add(struct strbuf *b, const char *p, size_t n);
void strbuf_addc(struct strbuf *b, char c);
void strbuf_adds(struct strbuf *b, const char *cstr);
void strbuf_addf(struct strbuf *b, const char *fmt, ...) PRINTF_LIKE(2, 3);
void strbuf_vaddf(struct strbuf *b, const char *fmt, va_list ap) PRINTF_LIKE(2, 0);
/* Appends one line and its newline. A newline within the text becomes a blank, so that an argument cannot begin a line. */
void strbuf_vadd_line(struct strbuf *b, const char *fmt, va_list ap) PRINTF_LIKE(2, 0);

/* SQL quoting, as PostgreSQL's quote_literal does it (a backslash gives the E'' form, right with either setting of
 * standard_conforming_strings and client_encoding); identifiers are always quoted, which needs no list of keywords. A JSON string with
 * its quotes; bytes that are not UTF-8 become U+FFFD. */
void strbuf_add_sql_literal(struct strbuf *b, const char *cstr);
void strbuf_add_sql_ident(struct strbuf *b, const char *cstr);
/* keyword='value' behind what is there, as in a libpq connection string: quotes always, because an empty value or one with
 * spaces needs them. */
void strbuf_add_conninfo(struct strbuf *b, const char *keyword, const char *value);
void strbuf_add_json(struct strbuf *b, const char *p, size_t n);

/* Length of the valid UTF-8 character at p (1 to 4), 0 if there is none. */
size_t str_utf8_len(const char *p, size_t n);

/* Could a terminal take the character at p for a command? True for C0, DEL and C1, and for a byte
 * that is not UTF-8. len is what str_utf8_len() returned for p. */
bool str_is_control(const char *p, size_t len);
/* Appends the character at p, or \n, \r, \t or \xHH for each of its bytes if str_is_control().
 * len is as there. At most STR_ESCAPED_MAX bytes are added; strbuf_add_json_char() likewise. */
enum { STR_ESCAPED_MAX = 8 };
void strbuf_add_visible_char(struct strbuf *b, const char *p, size_t len);
/* Appends the character at p as it stands in a JSON string, with all controls escaped. */
void strbuf_add_json_char(struct strbuf *b, const char *p, size_t len);

/* Copies with truncation, always terminates; returns false if it did not fit. cap is at least 1. */
bool str_copy(char *dst, size_t cap, const char *src);
/* Copies and terminates s. Returns false, and leaves dst alone, if that does not fit. */
bool slice_copy(char *dst, size_t cap, struct slice s) MUST_CHECK;

/* Strict decimal, whole string, no sign for the unsigned one. false if malformed or out of range. */
bool slice_to_u64(struct slice s, uint64_t *out);
bool str_to_u64(const char *s, uint64_t *out);
bool str_to_i64(const char *s, int64_t *out);
/* Reads the first `count` words of a text as numbers. One blank or newline separates two words. */
bool str_to_u64s(const char *text, uint64_t *out, size_t count) MUST_CHECK;

/* Returns the value of a hexadecimal digit of either case, or -1. */
int str_hex_digit(char c);

/* Edit distance for "did you mean", at most `max`+1; both at most 64 bytes, else max+1. */
unsigned str_distance(const char *a, const char *b, unsigned max);

/* Returns the first item of a list with commas, without spaces around it, and moves *list past it. */
struct slice str_list_next(const char **list);
/* Returns the position of an item in such a list, or -1. */
int str_list_index(const char *list, const char *item);

#endif
