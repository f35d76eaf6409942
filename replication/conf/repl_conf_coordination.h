/* Section [coordination]: its rows for repl_conf.c, and what the settings mean for who uses them. Reads the password file, and checks
 * that the other files can be read. */
#ifndef TANIST_REPL_CONF_COORDINATION_H
#define TANIST_REPL_CONF_COORDINATION_H

#include "repl_conf.h"

enum { COORDINATION_URLS_MAX = 9, COORDINATION_URL_MAX = 256, COORDINATION_PASSWORD_MAX = 256 };

enum { COORDINATION_ROWS = 14 };
extern const struct conf_setting coordination_rows[COORDINATION_ROWS];

/* The endpoints, without a slash at the end. Their number, or a negative code. */
int coordination_urls(const struct coordination_conf *c, char urls[][COORDINATION_URL_MAX],
                      struct err *e) MUST_CHECK;
/* Reads the first line of password_file; empty without that setting. On an error, e has a text that follows the setting's name. */
int coordination_password(const struct coordination_conf *c,
                          char password[COORDINATION_PASSWORD_MAX], struct err *e) MUST_CHECK;
/* 0, or what is wrong with *setting. Without endpoints nothing is. */
int coordination_check(const struct coordination_conf *c, const char **setting, struct err *e)
    MUST_CHECK;

#endif
