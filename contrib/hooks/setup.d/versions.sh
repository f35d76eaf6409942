# The old and the new cluster of a major upgrade on one host. All of this runs as the owner of the server.
#
# Debian's programs and `node` see a cluster by its postgresql.conf, so only one of the two has a file of that name.
# ~/.tanist-upgrade-PORT has the places of both, the stage (core/upgrade_plan.h), and the sockets of servers that clients must not reach.
# shellcheck shell=bash disable=SC2034 # the other parts use the variables

# say_whole KEY TEXT: reports a long text in several lines, because `say` would truncate it.
say_whole() {
    local line lines
    lines=$(fold -s -w 400 <<<"${2//$'\n'/ }")
    while IFS= read -r line; do say "$1" "$line"; done <<<"$lines"
}

open_upgrade() {
    state=$HOME/.tanist-upgrade-${given[PORT]} stage=none
    [[ ! -f $state/stage ]] || stage=$(<"$state/stage")
    # shellcheck source=/dev/null
    [[ ! -f $state/places ]] || . "$state/places"
}

set_stage() {
    write_file "$state/stage" <<<"$1"
    stage=$1
}

# The programs of a step inherit the lock, so it also waits for those of a command that was killed.
lock_upgrade() {
    open_upgrade
    mkdir -p "$state" && exec {lock}>"$state/lock" || fail_to_write "$state/lock" ''
    flock -w "${1:-30}" "$lock" || return 1
    open_upgrade
}

# begin_step STAGE...
begin_step() {
    lock_upgrade || fail "$AGAIN" "another upgrade works on ${given[HOST]}. Wait for its end"
    [[ " $* " == *" $stage "* ]] || fail "$AGAIN" "another command has changed the upgrade on ${given[HOST]}"
}

# use_cluster MAJOR DATA CONFIGURATION: points the global variables at that cluster.
use_cluster() {
    major=$1 data=$2 cluster=$1/$cluster_name bin=/usr/lib/postgresql/$1/bin server_options=()
    config=${3:-$(debian_root)/$cluster}/postgresql.conf
    [[ -f $config ]] || config+=.tanist-hidden
}

use_old() { use_cluster "$old_major" "$old_data" "${old_conf-}"; }
use_new() { use_cluster "$new_major" "$new_data" "${new_conf-}"; }

# ---- Places ----

# Prints the new version's counterpart of a folder.
place_beside() {
    if [[ $1/ =~ ^(.*)/$old_major(/.*)?/$ ]]; then echo "${BASH_REMATCH[1]}/$new_major${BASH_REMATCH[2]}"; else echo "${1%-"$old_major"}-$new_major"; fi
}

# Sets `places`, the folders of the new cluster.
list_new_places() {
    local space
    places=("$new_conf" "$new_data" ${new_wal:+"$new_wal"})
    for space in "${spaces[@]}"; do places+=("$space/PG_$new_major"_*); done
}

