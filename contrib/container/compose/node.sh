#!/bin/bash
# Process 1 of a node of compose.yaml. Its first start copies PRIMARY_HOST, or makes a new cluster if that is not set.
#
# The server is not process 1, because tanist stops and starts it in a switchover or a repair. tanist does that through this container's
# sshd.
set -euo pipefail
umask 077
secrets=/secrets/node log=$HOME/server.log
new=$PGDATA/.first-start

make_cluster() {
    initdb -D "$new" --auth-local=peer --auth-host=scram-sha-256 --pwfile="$secrets/postgres-password" --no-instructions
    # The replicas copy these settings, which they need when they become the primary.
    printf '%s\n' "listen_addresses = '*'" 'wal_log_hints = on' 'hot_standby_feedback = on' 'wal_keep_size = 256MB' \
        'max_slot_wal_keep_size = 2GB' >>"$new/postgresql.conf"
    printf 'host %s all scram-sha-256\n' 'all all' 'replication replicator,tanist' >>"$new/pg_hba.conf"
    pg_ctl start -s -D "$new" -o "-c listen_addresses=''"
    psql -Xq -v ON_ERROR_STOP=1 <<'SQL'
\set monitor `cat /secrets/node/monitor-password`
\set replication `cat /secrets/node/replication-password`
CREATE ROLE tanist LOGIN SUPERUSER PASSWORD :'monitor';
CREATE ROLE replicator LOGIN REPLICATION PASSWORD :'replication';
SQL
    pg_ctl stop -s -D "$new"
}

copy_primary() {
    until pg_basebackup -D "$new" -R -X stream -c fast -d "host=$PRIMARY_HOST user=replicator passfile=$PGDATA.pgpass"; do
        echo "the primary $PRIMARY_HOST cannot be copied yet" >&2
        sleep 2
    done
}

# The cluster is made in a temporary folder, so that an interrupted start leaves no half-made cluster.
fill_data_directory() {
    chmod 700 "$PGDATA"
    if [ -z "$(find "$PGDATA" -mindepth 1 -maxdepth 1 ! -name '.first-start*' ! -name lost+found)" ] && [ ! -d "$new-done" ]; then
        rm -rf "$new"
        if [ "${PRIMARY_HOST-}" ]; then copy_primary; else make_cluster; fi
        mv "$new" "$new-done"
    fi
    [ -d "$new-done" ] || return 0
    find "$new-done" -mindepth 1 -maxdepth 1 -exec mv -t "$PGDATA" {} +
    rmdir "$new-done"
}

# Stops the server. Taking node_command's lock lets a running rewind finish first, and keeps tanist from starting the server again.
stop() {
    mkdir -p "$PGDATA.tanist"
    exec 9>"$PGDATA.tanist/lock"
    flock -w 10 9 || true
    if pg_ctl status >/dev/null; then pg_ctl stop -s -m fast; fi
    exit 0
}

trap 'exit 1' INT TERM
# A passfile keeps the password out of primary_conninfo, which PostgreSQL logs. With .pgpass, psql in this container needs no password.
cp "$secrets/replication.pgpass" "$PGDATA.pgpass"
cp "$secrets/postgres.pgpass" "$HOME/.pgpass"
fill_data_directory

trap stop INT TERM
: >"$log"
tail -n +1 -F "$log" &
# After a kill, the pid in this file may belong to another process of the new container.
rm -f "$PGDATA/postmaster.pid"
pg_ctl start -s -l "$log" || echo "the server has not started; tanist status says whether tanist can repair it" >&2

/usr/sbin/sshd -D -e -f /dev/null -p 2222 -h "$secrets/host_key" -o "AuthorizedKeysFile=$secrets/authorized_keys" \
    -o AuthenticationMethods=publickey -o PidFile=/tmp/sshd.pid -o LogLevel=ERROR &
wait $!
