# One function for each value of TANIST_ACTION. `node` fills `given` and calls main.
# shellcheck shell=bash

# Finishes or undoes what a killed call has left, and sets `swapped` if that was a new copy. A swap that has not begun is given up: the
# old server may have run since.
resume() {
    swapped=''
    if [[ -f $work/rewinding ]]; then settle_rewind; fi
    if grep -qsF "$BARRED" "$data/postgresql.auto.conf"; then unbar; fi
    if [[ -f $work/swapping && ! -e $data && -d $data.tanist-new ]]; then
        swap
        swapped=yes server_options=()
        read_last_start
    fi
    rm -f "$work/swapping"
    finish_shutdown
}

action_status() {
    local state=stopped role=replica
    has_data || state=empty
    if [[ -f $work/rewinding || -f $work/swapping ]] || grep -qsF "$BARRED" "$data"/{recovery,postgresql.auto}.conf; then state=unfinished; fi
    if runs; then state=running; fi
    choose_manager
    say state "$state"
    say data_directory "$data"
    say manager "$manager"
    say_old_data
    [[ $state == running || $state == stopped ]] || return 0
    read_control
    if starts_as_primary || runs_as_primary; then role=primary; fi
    say role "$role"
    say timeline "$timeline"
    say system_id "${control[Database system identifier]}"
}

action_check() {
    local tool
    for tool in "$bin"/{postgres,psql,pg_ctl,pg_isready,pg_rewind,pg_waldump,pg_basebackup,initdb} flock setsid mountpoint awk; do
        command -v "$tool" >/dev/null || fail "$REFUSED" "$tool is missing on the node. Install it"
    done
    action_status
    runs || expect_silence
    if has_data && [[ ! -f $work/rewinding ]]; then
        expect_whole
        read_control
        is_unused "${given[SYSTEM_ID]}" || expect_cluster "${given[SYSTEM_ID]}" ''
    fi
    if [[ $cluster ]] && ! grep -qsE '^[[:space:]]*(manual|disabled)' "${config%/*}/start.conf"; then
        say warning "after a reboot an old primary would accept writes until tanist fences it. Write manual into ${config%/*}/start.conf"
    fi
    if under_systemd && [[ $manager == pg_ctlcluster ]]; then
        say warning "the server would run outside of its systemd unit. Add to sudoers: $(id -un) ALL = NOPASSWD: /usr/bin/systemctl start postgresql@${cluster/\//-}"
    fi
    if [[ ${given[NEW_HOST]} ]]; then
        read_primary
        need_streaming
        [[ $(sql "SELECT has_function_privilege('pg_read_binary_file(text, bigint, bigint, boolean)', 'EXECUTE')") == t ]] ||
            say warning "pg_rewind may not read the primary's files. Grant what its manual names, or set SOURCE to a superuser"
    fi
    list_places
    can_swap || say warning "tanist rebuild will not work: $REPLY"
}

# Clients wait for this in a switchover. Under systemd a signal stops the server as systemctl would, and needs no rights.
action_stop() {
    if has_data; then
        read_control
        if is_unused "${given[SYSTEM_ID]}"; then say state stopped && return; fi
        expect_cluster "${given[SYSTEM_ID]}" "${given[TIMELINE]}"
    fi
    if runs; then
        : >"$data/standby.signal"
        kill -INT "$pid"
        signal_standby
        await_shutdown
    else
        expect_silence
        has_data || { say state empty && return; }
        signal_standby
        clear_remains
        read_control
    fi
    say state stopped
    [[ ${control[Database cluster state]} != 'shut down' ]] || say checkpoint "${control[Latest checkpoint location]}"
}

prepare_start() {
    resume
    expect_whole
    read_control
    ! is_unused "${given[SYSTEM_ID]}" || fail "$NEEDS_COPY" "$data has only what initdb made. Make a copy with tanist rebuild"
    expect_cluster "${given[SYSTEM_ID]}" "${given[TIMELINE]}"
    runs || expect_silence
}

action_start() {
    [[ ${given[ROLE]} =~ ^(replica|primary)$ ]] || fail "$REFUSED" "TANIST_ROLE must be replica or primary"
    prepare_start
    if [[ ${given[ROLE]} == primary ]]; then
        ! runs || runs_as_primary || fail "$REFUSED" "the node runs as a standby. Promote it"
        expect_may_lead
        rm -f "$data/standby.signal"
        sync "$data"
    elif runs; then
        ! runs_as_primary || fail "$REFUSED" "the node runs as a primary. Stop or rewind it"
    else
        signal_standby
        if [[ ${given[NEW_HOST]} ]]; then
            choose_streaming || echo "no login for streaming works yet: $refusal" >&2
            follow "$data"
        fi
    fi
    runs || launch
}

