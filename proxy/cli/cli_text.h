/* Prints text that clients, servers or files chose, so that a terminal shows it and never obeys it.
 * Control characters (C0, DEL, C1) and bytes that are not UTF-8 are escaped as in the log: \n, \r,
 * \t or \xHH. Writes to a FILE; one thread. */
#ifndef TANIST_PROXY_CLI_TEXT_H
#define TANIST_PROXY_CLI_TEXT_H

#include <stdio.h>

#include "replication/base/attrs.h"
#include "replication/base/str.h"

enum cli_text_form {
    /* Part of one line. */
    CLI_TEXT_LINE = 1,
    /* Newlines and tabs are kept. */
    CLI_TEXT_LINES,
    /* Like CLI_TEXT_LINE, and backslashes are doubled, so that the bytes can be restored. */
    CLI_TEXT_TSV,
    /* JSON in one line, whose strings may still have DEL and C1. */
    CLI_TEXT_JSON
};

/* Writes the text in the given form. */
void cli_text_put(struct slice text, enum cli_text_form form, FILE *out);

/* Returns how many characters the text has in the form CLI_TEXT_LINE. */
int cli_text_width(struct slice text);

/* Like fprintf(), with the result in the form CLI_TEXT_LINES. Prints nothing without memory. */
void cli_text_printf(FILE *out, const char *fmt, ...) PRINTF_LIKE(2, 3);

/* Replaces stderr by a stream that writes everything in the form CLI_TEXT_LINES. This covers every
 * error message, and the notices that libpq prints. Call it once, before any thread starts. */
void cli_text_guard_stderr(void);

/* musl has a constant stderr, so the name is redefined there. The Makefile includes this header in every file of the folder. What a
 * library prints by itself is not covered. */
#ifndef __GLIBC__
extern FILE *cli_text_stderr;
#undef stderr
#define stderr (cli_text_stderr ? cli_text_stderr : stderr)
#endif

#endif
