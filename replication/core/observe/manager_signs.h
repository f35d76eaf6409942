/* Signs on a server that another program does its failovers, as a part of OBSERVE_SQL.
 *
 * A sign switches our failovers off, so an ordinary role must not be able to cause one, and a manager that was removed should not leave
 * one behind. */
#ifndef TANIST_CORE_MANAGER_SIGNS_H
#define TANIST_CORE_MANAGER_SIGNS_H

#include <stdbool.h>
#include <string.h>

/* The name of the manager, or NULL. p.others counts the settings that Patroni passes on the command line of a server that it started.
 *
 * A Patroni that took over a running server shows only by its session: "Patroni" in 3.0, "Patroni heartbeat" in later versions.
 * repmgrd needs its library, and keeps a session; the command repmgr has the same name, but ends soon. Stolon and pg_auto_failover
 * name the slots of their replicas. */
#define MANAGER_SIGNS_SQL                                                                       \
    " CASE WHEN current_setting('cnpg.config_sha256', true) IS NOT NULL THEN 'CloudNativePG'"   \
    " WHEN current_setting('rds.extensions', true) IS NOT NULL THEN 'Amazon RDS'"               \
    " WHEN current_setting('cloudsql.supported_extensions', true) IS NOT NULL THEN 'Cloud SQL'" \
    " WHEN current_setting('azure.extensions', true) IS NOT NULL THEN 'Azure'"                  \
    " WHEN p.others = 2 THEN 'Patroni'"                                                         \
    " WHEN EXISTS (SELECT FROM pg_catalog.pg_extension WHERE extname = 'pgautofailover')"       \
    " THEN 'pg_auto_failover'"                                                                  \
    " ELSE coalesce((SELECT min(split_part(b.application_name, ' ', 1))"                        \
    " FROM pg_catalog.pg_stat_get_activity(NULL) b JOIN pg_catalog.pg_roles o ON o.oid = "      \
    "b.usesysid"                                                                                \
    " WHERE CASE WHEN b.application_name IN ('Patroni', 'Patroni heartbeat') THEN o.rolsuper"   \
    " WHEN b.application_name = 'repmgr' THEN (o.rolsuper OR o.rolreplication)"                 \
    " AND b.backend_start < now() - interval '10 s'"                                            \
    " AND EXISTS (SELECT FROM pg_catalog.pg_settings"                                           \
    " WHERE name = 'shared_preload_libraries' AND setting ~ 'repmgr') END),"                    \
    " (SELECT min(CASE WHEN slot_name ~ '^stolon_[0-9a-f]{8}$' THEN 'Stolon'"                   \
    " WHEN slot_name ~ '^pgautofailover_standby_[0-9]+$' THEN 'pg_auto_failover' END)"          \
    " FROM pg_catalog.pg_replication_slots WHERE active AND slot_type = 'physical')) END"

/* Returns true if the manager is a managed service. Such a service stops the primary before it fails over, so a replica that is
 * promoted beside a running primary has been detached. */
static inline bool manager_is_service(const char *manager)
{
    return strcmp(manager, "Amazon RDS") == 0 || strcmp(manager, "Cloud SQL") == 0 ||
           strcmp(manager, "Azure") == 0;
}

#endif