action_restart() {
    prepare_start
    if starts_as_primary || runs_as_primary; then
        expect_may_lead
        rm -f "$data/standby.signal"
    fi
    halt INT
    launch
}

action_rewind() {
    local rewound=no
    resume
    runs || expect_silence
    expect_whole
    read_primary
    expect_replaced
    if was_primary && { ! runs || runs_as_primary; }; then retire; fi
    runs || clear_remains
    need_streaming
    find_fork
    if ((timeline == primary_timeline)) && { ((fork_timeline != timeline)) || { was_primary && ! runs; }; }; then
        fail "$NEEDS_COPY" "the node and $primary both began a timeline $timeline, which pg_rewind cannot tell apart. Make a new copy with tanist rebuild"
    fi
    reserve_wal
    if has_diverged; then
        retire
        follow "$data"
        rewind_data
        rewound=yes
    else
        redirect
        expect_wal $((replayed > checkpoint ? replayed : checkpoint)) local
    fi
    say rewound "$rewound"
    runs || launch
}

# Sets `used` if the node has data of this cluster.
expect_replaceable() {
    local entries=("$data"/*)
    used=''
    if has_data; then
        read_control
        is_unused "$primary_system" || { used=yes && expect_replaced; }
    elif runs || { ((${#entries[@]} > 0)) && [[ ! -f $data/PG_VERSION ]]; }; then
        fail "$REFUSED" "$data is neither empty nor the data directory of a stopped server. Check DATADIR"
    fi
}

action_clone() {
    local old=("$data".tanist-old.*) new=$data.tanist-new
    resume
    read_primary
    if [[ ! $swapped ]]; then
        runs || expect_silence
        expect_replaceable
        ((${#old[@]} < ${given[OLD_DATA_MAX]:-3})) || fail "$REFUSED" "${#old[@]} earlier copies have not streamed. Find out why, and remove $data.tanist-old.*"
        list_places
        can_swap || fail "$REFUSED" "a new copy cannot take the place of the old one: $REPLY"
        need_streaming
        if [[ $used ]] && was_primary; then retire; fi
        reserve_wal
        copy_primary
        # The node may have been promoted meanwhile.
        read_primary
        expect_replaceable
        if [[ $used ]]; then retire; fi
        # What ALTER SYSTEM has set on the primary, such as max_connections, is better than the empty file of initdb.
        [[ $used ]] || ! has_data || rm -f "$data/postgresql.auto.conf"
        list_own_files
        copy_over "$new" "${own[@]}"
        if [[ ! -f $config && -f $new/postgresql.conf ]]; then echo "port = ${given[PORT]}" >>"$new/postgresql.conf"; fi
        follow "$new"
        long_step swap logged "$work/sync.log" "$bin/initdb" --sync-only -D "$new"
        printf '%s\n' ".tanist-old.$(date -u +%Y%m%dT%H%M%S.%3N)" "${places[@]}" | write_file "$work/swapping"
        swap
    fi
    say_old_data
    expect_whole
    launch
}

action_discard() {
    local old path
    [[ -f $work/old ]] || return 0
    read_primary
    has_data || fail "$AGAIN" "$data has no data"
    expect_replaced
    if ! runs || runs_as_primary || ! follows_primary ||
        ! sql "SELECT application_name FROM pg_stat_replication WHERE state = 'streaming'" | grep -xF -- "${option[application_name]-}" >/dev/null; then
        fail "$AGAIN" "the new copy does not stream from $primary yet"
    fi
    mapfile -t old <"$work/old"
    for path in "${old[@]}"; do
        [[ $path != /*.tanist-old.* ]] || rm -rf --one-file-system "$path"
    done
    rm "$work/old"
}

main() {
    umask 077
    declare -F "action_${given[ACTION]}" >/dev/null || fail "$REFUSED" "there is no action ${given[ACTION]}"
    locate
    if [[ ! ${given[ACTION]} =~ ^(check|status)$ ]]; then
        exec {lock}>"$work/lock"
        flock -n "$lock" || fail "$AGAIN" "another action runs on $data"
    fi
    [[ ${given[ACTION]} == stop ]] || remember_log
    "action_${given[ACTION]}"
}
