# One function for each value of TANIST_ACTION. `node` fills `given` and calls main.
# shellcheck shell=bash

# Finishes or undoes what a killed call has left, and sets `swapped` if that was a new copy. A swap that has not begun is given up: the
# old server may have run since.
resume() {
    swapped=''
    if [[ -f $work/rewinding ]]; then in_stage settle_rewind; fi
    unstage
    if grep -qsF "$BARRED" "$data/postgresql.auto.conf"; then unbar; fi
    if [[ -f $work/swapping && ! -e $data && -d $data.tanist-new ]]; then
        swap
        swapped=yes server_options=()
        read_last_start
    elif [[ (-f $work/moving-out || -f $work/moving-in) && ! -e $data/PG_VERSION && -f $data/.tanist-new/PG_VERSION ]]; then
        swap_inside
        swapped=yes
    fi
    rm -f "$work"/{swapping,moving-out,moving-in}
    # Backups of the node would contain an unfinished copy.
    [[ ! -d $data/.tanist-new ]] || rm -rf --one-file-system "$data"/{.,pg_wal,pg_tblspc/*}/.tanist-new
    finish_shutdown
}

is_unfinished() { [[ -f $work/rewinding || -f $work/staged || -f $work/swapping || -f $work/moving-out || -f $work/moving-in ]]; }

action_status() {
    local state=stopped role=replica
    has_data || state=empty
    if is_unfinished || grep -qsF "$BARRED" "$data"/{recovery,postgresql.auto}.conf; then state=unfinished; fi
    if runs; then state=running; fi
    choose_manager
    say state "$state"
    say data_directory "$data"
    say manager "$manager"
    say_old_data
    find_replaced_files
    [[ ! $REPLY ]] || say replaced "$REPLY"
    [[ $state == running || $state == stopped ]] || return 0
    read_control
    if starts_as_primary || runs_as_primary; then role=primary; fi
    say role "$role"
    say timeline "$timeline"
    say system_id "${control[Database system identifier]}"
    [[ $state != running || $role != replica ]] || warn_of_archive_command
}

action_check() {
    local tool
    for tool in "$bin"/{postgres,psql,pg_ctl,pg_isready,pg_rewind,pg_waldump,pg_basebackup,initdb} flock setsid awk find xargs; do
        has_program "$tool" || fail "$REFUSED" "$tool is missing on the node. Install it"
    done
    action_status
    runs || expect_silence
    if has_data && ! is_unfinished; then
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
    find_replaced_files
    [[ ! $REPLY ]] || say warning "the server runs a program that has been replaced since its start ($REPLY). Restart it with tanist roll"
    if [[ ${given[NEW_HOST]} ]]; then
        read_primary
        need_streaming
        check_own_login
        warn_of_source_obstacles
    fi
    warn_of_unarchived
    ! is_unfinished || return 0
    can_rewind || say warning "a rewind will not work: $REPLY"
    warn_of_unreadable
    can_copy || say warning "tanist rebuild will not work: $REPLY"
}

# Clients wait for this in a switchover. Under systemd a signal stops the server as systemctl would, and needs no rights.
action_stop() {
    if has_data; then
        read_control
        if [[ ${given[COPY]} ]] && runs && is_fresh "${given[SYSTEM_ID]}"; then
            read_primary
            expect_copy_works
            halt INT
            read_control
        fi
        if is_unused "${given[SYSTEM_ID]}"; then say state stopped && return; fi
        expect_cluster "${given[SYSTEM_ID]}" "${given[TIMELINE]}"
    fi
    if runs && [[ ${given[COPY]} ]]; then
        read_primary
        expect_copy_works
    fi
    if runs; then
        : >"$data/standby.signal"
        kill -INT "$pid"
        signal_standby
        clear_plain_recovery_target
        await_shutdown
    else
        expect_silence
        has_data || { say state empty && return; }
        signal_standby
        clear_plain_recovery_target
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
    # A start may arrive after the node's promotion. Only the timeline then keeps it from making a replica of the new primary.
    if starts_as_primary; then given[ABANDONED]=''; fi
    expect_cluster "${given[SYSTEM_ID]}" "${given[TIMELINE]}"
    runs || expect_silence
}

action_start() {
    [[ ${given[ROLE]} =~ ^(replica|primary)$ ]] || fail "$REFUSED" "TANIST_ROLE must be replica or primary"
    prepare_start
    if [[ ${given[ROLE]} == primary ]]; then
        ! runs || runs_as_primary || fail "$REFUSED" "the node runs as a standby. Promote it"
        expect_may_lead
        rm -f "$data"/{standby,recovery}.signal
        sync "$data"
    elif runs; then
        ! runs_as_primary || fail "$REFUSED" "the node runs as a primary. Stop or rewind it"
    else
        # After a takeover, the new primary's timeline may have the number of the lost one's.
        if starts_as_primary && was_primary && ((timeline == ${given[TIMELINE]:-0})); then
            fail "$REFUSED" "the node was a primary on the cluster's timeline $timeline. Start it as the primary, or run tanist rebuild"
        fi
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
        rm -f "$data"/{standby,recovery}.signal
    else
        signal_standby
    fi
    halt INT
    launch
}

refuse_twin() {
    say timeline "$timeline"
    fail "$NEEDS_COPY" "the node and $primary both began a timeline $timeline, which pg_rewind cannot tell apart. Make a new copy with tanist rebuild"
}

action_rewind() {
    local rewound=no
    resume
    runs || expect_silence
    expect_whole
    read_primary
    expect_replaced
    # As a standby, a twin would pass for a replica of the primary. tanist may not live to record this answer.
    if ((timeline == primary_timeline)) && ! runs && starts_as_primary && was_primary; then refuse_twin; fi
    if runs_as_primary; then expect_rewind_works; fi
    if was_primary && { ! runs || runs_as_primary; }; then retire; fi
    runs || clear_remains
    need_streaming
    record_timeline
    find_fork
    if ((timeline == primary_timeline)) && { ((fork_timeline != timeline)) || { was_primary && ! runs; }; }; then refuse_twin; fi
    reserve_wal
    if has_diverged; then
        expect_rewind_works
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

# A new disk may have lost+found, and further disks below it.
is_empty() {
    local path
    for path in "$data"/*; do
        [[ ${path##*/} =~ ^(lost\+found|pg_wal|\.tanist-new)$ ]] || is_fixed "$path" || return 1
    done
}

