#!/bin/bash
# Fills the volume /secrets of compose.yaml before the other containers start. It runs as root, at every start.
#
#   node/     for the user postgres: the three passwords, the key of sshd, and tanist's public key
#   tanist/   for the user of tanist's image: its password and its key
set -euo pipefail
umask 077

# store FILE OWNER TEXT: replaces the file atomically, because running containers may read it.
store() {
    printf '%s\n' "$3" >"$1.new"
    chown "$2:$2" "$1.new"
    sync "$1.new"
    mv "$1.new" "$1"
}

# keep_password NAME VALUE: stores VALUE as the password. If VALUE is empty, the first start makes a random password.
keep_password() {
    local file=node/$1-password random
    if [ "$2" ]; then
        store "$file" postgres "$2"
    elif [ ! -s "$file" ]; then
        random=$(od -An -N16 -tx1 /dev/urandom | tr -d ' ')
        store "$file" postgres "$random"
    fi
}

# store_passfile FILE OWNER ROLE NAME: writes a passfile for ROLE with the stored password NAME.
store_passfile() {
    local password
    password=$(sed 's/[\\:]/\\&/g' "node/$4-password")
    store "$1" "$2" "*:*:*:$3:$password"
}

# keep_key FILE OWNER: makes an ssh key pair unless FILE exists.
keep_key() {
    [ ! -s "$1" ] || return 0
    rm -f /tmp/key
    ssh-keygen -q -t ed25519 -N '' -C '' -f /tmp/key
    store "$1.pub" "$2" "$(</tmp/key.pub)"
    store "$1" "$2" "$(</tmp/key)"
    rm /tmp/key
}

cd /secrets
install -d -m 700 -o postgres -g postgres node
install -d -m 700 -o 6432 -g 6432 tanist

keep_password postgres "${POSTGRES_PASSWORD-}"
keep_password monitor "${MONITOR_PASSWORD-}"
keep_password replication "${REPLICATION_PASSWORD-}"
store_passfile tanist/pgpass 6432 tanist monitor
store_passfile node/replication.pgpass postgres replicator replication
store_passfile node/postgres.pgpass postgres postgres postgres

keep_key node/host_key postgres
keep_key tanist/id_ed25519 6432
store node/authorized_keys postgres "restrict $(<tanist/id_ed25519.pub)"
store tanist/known_hosts 6432 "* $(<node/host_key.pub)"
