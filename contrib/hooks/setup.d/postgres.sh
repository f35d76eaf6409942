# The work on a host that the owner of the server does.
# shellcheck shell=bash

# Sets `data` to the directory of the server that runs with the port, in whatever layout.
find_running_server() {
    local process
    for process in /proc/[0-9]*; do
        data=$process/cwd
        [[ -O $process ]] && runs && [[ $pid == "${process#/proc/}" && ${pid_file[3]-} == "${given[PORT]}" ]] || continue
        if data=$(readlink "$data") && runs; then return; fi
    done
    data=''
}

# Sets what `locate` sets, but makes no folder. `data` is empty if the port has no cluster.
find_server() {
    find_running_server
    find_debian_cluster
    [[ $data ]] || return 0
    read_last_start
    read_major
    find_programs
    : "${config:=$data/postgresql.conf}" "${major:=${cluster%/*}}"
    if has_data; then read_control; fi
}

need_server() {
    find_server
    [[ $data ]] || fail "$REFUSED" "${given[HOST]} has no cluster with port ${given[PORT]}. Check the address"
}

# own_sql TEXT [DATABASE]
own_sql() {
    local REPLY
    session_options "$major"
    printf '%s\n' "$1" | PGOPTIONS="$REPLY -c default_transaction_read_only=off" PGCLIENTENCODING=UTF8 PGCONNECT_TIMEOUT=10 LC_ALL=C \
        PGDATABASE=${2:-postgres} "$bin/psql" -XAtqw -v ON_ERROR_STOP=1 -v VERBOSITY=terse -h "${pid_file[4]:-localhost}" -p "${given[PORT]}" || return
}

run_sql() {
    local why status=0
    need_server
    runs || fail "$REFUSED" "the server on ${given[HOST]} does not run. Start it"
    { why=$(own_sql "${given[TEXT]}" 2>&1 >&3) || status=$?; } 3>&1
    ((status != 2)) || fail "$REFUSED" "$(id -un) cannot log in to the server on ${given[HOST]}. Allow a peer login in pg_hba.conf, or write the password into ~$(id -un)/.pgpass: $why"
    ((status == 0)) || fail 1 "a statement failed on ${given[HOST]}: $why"
}

# ---- Facts ----

# Sets `usage`: none, unused or used.
judge_data() {
    usage=used
    if has_data; then
        if is_as_initdb_left_it; then usage=unused; fi
    elif ! runs && [[ ! $(find "$data/" -mindepth 1 -maxdepth 1 ! -name lost+found ! -name pg_wal ! -name '.tanist-*' 2>/dev/null) ]]; then
        usage=none
    fi
}

# A replica that `undo` or `host remove` has stopped: it would stream with a password file that they have removed.
is_former_replica() {
    has_data && ! runs && [[ -f $data/standby.signal ]] && ! was_primary || return 1
    parse_conninfo "$(setting primary_conninfo)"
    [[ ${option[passfile]-} =~ \.tanist/(.*/)?pgpass$ && ! -e ${option[passfile]} ]]
}

expect_free_port() {
    ! has_listener "${given[PORT]}" ||
        fail "$REFUSED" "port ${given[PORT]} of ${given[HOST]} is in use, but not by a server of the user $(id -un). Use sudo, or give a connection string"
}

