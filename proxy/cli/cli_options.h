/* The options of the command line: their table, their help, and reading them with getopt_long(). */
#ifndef TANIST_PROXY_CLI_OPTIONS_H
#define TANIST_PROXY_CLI_OPTIONS_H

#include <stdio.h>

#include "cli.h"

enum option_id : uint64_t {
    OPT_CONFIG = 1 << 0,
    OPT_SET = 1 << 1,
    OPT_FORMAT = 1 << 2,
    OPT_TO = 1 << 3,
    OPT_CLUSTER = 1 << 4,
    OPT_DATABASE = 1 << 5,
    OPT_USER = 1 << 6,
    OPT_TIMEOUT = 1 << 7,
    OPT_DRY_RUN = 1 << 8,
    OPT_ACCEPT = 1 << 9,
    OPT_YES = 1 << 10,
    OPT_LIVE = 1 << 11,
    OPT_AT = 1 << 12,
    OPT_CRASH_AT = 1 << 13,
    OPT_WIDE = 1 << 14,
    OPT_WATCH = 1 << 15,
    OPT_FOLLOW = 1 << 16,
    OPT_OUTPUT = 1 << 17,
    OPT_TAKEOVER = 1 << 18,
    OPT_APPLICATION = 1 << 19,
    OPT_ADDRESS = 1 << 20,
    OPT_LISTENER = 1 << 21,
    OPT_TLS = 1 << 22,
    OPT_REPLICATION = 1 << 23,
    OPT_IN_PLACE = 1 << 24,
    OPT_CLIENTS = 1 << 25,
    OPT_MEMBERS = 1 << 26,
    OPT_WITNESS = 1 << 27,
    OPT_SITE = 1 << 28,
    OPT_FORCE = 1 << 29,
    OPT_CA = 1 << 30,
    OPT_ALL = 1U << 31,
    OPT_ALL_MEMBERS = 1ULL << 32,
    OPT_PLAN = OPT_CONFIG | OPT_DRY_RUN | OPT_YES,
    OPT_DAEMON = OPT_CONFIG | OPT_SET | OPT_TIMEOUT, /* of every command that talks to the daemon */
    OPT_LOOK = OPT_DAEMON | OPT_FORMAT | OPT_WIDE | OPT_WATCH,
};

struct cli_command {
    const char *words; /* one or two */
    const char *args;  /* for the usage */
    int min_args, max_args;
    uint64_t options; /* enum option_id */
    int (*run)(const struct cli *cli);
    const char *doc;
};

/* Prints a line of help for each option of the command. */
void cli_options_print(const struct cli_command *c, FILE *out);

/* Reads the command's options and arguments into `cli`, which borrows the words. argv[0] is the last
 * word of the command. Returns false after a message on stderr. Call it once. */
bool cli_options_parse(struct cli *cli, const struct cli_command *c, int argc, char **argv);

#endif