# Only places that were empty are recorded, because remove_new_cluster relies on that.
choose_places() {
    local link place text
    old_major=$major new_major=$1 cluster_name=${cluster#*/} old_data=${data%/} old_conf=${config%/*} old_wal='' new_wal='' spaces=()
    new_data=$(place_beside "$old_data") new_conf=$(debian_root)/$new_major/$cluster_name
    [[ ! -L $data/pg_wal ]] || { old_wal=$(realpath "$data/pg_wal") && new_wal=$(place_beside "$old_wal"); }
    for link in "$data"/pg_tblspc/*; do
        spaces+=("$(realpath "$link")")
        [[ ${spaces[-1]}/ != "$(realpath "$data")"/* ]] || fail "$REFUSED" "the tablespace ${spaces[-1]} lies within the data directory. Move it out"
    done
    for place in "$data"/* "$old_conf"/*; do
        [[ -L $place ]] || ! mountpoint -q "$place" || fail "$REFUSED" "$place on ${given[HOST]} is a mount point. Mount it elsewhere, and leave a link"
    done
    if [[ -f $new_conf/postgresql.conf ]]; then
        say problem "${given[HOST]} has a cluster $new_major/$cluster_name already. If it is unused, run there: pg_dropcluster --stop $new_major $cluster_name"
        # That problem prevents the upgrade. The rehearsal goes on in other folders, so that it finds the remaining obstacles too.
        new_conf+=.tanist-rehearsal new_data+=.tanist-rehearsal
    fi
    list_new_places
    for place in "${places[@]}"; do
        [[ ! -e $place || ! $(ls -A "$place" 2>&1) ]] || fail "$REFUSED" "${given[HOST]} has files in $place, which the new version needs. Move them away"
    done
    text=$(declare -p {old,new}_{major,data,conf,wal} cluster_name spaces | sed 's/^declare /&-g /')
    write_file "$state/places" <<<"$text"
    set_stage prepared
    for place in "${places[@]}"; do
        make_folder "$place" 2>/dev/null && [[ -w $place ]] || fail "$REFUSED" "$(id -un) cannot make $place on ${given[HOST]}. Make it, with that owner"
    done
}

# empty_folders FOLDER...
empty_folders() {
    local folder
    for folder in "$@"; do [[ ! -d $folder ]] || rm -rf --one-file-system "${folder:?}"/*; done
}

# A folder stays if it is a link or a mount point, or if only root could make it again.
remove_folders() {
    empty_folders "$@"
    rmdir "$@" 2>/dev/null || true
}

remove_new_cluster() {
    [[ ! -f $new_conf/postgresql.conf ]] || fail "$REFUSED" "the cluster $new_major/$cluster_name on ${given[HOST]} is not the upgrade's. Remove $state there"
    list_new_places
    remove_folders "${places[@]}"
    rmdir "${new_conf%/*}" 2>/dev/null || true
}

# The folder of `node` stays if it has kept WAL.
remove_old_cluster() {
    local space
    use_old
    ! runs || fail "$REFUSED" "the old server runs on ${given[HOST]}. Stop it"
    for space in "${spaces[@]}"; do remove_folders "$space/PG_$old_major"_*; done
    find_work_folder "$old_data"
    rm -f "$work"/{pgpass,lock,*.log}
    rmdir "$work" 2>/dev/null || true
    # The disk of the WAL may have other files too.
    [[ ! -d $old_wal ]] || find "$old_wal" -maxdepth 1 -regextype egrep -regex '.*/([0-9A-F]{24}(\..*)?|[0-9A-F]{8}\.history|archive_status|summaries)' -exec rm -r {} +
    remove_folders "$old_data" "$old_conf"
    rmdir "$old_wal" "${old_conf%/*}" 2>/dev/null || true
}

find_work_folder() {
    local data
    data=$(realpath -m "$1")
    make_work_folder
}

# ---- The configuration ----

# Prints a file of settings with the new cluster's paths. Version 15 has lost a setting that Debian has made.
with_new_paths() {
    local text end
    text=$(sed '/^[[:space:]]*stats_temp_directory/d' "$1")
    for end in / "'"; do
        text=${text//"$old_data$end"/"$new_data$end"}
        text=${text//"$old_conf$end"/"$new_conf$end"}
    done
    text=${text//"'$old_major/$cluster_name'"/"'$new_major/$cluster_name'"}
    printf '%s\n' "${text//"/$old_major-$cluster_name.pid"/"/$new_major-$cluster_name.pid"}"
}

copy_configuration() {
    local file text
    empty_folders "$new_conf"
    for file in "$old_conf"/*; do
        if [[ $file == */postgresql.conf ]]; then cp -pL "$file" "$new_conf/postgresql.conf.tanist-hidden"; else cp -a "$file" "$new_conf/"; fi ||
            fail "$REFUSED" "$(id -un) cannot copy $file on ${given[HOST]}. Make it readable"
    done
    for file in "$new_conf"/{postgresql.conf.tanist-hidden,*.conf,*/*.conf}; do
        text=$(with_new_paths "$file")
        [[ $text != "$(<"$file")" && $(realpath "${file%/*}")/ == "$(realpath "$new_conf")"/* ]] || continue
        cp -pL "$file" "$file.tmp"
        write_file "$file" <<<"$text"
    done
    text=$(origins_setting)
    # A failover resets this one in postgresql.auto.conf.
    text+=$'\n'$(grep -i '^restore_command ' "$state/settings" || true)
    [[ $text == $'\n' ]] || printf '\n%s\n' "$text" >>"$new_conf/postgresql.conf.tanist-hidden"
}

# Sets `own`. The old directory will be removed, so that includes what only looks like a folder of PostgreSQL.
list_carried_files() {
    local path known='commit_ts|dynshmem|log|logical|multixact|notify|replslot|serial|snapshots|stat|stat_tmp|subtrans|tblspc|twophase|wal|xact'
    list_own_files
    for path in "$data"/pg_*; do [[ ${path##*/} =~ ^pg_($known|.*\..*)$ ]] || own+=("$path"); done
}