# Sets `certificate` and `key`, the files of the server.
find_certificate() {
    [[ $(setting ssl) == on ]] && certificate=$(setting ssl_cert_file) && key=$(setting ssl_key_file) || return 1
    [[ $certificate == /* ]] || certificate=$data/$certificate
    [[ $key == /* ]] || key=$data/$key
}

look_at_logins() {
    local certificate key names
    parse_conninfo "$(setting primary_conninfo)"
    [[ ${option[user]:-tanist} != tanist ]] || say streams_as_tanist yes
    find_certificate && ! is_debians "$certificate" && ! is_issued "$certificate" || return 0
    say certificate_file "$certificate"
    say key_file "$key"
    names=$(openssl x509 -in "$certificate" -noout -ext subjectAltName 2>/dev/null | sed -nE '2{s/^ +|DNS:|IP Address://g; p}') || return 0
    say certificate "${names:-its common name}"
    if openssl pkey -in "$key" -passin pass: -noout 2>/dev/null; then say certificate_usable yes; fi
}

# One file may hold both, and only the copy of the certificates is public. Nothing is printed unless all is there.
print_certificate() {
    local certificate key
    need_server
    find_certificate
    key=$(openssl pkey -in "$key" -passin pass:)
    certificate=$(sed -n '/^-----BEGIN CERTIFICATE/,/^-----END CERTIFICATE/p' "$certificate")
    printf 'tanist: key_text=%s\ntanist: certificate_text=%s\n' "${key//$'\n'/|}" "${certificate//$'\n'/|}"
}

look_at_server() {
    local usage=none running=no disk
    find_server
    if [[ $data ]]; then
        judge_data
        if runs; then running=yes && say pid "$pid"; fi
        say major "$major"
        say data_directory "$data"
        if has_data; then say system_id "${control[Database system identifier]}"; fi
        if [[ $cluster ]]; then say cluster "${cluster#*/}"; fi
        if [[ $cluster ]]; then REPLY="sudo pg_ctlcluster ${cluster/\// } restart"; else REPLY="sudo -u $(id -un) $bin/pg_ctl restart -D ${data@Q}"; fi
        say restart_command "$REPLY"
        if [[ $usage == used ]] && has_data; then look_at_logins; fi
        if is_former_replica; then say former_replica yes; fi
        if is_authorized && ! starts_at_boot; then say authorized yes; fi
    else
        expect_free_port
        [[ ! ${given[MAJOR]} ]] || { expect_no_cluster "${given[MAJOR]}" "${given[CLUSTER]:-main}" && say data_directory "$new_data"; }
    fi
    say data "$usage"
    say running "$running"
    disk=${data:-/var/lib/postgresql}
    while [[ ! -d $disk ]]; do disk=$(dirname "$disk"); done
    say free_kb "$(df -Pk "$disk" | awk 'NR == 2 {print $4}')"
}

# ---- Starts and stops ----

starts_at_boot() { [[ $cluster ]] && ! grep -qsE '^[[:space:]]*(manual|disabled)' "${config%/*}/start.conf"; }

end_start_at_boot() {
    local comments file=${config%/*}/start.conf
    starts_at_boot || return 0
    comments=$(grep -s '^#' "$file") || true
    edit_file "$file" "$comments"$'\n\n# tanist starts this server, so that a former primary accepts no writes after a reboot.\nmanual'
}

admit_tanist() {
    need_server
    restrict_key
    end_start_at_boot
}

# Takes the lock of node_command.
lock_server() {
    data=$(realpath -m "$data")
    make_work_folder
    exec {lock}>"$work/lock"
    flock -w 30 "$lock" || fail "$AGAIN" "tanist works on $data of ${given[HOST]}. Run the command again when it has finished"
}

expect_restart_works() {
    need_server
    (setting port >/dev/null) || fail "$REFUSED" "the server on ${given[HOST]} would not start with $config. Correct what pg_file_settings shows"
    hba_loads || fail "$REFUSED" "the server on ${given[HOST]} would not start with its pg_hba.conf. Correct $REPLY"
}

# One command stops and starts, in a session of its own, so that an interruption does not leave the server stopped.
restart_without_unit() {
    need_server
    lock_server
    remember_log
    choose_manager
    if [[ $cluster ]]; then
        starter=(env "PG_CLUSTER_CONF_ROOT=$(debian_root)" pg_ctlcluster "${cluster%/*}" "${cluster#*/}" restart)
    else
        starter[1]=restart
    fi
    PGCTLTIMEOUT=3600 setsid -f -w "${starter[@]}" </dev/null >"$work/start.log" 2>&1 {lock}>&- ||
        fail 1 "the server on ${given[HOST]} does not restart. Read $work/start.log and $log there"
}

await_server() {
    local end=$((SECONDS + 3600))
    need_server
    while runs && ((SECONDS < end)); do
        [[ ! ${pid_file[7]-} =~ ^(ready|standby) ]] || return 0
        pause 0.05
    done
    fail 1 "the server on ${given[HOST]} does not start. Read its log"
}

vacate_server() {
    find_server
    if [[ ! $data ]]; then
        expect_free_port
        create_cluster "${given[MAJOR]}" "${given[CLUSTER]:-main}"
        need_server
    fi
    [[ $major == "${given[MAJOR]}" ]] || fail "$REFUSED" "${given[HOST]} has major version $major, and the primary ${given[MAJOR]}. Install the same one"
    judge_data
    if [[ $usage == unused ]] && runs; then
        halt INT
        read_control
        judge_data
    fi
    [[ $usage != used ]] || is_former_replica || fail "$REFUSED" "${given[HOST]} has data in $data. Move it away, or name another host"
    # The copy brings the primary's rules only to a new node, and only in place of the package's.
    [[ $usage != used ]] && is_packaged_hba "$(setting hba_file)" || extend_hba
}
