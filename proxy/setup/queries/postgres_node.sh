#!/bin/sh
# What `tanist postgres` runs on a node, as a child of its session, in the data directory. A call of one
# function follows this text. Its arguments reach no command line, because they may hold a password.
set -eu
scratch=$PWD/base/pgsql_tmp/pgsql_tmp_tanist.$$.d
mkdir -m 700 "$scratch"
trap 'rm -rf "$scratch"' EXIT

fail() {
    printf '%s' "$1"
    exit 1
}

# ---- Settings ----

# Runs the server's program with the node's configuration, but in a directory without data.
server() {
    LC_ALL=C timeout 20 "$bin/postgres" -D "$scratch" -c "data_directory=$scratch" -c "config_file=$config" -c lc_messages=C \
        -c log_destination=stderr -c log_line_prefix= -c log_error_verbosity=default "$@" 2>"$scratch/postmaster.log"
}

complaints() {
    awk '/pgsql_tmp_tanist/ || /database system is shut down|huge pages not supported with/ { next }
        sub(/^.*(LOG|WARNING|ERROR|FATAL|DETAIL|HINT):  /, "") || /^(postgres|timeout): / { printf "%s%s", n++ ? "; " : "", $0 }' "$scratch/postmaster.log"
}

# The server checks its settings against each other, loads its libraries and its certificate, and computes the size of its
# shared memory. It gives up before it allocates any, because System V memory has no huge pages. Source: PostmasterMain.
try_start() {
    # The links in the scratch directory do not reach beyond the data directory.
    for each in ssl_cert_file ssl_key_file ssl_ca_file ssl_crl_file ssl_dh_params_file; do
        file=$(server -C $each) || continue
        case $file in ../* | ./../* | pg_*) set -- "$@" -c "$each=$PWD/$file" ;; esac
    done
    kind=MemTotal
    [ "$(server -C huge_pages)" != on ] || kind=Hugetlb
    server "$@" -c shared_memory_type=sysv -c huge_pages=on -c listen_addresses= -c unix_socket_directories= \
        -c logging_collector=off -c log_min_messages=debug3 >/dev/null || true
    bytes=$(sed -n 's/.*IpcMemoryCreate(size=\([0-9]*\)).*/\1/p' "$scratch/postmaster.log")
    [ "$bytes" ] || fail "the server would not start: $(complaints)"
    ! grep -qi "WARNING: .*\"$name\"" "$scratch/postmaster.log" || fail "$(complaints)"
    kb=$(awk -v key="$kind:" '$1 == key { print $2 }' /proc/meminfo 2>/dev/null) || true
    [ ! "$kb" ] || [ $((bytes / 1024)) -lt "$kb" ] ||
        fail "the server would not start: it needs $((bytes / 1048576)) MB of shared memory, and $kind is $((kb / 1024)) MB"
}

# try_setting BINDIR CONFIG_FILE NAME CONTEXT [VALUE]: prints the value that the setting would get. Without VALUE, it is reset.
try_setting() {
    bin=$1 config=$2 name=$3
    mkdir "$scratch/global"
    cp PG_VERSION "$scratch"
    cp global/pg_control "$scratch/global"
    # A setting may name a file in the data directory, such as a certificate.
    for each in *; do
        case $each in
        PG_VERSION | base | global | pg_* | postmaster.* | postgresql.auto.conf) ;;
        *) ln -s "$PWD/$each" "$scratch" ;;
        esac
    done
    {
        grep -aisv "^[[:space:]]*${name}[[:space:]=]" postgresql.auto.conf || true
        [ $# -lt 5 ] || printf "%s = '%s'\n" "$name" "$(printf '%s' "$5" | sed "s/['\\\\]/&&/g")"
    } >"$scratch/postgresql.auto.conf"
    case $name in
    *.*) value=${5-} ;;
    *) value=$(server -C "$name") || fail "$(complaints)" ;;
    esac
    case $4:$name in
    postmaster:* | *.* | *:ssl_* | *_wal_size | *:dynamic_library_path | *:summarize_wal | *:sync_replication_slots) try_start ;;
    esac
    printf '%s' "$value"
}

# check_command TEXT: looks for the programs of a shell command, and the folders of its %f. What is quoted may be for another host.
check_command() {
    plain=$(printf '%s\n' "$1" | sed -E "s/'[^']*'|\"[^\"]*\"/?/g; s/[<>]&[0-9-]//g; s/[<>]/ /g" | tr ';|&(' '\n')
    for each in $(printf '%s\n' "$plain" | awk '$1 ~ /^[A-Za-z\/][A-Za-z0-9\/._-]*$/ { print $1 }'); do
        command -v "$each" >/dev/null || fail "it lacks the program $each"
    done
    for each in $(printf '%s\n' "$plain" | grep -vw ssh | tr ' ' '\n' | sed -n 's|^\(/[A-Za-z0-9/._-]*\)/%f.*|\1|p'); do
        [ -w "$each" ] || fail "the user $(id -un) cannot write in $each"
    done
}

# ---- Logins ----

# try_stream BINDIR OPTIONS: logs in for replication. OPTIONS are the lines of a connection service.
try_stream() {
    printf '[stream]\n%s' "$2" >"$scratch/service"
    PGSERVICEFILE=$scratch/service "$1/psql" -Xw -c IDENTIFY_SYSTEM \
        -d 'service=stream replication=true dbname=replication application_name=tanist-check connect_timeout=5' >/dev/null
}

# ---- Files ----

# check_file PATH
check_file() {
    file=$(readlink -f "$1") || file=$1
    folder=$(dirname "$file")
    while [ ! -e "$folder" ]; do folder=$(dirname "$folder"); done
    [ -w "$folder" ] && { [ ! -e "$file" ] || [ -w "$file" ]; } || fail "the user $(id -un) may not replace $file: give it the file and its folder"
}

# put_file PATH BACKUP [BASE64]: all of it or nothing. The file keeps its mode, and is removed without BASE64.
# Unless BACKUP is empty, the old file stays under that suffix. A PATH that ends in a slash is a folder.
put_file() {
    case $1 in
    */) mkdir -p "$1"; return ;;
    esac
    mkdir -p "$(dirname "$1")"
    file=$(readlink -f "$1")
    [ ! "$2" ] || [ ! -e "$file" ] || cp -p "$file" "$file$2"
    if [ $# -lt 3 ]; then
        rm -f "$1"
    else
        [ ! -e "$file" ] || cp -p "$file" "$file.tanist-new"
        printf '%s' "$3" | base64 -d >"$file.tanist-new"
        sync "$file.tanist-new"
        mv -f "$file.tanist-new" "$file"
    fi
    sync "$(dirname "$file")"
}
