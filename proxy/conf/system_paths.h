/* Where an installed tanist finds its files. The Makefile gives SYSCONFDIR to every source file that
 * includes this header directly. */
#ifndef TANIST_CONF_SYSTEM_PATHS_H
#define TANIST_CONF_SYSTEM_PATHS_H

#ifndef SYSCONFDIR
#define SYSCONFDIR "/etc"
#endif

#define SYSTEM_CONF_FILE SYSCONFDIR "/tanist/tanist.conf"
#define SYSTEM_PASSFILE  SYSCONFDIR "/tanist/pgpass"

#endif