# Links the certificates and logs of the old data directory into the new one, and gives that the settings of ALTER SYSTEM and of the command.
carry_own_files() {
    local path text
    use_old
    list_carried_files
    for path in "${own[@]}"; do
        [[ ! ${path##*/} =~ ^(postmaster.opts|current_logfiles|postgresql.auto.conf)$ ]] || continue
        rm -rf "${new_data:?}/${path##*/}"
        cp -al "$path" "$new_data/" 2>/dev/null || copy_over "$new_data" "$path"
    done
    text=$(with_new_paths "$old_data/postgresql.auto.conf" && cat "$state/settings")
    write_file "$new_data/postgresql.auto.conf" <<<"$text"
    use_new
}

carry_password() {
    local old text
    find_work_folder "$old_data"
    old=$work/pgpass
    find_work_folder "$new_data"
    [[ ! -f $old ]] || write_file "$work/pgpass" <"$old"
    text=$(<"$new_data/postgresql.auto.conf")
    write_file "$new_data/postgresql.auto.conf" <<<"${text//"$old"/"$work/pgpass"}"
}

# Makes the new cluster the one that has the port.
switch_clusters() {
    [[ ! -f $new_conf/postgresql.conf ]] || return 0
    copy_configuration
    carry_own_files
    carry_password
    sync -f "$new_conf" "$new_data"
    [[ ! -f $old_conf/postgresql.conf ]] || mv "$old_conf"/postgresql.conf{,.tanist-hidden}
    mv "$new_conf"/postgresql.conf{.tanist-hidden,}
    sync "$old_conf" "$new_conf"
}

# ---- Servers ----

# private_options SETTING...: the options of a server that only the upgrade can reach, as a part of a shell command. That server runs no
# subscription, because no replica would get the applied rows.
private_options() {
    local word
    REPLY=
    for word in "config_file=$config" "data_directory=$data" "unix_socket_directories=$state" "external_pid_file=$state/pid" listen_addresses= \
        logging_collector=off log_destination=stderr lc_messages=C synchronous_standby_names= max_slot_wal_keep_size=-1 \
        max_logical_replication_workers=0 "$@"; do
        REPLY+=" -c '${word//\'/\'\\\'\'}'"
    done
}

# linked_options MAJOR SETTING...: private_options for a server whose tables must stay as the linked replicas have them. No background
# worker and no login trigger may run in it. linked.sh reads that server's WAL afterwards.
linked_options() {
    local triggers=()
    (($1 < 17)) || triggers=(event_triggers=off)
    private_options "hba_file=$state/trust" ssl=off max_worker_processes=0 "${triggers[@]}" "${@:2}"
}

old_server_options() { linked_options "$old_major" wal_keep_size=1TB; }

# Sets the array `databases`. Each element is an OID, a space and a name.
list_databases() {
    local text
    text=$(own_sql "SELECT oid || ' ' || datname FROM pg_database WHERE datallowconn AND datconnlimit <> -2")
    mapfile -t databases <<<"$text"
}

stop_private_server() { if runs && [[ ${pid_file[4]-} == "$state" ]]; then halt INT; fi; }

# Starts the server as `node` would.
start_cluster() {
    local job end=$((SECONDS + 3600))
    if ! runs; then
        if under_systemd; then await_unit; fi
        find_work_folder "$data"
        choose_manager
        setsid -f -w "${starter[@]}" </dev/null >"$work/start.log" 2>&1 {lock}>&- &
        job=$!
    fi
    until runs && [[ ${pid_file[7]-} == ready* ]]; do
        ((SECONDS < end)) && { kill -0 "${job-}" 2>/dev/null || runs; } || fail 1 "the server $cluster on ${given[HOST]} does not start. Read its log"
        pause 0.02
    done
}

# run_pg_upgrade OPTION...: its output goes to pg_upgrade.log.
run_pg_upgrade() {
    local old options
    session_options "$old_major"
    options="$REPLY -c synchronous_commit=off -c default_transaction_read_only=off"
    use_old
    old_server_options
    old=(-b "$bin" -d "$data" -o "$REPLY")
    use_new
    linked_options "$new_major" wal_keep_size=1GB archive_mode=off shared_buffers=128MB huge_pages=off
    (cd "$state" && PGOPTIONS=$options logged pg_upgrade.log "$bin/pg_upgrade" --link "${old[@]}" -D "$data" -O "$REPLY" -U "$(<superuser)" -j "$(nproc)" "$@" </dev/null)
}

# Prints why it has failed.
pg_upgrade_error() {
    cat "$new_data"/pg_upgrade_output.d/*/*.txt </dev/null
    grep -vE '(^$|^-+$|  ok$|^Performing|^Failure)' "$state/pg_upgrade.log" | tr -s ' '
    grep -h 'ERROR: \|FATAL: ' "$new_data"/pg_upgrade_output.d/*/log/*.log </dev/null || true
}

# as_tanist COMMAND...: runs it with tanist's key for the other hosts, which is never stored here.
as_tanist() {
    local text
    write_file "$state/known_hosts" <<<"${given[KNOWN_HOSTS]}" || return
    printf -v text '%s\n' "UserKnownHostsFile \"$state/known_hosts\"" 'BatchMode yes' 'IdentitiesOnly no' 'ConnectTimeout 10' 'ServerAliveInterval 10' \
        "${given[SSH_CONFIG]}" 'Host *' 'Include /etc/ssh/ssh_config'
    write_file "$state/ssh_config" <<<"$text" || return
    # shellcheck disable=SC2016 # the called shell expands it
    printf '%s\n' "${given[PRIVATE_KEY]}" | ssh-agent sh -c 'ssh-add -q - && exec "$@"' sh "$@" {lock}>&-
}