# Sets `used` if the node has data of this cluster.
expect_replaceable() {
    used=''
    if has_data; then
        read_control
        is_unused "$primary_system" || { used=yes && expect_replaced; }
    elif runs || { [[ ! -f $data/PG_VERSION ]] && ! is_empty; }; then
        fail "$REFUSED" "$data is neither empty nor the data directory of a stopped server. Check DATADIR"
    fi
}

keep_unarchived_of_old_data() {
    list_ready "$data/pg_wal"
    if [[ $used ]] && ((${#ready[@]} > 0)); then find_fork; fi
    keep_unarchived
}

# Stops the node, and saves what must outlive its data. The node may have been promoted since the last look.
give_up_data() {
    read_primary
    expect_replaceable
    if [[ $used ]]; then retire; fi
    keep_unarchived_of_old_data
    # What ALTER SYSTEM has set on the primary, such as max_connections, is better than the empty file of initdb.
    [[ $used ]] || ! has_data || rm -f "$data/postgresql.auto.conf"
}

replace_data() {
    local suffix plan
    runs || expect_silence
    list_places
    list_mounts
    expect_replaceable
    expect_copy_works
    expect_config_works
    if [[ $used ]] && was_primary; then retire; fi
    reserve_wal
    # Where that WAL has no room, this fails before hours of copying.
    runs || keep_unarchived_of_old_data
    if [[ ${given[COPY]} == in-place ]]; then
        give_up_data
        long_step remove remove_data
    fi
    copy_primary
    [[ ${given[COPY]} == in-place ]] || give_up_data
    prepare_copy
    suffix=.tanist-old.$(date -u +%Y%m%dT%H%M%S.%3N)
    if [[ $inside ]]; then
        write_places "$work/moving-out" "$suffix"
        swap_inside
    else
        printf -v plan '%s\n' "$suffix" "${places[@]}"
        write_file "$work/swapping" <<<"${plan%$'\n'}"
        swap
    fi
}

action_clone() {
    resume
    read_primary
    [[ $swapped ]] || replace_data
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
    if [[ ! ${given[ACTION]} =~ ^(check|status|password|tls)$ ]]; then
        exec {lock}>"$work/lock"
        flock -n "$lock" || fail "$AGAIN" "another action runs on $data"
    fi
    [[ ! ${given[ACTION]} =~ ^(start|restart|rewind|clone)$ ]] || expect_package_settled
    [[ ${given[ACTION]} == stop ]] || remember_log
    "action_${given[ACTION]}"
    [[ ${given[ACTION]} =~ ^(check|status|stop|password|tls)$ ]] || archive_kept
}
