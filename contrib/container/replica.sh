#!/bin/bash
# Runs the replica of compose.yaml. The first time it copies the primary.
set -euo pipefail

# A passfile keeps the password out of primary_conninfo, which tanist reads and rewrites. It is outside of the volume: each start writes it.
passfile=$PGDATA.pgpass
password=${REPLICATION_PASSWORD//\\/\\\\}
(umask 077 && printf '*:*:*:replicator:%s\n' "${password//:/\\:}" >"$passfile")

if [ ! -s "$PGDATA/PG_VERSION" ]; then
    chmod 700 "$PGDATA"
    # -R writes this connection to postgresql.auto.conf.
    until pg_basebackup -D "$PGDATA" -R -X stream -c fast -d "host=$PRIMARY_HOST port=${PRIMARY_PORT:-5432} user=replicator passfile=$passfile"; do
        echo "the primary $PRIMARY_HOST cannot be copied yet" >&2
        sleep 2
    done
fi
exec postgres "$@"
