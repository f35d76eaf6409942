# A host on which PostgreSQL was just installed: it has no cluster, or one that was never used.
# shellcheck shell=bash disable=SC2154 # setup has no primary.sh, and calls nothing that needs it

# A database, a table or a sequence of a user has a file with a number from 16384 on. 2613 holds the large objects.
has_files_of_users() {
    find "$data"/{base,global,pg_tblspc}/ -maxdepth 2 -printf '%f %s\n' | awk '$1 + 0 >= 16384 || ($1 == 2613 && $2 > 0) { exit 1 }' || return 0
    return 1
}

# Every object of a user, also a role or a function, takes an OID from 16384 on, and the server logs NEXTOID 24576 before the first.
# Autovacuum takes such OIDs too, within a minute, but inserts only into pg_statistic (2619 and 2840). Without that WAL nothing is proved.
is_as_initdb_left_it() {
    local start=${control[Latest checkpoints REDO location]} state=${control[Database cluster state]} counted=0
    [[ $state =~ ^(shut\ down|in\ production)$ ]] && ! has_files_of_users || return 1
    if [[ ${control[Latest checkpoints NextOID]} -ge 16384 ]]; then
        counted=1
        printf -v start 0/%X "$segment_bytes"
    elif [[ $state == 'shut down' ]]; then
        return 0
    fi
    awk -v counted="$counted" -v checkpoint="$(printf 'lsn: 0/%08X,' "$checkpoint")" '
        /desc: NEXTOID 24576/ { begun = 1 }
        begun && /^rmgr: Heap.*desc: (MULTI_)?INSERT/ && !/\/(2619|2840) blk/ { used = 1; exit }
        index($0, checkpoint) { whole = 1 }
        END { exit (used || !whole || begun < counted) }' < <(LC_ALL=C "$bin/pg_waldump" -p "$data/pg_wal" -t "$timeline" -s "$start" 2>/dev/null)
}

# is_fresh SYSTEM: another cluster than that one, which was never used. is_unused SYSTEM: it is stopped, too.
is_fresh() { [[ $1 && ${control[Database system identifier]} != "$1" ]] && is_as_initdb_left_it; }
is_unused() { ! runs && is_fresh "$1"; }

debian_root() { echo "${given[PG_CLUSTER_CONF_ROOT]:-/etc/postgresql}"; }

# expect_no_cluster MAJOR NAME: sets `new_data`, where Debian puts that cluster. A pg_createcluster that fails removes what it has found there.
expect_no_cluster() {
    local path
    new_data=$(pg_conftool -s /etc/postgresql-common/createcluster.conf show data_directory 2>/dev/null) || true
    : "${new_data:=/var/lib/postgresql/%v/%c}"
    new_data=${new_data//%v/$1} && new_data=${new_data//%c/$2}
    for path in "$new_data" "$(debian_root)/$1/$2"/*.conf; do
        [[ ! -e $path || ! $(ls -A "$path" 2>&1) ]] ||
            fail "$REFUSED" "${given[HOST]} has data in $path, but no cluster with port ${given[PORT]}. Check the port, or make a cluster with pg_createcluster"
    done
}

# create_cluster MAJOR NAME. A session of its own lets pg_createcluster finish when the caller is interrupted.
create_cluster() {
    local output
    [[ -x /usr/lib/postgresql/$1/bin/initdb ]] || fail "$REFUSED" "${given[HOST]} lacks the primary's major version. Install postgresql-$1 there"
    expect_no_cluster "$1" "$2"
    output=$(mktemp)
    (umask 022 && PG_CLUSTER_CONF_ROOT=$(debian_root) LC_ALL=C.UTF-8 setsid -f -w pg_createcluster "$1" "$2" -q -d "$new_data" -p "${given[PORT]}" \
        --start-conf manual </dev/null >"$output" 2>&1) || fail 1 "pg_createcluster failed on ${given[HOST]}. Read $output there"
    rm "$output"
}

# A rebuild makes a cluster only on a host that has none at all. Elsewhere the node's port is more likely to be wrong.
create_first_cluster() {
    local name clusters=("$(debian_root)"/*/*/postgresql.conf) programs=(/usr/lib/postgresql/*/bin/initdb)
    [[ ${given[ACTION]} == clone || ${given[COPY]} ]] && ((EUID != 0 && ${#clusters[@]} == 0 && ${#programs[@]} > 0)) || return 0
    bin=${programs[-1]%/*}
    expect_silence
    read_primary
    name=$(sql 'SHOW cluster_name')
    if [[ $name =~ ^[0-9]+/([[:alnum:]_][[:alnum:]._-]*)$ ]]; then name=${BASH_REMATCH[1]}; else name=main; fi
    create_cluster "$primary_major" "$name"
    find_debian_cluster
}

has_locale() { [[ ! $(env "LC_ALL=$1" locale 2>&1 >/dev/null) ]]; }

# Refuses a host that could not run a copy of the primary.
expect_same_programs() {
    local own name names
    own=$("$bin/postgres" -V)
    [[ ! $own =~ \)\ ([0-9]+) || ${BASH_REMATCH[1]} == "$primary_major" ]] ||
        fail "$REFUSED" "the node has major version ${BASH_REMATCH[1]}, and $primary has $primary_major. Give its port to a cluster of that version"
    command -v locale >/dev/null || return 0
    names=$(sql 'SELECT datcollate FROM pg_database UNION SELECT datctype FROM pg_database') || fail "$AGAIN" "the locales of $primary cannot be read"
    while IFS= read -r name; do
        has_locale "$name" ||
            fail "$REFUSED" "the node lacks the locale $name, which a database has. Add it there: dpkg-reconfigure locales"
    done <<<"$names"
}
