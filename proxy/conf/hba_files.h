/* Reads auth_hba_file and auth_ident_file from disk, with the configuration. One thread. */
#ifndef TANIST_PROXY_CONF_HBA_FILES_H
#define TANIST_PROXY_CONF_HBA_FILES_H

#include "replication/base/conf.h"
#include "proxy/core/hba/hba_file.h"

struct config;
struct listen_conf;

/* The file system, for hba_add_file(). */
extern const struct hba_reader hba_files_reader;

/* Returns true for a listener on the loopback, unless a proxy brings it clients from other hosts. */
bool hba_files_serves_only_this_host(const struct listen_conf *l);

/* Checks the settings for rules, sets has_login_rules and reads_server_rules, and c->hba if there is a file without errors.
 * Each line that cannot be honoured is a warning. */
void hba_files_load(struct config *c, struct conf_diags *diags);

#endif
