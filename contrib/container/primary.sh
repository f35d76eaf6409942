#!/bin/bash
# Runs once in the new primary of compose.yaml: the roles of tanist and of the replica, and settings.
set -euo pipefail

psql -v ON_ERROR_STOP=1 -v monitor="$MONITOR_PASSWORD" -v replication="$REPLICATION_PASSWORD" \
    -U "${POSTGRES_USER:-postgres}" -d postgres <<'END'
CREATE ROLE tanist LOGIN SUPERUSER PASSWORD :'monitor';
CREATE ROLE replicator LOGIN REPLICATION PASSWORD :'replication';
END
# In the data directory, so that the replica copies them: it needs them when it becomes the primary.
printf '%s\n' 'wal_log_hints = on' 'hot_standby_feedback = on' 'wal_keep_size = 256MB' >>"$PGDATA/postgresql.conf"
echo "host replication replicator,tanist all scram-sha-256" >>"$PGDATA/pg_hba.conf"
