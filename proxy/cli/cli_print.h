/* Tables on stdout for people (aligned), programs (JSON) and shells (tab-separated). Not pure: writes to a FILE.
 *
 * JSON has one array of objects with all columns, as over HTTP. People see booleans as yes and no.
 * In TSV a tab, newline or backslash in a value is \t, \n, \\, and NULL is empty.
 * No format prints a control character of a value: see cli_text.h. */
#ifndef TANIST_PROXY_CLI_PRINT_H
#define TANIST_PROXY_CLI_PRINT_H

#include <stdio.h>

struct table;

enum cli_format { CLI_TABLE = 1, CLI_JSON, CLI_TSV };

/* How people see a table. */
struct cli_style {
    int width; /* columns of the terminal: what does not fit is left out, and named; 0: nothing is left out */
    bool colour;
};

/* columns: which to show and in which order, NULL-terminated (those that the table does not have are left out); NULL: all.
 * JSON always has all. */
void cli_print_rows(const struct table *t, const char *const *columns, enum cli_format format,
                    FILE *out);

/* For people. columns: as above, the most important ones first. note: a column that is no column but a text below its row, in lines
 * of at most 80 columns; NULL: none. */
void cli_print_people(const struct table *t, const char *const *columns, const char *note,
                      const struct cli_style *style, FILE *out);

/* Prints each line of the text as an indented paragraph of at most 80 columns. */
void cli_print_note(const char *text, FILE *out);

/* One row of a list that never ends, as one line: a JSON object, or text. */
void cli_print_line(const struct table *t, int row, const char *const *columns,
                    enum cli_format format, FILE *out);

/* Several tables as one answer: a JSON object of arrays, else one after the other, under their names with CLI_TABLE. */
struct cli_print_part {
    const char *name;
    const struct table *t;
    const char *const *columns;
};
void cli_print_parts(const struct cli_print_part *parts, int n, enum cli_format format, FILE *out);

#endif
