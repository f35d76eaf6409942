#include "setting_owner.h"

#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"

static const char of_node[] = "belongs to one node: change it there";
static const char of_role[] = "depends on the node's role: leave it to tanist";

/* contrib/hooks/node.d/config.sh has such a list for a new node. A star stands for any text. */
static const struct {
    const char *pattern, *why;
} settings[] = {
    {"data_directory", of_node},
    {"config_file", of_node},
    {"hba_file", of_node},
    {"ident_file", of_node},
    {"external_pid_file", of_node},
    {"port", of_node},
    {"cluster_name", of_node},
    {"listen_addresses", of_node},
    {"unix_socket_directories", of_node},
    {"stats_temp_directory", of_node},
    {"log_directory", of_node},
    {"ssl", "depends on the node's certificate, and logins may depend on it: change it there"},
    {"ssl_*_file", of_node},
    {"ssl_crl_dir", of_node},
    {"ssl_passphrase_command*", of_node},
    {"recovery_target*", of_node},
    {"recovery_min_apply_delay", of_node},
    {"promote_trigger_file", of_node},
    {"primary_conninfo", of_role},
    {"primary_slot_name", of_role},
    {"synchronized_standby_slots", of_role},
    {"default_transaction_read_only", "fences an old primary: set it for a database or a role"},
    {"synchronous_standby_names", "is set by tanist: change synchronous in [failover]"},
    {"wal_receiver_timeout", "is set by tanist: change receiver_timeout in [failover]"},
    {"restore_command", "is reset by a failover: write it into postgresql.conf of each node"},
};

static bool fits_pattern(struct slice name, const char *pattern)
{
    const char *star = strchr(pattern, '*');
    if (!star)
        return slice_eq(name, pattern);
    const size_t head = (size_t)(star - pattern), tail = strlen(star + 1);
    return name.n >= head + tail && memcmp(name.p, pattern, head) == 0 &&
           memcmp(name.p + name.n - tail, star + 1, tail) == 0;
}

const char *setting_owner(const char *name)
{
    BUG_ON(!name);
    for (size_t i = 0; i < ARRAY_LEN(settings); i++)
        if (fits_pattern(slice_of(name), settings[i].pattern))
            return settings[i].why;
    return NULL;
}
