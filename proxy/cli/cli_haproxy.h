/* `tanist config haproxy`: a complete configuration of HAProxy in front of the running members. */
#ifndef TANIST_PROXY_CLI_HAPROXY_H
#define TANIST_PROXY_CLI_HAPROXY_H

struct cli;

/* Prints the file, and on stderr what the members need for it. Returns the exit code. */
int cli_config_haproxy(const struct cli *cli);

#endif
