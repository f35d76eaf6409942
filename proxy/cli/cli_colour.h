/* Colours of what is in a table: how bad is it? Pure. Nothing is shown by colour alone. */
#ifndef TANIST_PROXY_CLI_COLOUR_H
#define TANIST_PROXY_CLI_COLOUR_H

enum cli_colour { CLI_PLAIN = 0, CLI_BOLD, CLI_GOOD, CLI_WARNING, CLI_BAD, CLI_COLOUR_NR };

/* Of a value in that column of a console's table; text may be NULL. */
enum cli_colour cli_colour_of(const char *column, const char *text);
/* What a terminal is sent for it. */
const char *cli_colour_code(enum cli_colour c);

#endif
