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

# own_sql TEXT
own_sql() {
    local REPLY
    session_options "$major"
    printf '%s\n' "$1" | PGOPTIONS="$REPLY -c default_transaction_read_only=off" PGCLIENTENCODING=UTF8 PGCONNECT_TIMEOUT=10 LC_ALL=C \
        "$bin/psql" -XAtqw -v ON_ERROR_STOP=1 -v VERBOSITY=terse -h "${pid_file[4]:-localhost}" -p "${given[PORT]}" -d postgres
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

expect_free_port() {
    local listeners
    printf -v listeners ':%04X 0+:0000 0A ' "$((10#${given[PORT]}))"
    ! grep -qsE "$listeners" /proc/net/tcp{,6} ||
        fail "$REFUSED" "port ${given[PORT]} of ${given[HOST]} is in use, but not by a server of the user $(id -un). Use sudo, or give a connection string"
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
        if list_missing_hba && [[ ! $early$late ]]; then say 'done' hba; fi
        if is_authorized && ! starts_at_boot; then say authorized yes; fi
    else
        expect_free_port
        [[ ! ${given[MAJOR]} ]] || expect_no_cluster "${given[MAJOR]}" "${given[CLUSTER]:-main}"
    fi
    say data "$usage"
    say running "$running"
    disk=${data:-/var/lib/postgresql}
    while [[ ! -d $disk ]]; do disk=$(dirname "$disk"); done
    say free_kb "$(df -Pk "$disk" | awk 'NR == 2 {print $4}')"
}

# ---- pg_hba.conf ----

# Sets `hba`, the file, and the lines that it lacks. A line for one role is `early`, because a general rule would hide it. A line for all
# roles is `late`, so that the operator's rules keep their effect.
list_missing_hba() {
    local line words present
    early='' late=''
    hba=$(setting hba_file) && present=$(active_lines <"$hba") || return 1
    while IFS= read -r line; do
        read -r -a words <<<"${line%%#*}"
        if ((${#words[@]} == 0)) || grep -qxF -- "${words[*]}" <<<"$present"; then continue; fi
        present+=$'\n'${words[*]}
        if [[ ${words[2]-} == all ]]; then late+=$line$'\n'; else early+=$line$'\n'; fi
    done <<<"${given[HBA]}"
}

# Fails if the running server would not load the file; REPLY then says why. A hostssl line without TLS has an error, but is loaded.
hba_loads() {
    runs || return 0
    REPLY=$(own_sql "SELECT 'line ' || line_number || coalesce(': ' || error, '') FROM pg_hba_file_rules WHERE type IS NULL LIMIT 1") || true
    [[ ! $REPLY ]]
}

extend_hba() {
    local before after note=$'# Added by tanist init.\n'
    list_missing_hba || fail "$REFUSED" "pg_hba.conf on ${given[HOST]} cannot be read. Check hba_file in $config"
    [[ $early$late ]] || return 0
    can_edit "$hba" || fail "$REFUSED" "$(id -un) may not change $hba on ${given[HOST]}. Add these lines, and reload the server: $early$late"
    hba_loads || fail "$REFUSED" "$hba on ${given[HOST]} has an error. Correct $REPLY"
    before=$(<"$hba")
    after=$(EARLY=${early:+$note$early} LATE=${late:+$note$late} awk '
        !placed && $1 ~ /^(host|include)/ { printf "%s", ENVIRON["EARLY"]; placed = 1 }
        { print }
        END { printf "%s%s", placed ? "" : ENVIRON["EARLY"], ENVIRON["LATE"] }' "$hba")
    # The next look would take lines that were neither checked nor loaded for finished work.
    trap '' HUP INT TERM
    edit_file "$hba" "$after"
    hba_loads || { edit_file "$hba" "$before" && fail "$REFUSED" "the server on ${given[HOST]} refuses a new line of $hba, which stays as it was: $REPLY"; }
}

add_hba_lines() {
    need_server
    extend_hba
    if runs; then kill -HUP "$pid"; fi
}

# ---- Starts and stops ----

starts_at_boot() { [[ $cluster ]] && ! grep -qsE '^[[:space:]]*(manual|disabled)' "${config%/*}/start.conf"; }

end_start_at_boot() {
    local file=${config%/*}/start.conf
    starts_at_boot || return 0
    edit_file "$file" "$(grep -s '^#' "$file")"$'\n\n# tanist starts this server, so that a former primary accepts no writes after a reboot.\nmanual'
}

admit_tanist() {
    need_server
    authorize_key
    end_start_at_boot
}

# Takes the lock of node_command.
lock_server() {
    data=$(realpath -m "$data")
    make_work_folder
    exec {lock}>"$work/lock"
    flock -w 30 "$lock" || fail "$AGAIN" "tanist works on $data of ${given[HOST]}. Run tanist init again when it has finished"
}

expect_restart_works() {
    need_server
    setting port >/dev/null || fail "$REFUSED" "the server on ${given[HOST]} would not start with $config. Correct what pg_file_settings shows"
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
    [[ $usage != used ]] || fail "$REFUSED" "${given[HOST]} has data in $data. Move it away, or name another host"
    # The copy brings the primary's rules only in place of the package's.
    is_packaged_hba "$(setting hba_file)" || extend_hba
}
