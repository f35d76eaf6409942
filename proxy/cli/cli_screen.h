/* The user's terminal. Main thread of a process that is no daemon. */
#ifndef TANIST_PROXY_CLI_SCREEN_H
#define TANIST_PROXY_CLI_SCREEN_H

#include "cli_print.h"

/* How stdout shows tables: a file or a pipe has no width and no colours. wide: nothing is to be left out. */
struct cli_style cli_screen_style(bool wide);
/* Lines of the terminal; 24 if it does not say. */
int cli_screen_height(void);

/* In place of what was drawn before; text that is not for a terminal follows the one before. */
void cli_screen_draw(const char *text);

/* The whole screen, and each key as it is pressed; false: there is no terminal. What was there comes back at the end, also when a signal
 * ends the process. */
bool cli_screen_open(void);
void cli_screen_close(void);
/* Returns the next key, or 0 at the timeout. CLI_KEY_END: Ctrl-C, or a signal, or the terminal is gone. */
enum { CLI_KEY_END = 3 };
int cli_screen_key(int ms);

#endif
