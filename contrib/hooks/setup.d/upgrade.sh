# The steps of a major upgrade on one host. core/upgrade_plan.h has their order, and TEXT their facts.
# shellcheck shell=bash

# rsync finds the links only within one folder, and the hosts may have their data in different places. So a replica receives the new
# cluster within the old one.
readonly ARRIVING=.tanist-upgrade

upgrade_look() {
    open_upgrade
    say stage "$stage"
    [[ ! -f $state/leads ]] || say leads yes
    if [[ $stage =~ ^(none|prepared|begun)$ ]]; then
        need_server
    else
        say old_major "$old_major"
        if [[ $stage =~ ^(switched|emptied)$ ]]; then use_new; else use_old; fi
    fi
    say major "$major"
    say cluster "${cluster#*/}"
    if runs; then say running yes; fi
    starts_as_primary || say in_recovery yes
    [[ $(setting recovery_min_apply_delay) =~ ^0?$ ]] || say delayed yes
    if has_data; then read_control && say system_id "${control[Database system identifier]}"; fi
}

# The checkpoint shortens the shutdown.
upgrade_begin() {
    begin_step prepared
    use_old
    runs || fail "$AGAIN" "the server on ${given[HOST]} has stopped"
    if starts_as_primary; then
        record_names
        write_file "$state/leads" </dev/null
    fi
    set_stage begun
    own_sql CHECKPOINT
}

# ---- While writes wait ----

expect_same_tablespaces() {
    local links=("$data"/pg_tblspc/*)
    [[ $([[ ! ${links[*]} ]] || realpath "${links[@]}") == "$(printf '%s\n' "${spaces[@]}")" ]] ||
        fail "$AGAIN" "the tablespaces have changed since the rehearsal"
}

# Returns the value of TANIST_END_SENDERS (see hooks/node). A logical consumer that may lack changes gets a minute to receive them.
readonly END_OF_SENDERS="
SELECT concat_ws(' ', CASE WHEN bool_or(datid IS NOT NULL AND coalesce(greatest(write_lsn, flush_lsn), '0/0') < pg_current_wal_flush_lsn())
    THEN 60000 ELSE 1000 END, string_agg(pid::text, ' ') FILTER (WHERE datid IS NULL))
FROM pg_stat_replication JOIN pg_stat_activity USING (pid) HAVING EXISTS (SELECT FROM pg_replication_slots WHERE slot_type = 'logical')"

# From version 17 on, pg_upgrade keeps the logical slots, but only if each consumer has confirmed all WAL. So no walsender is ended early
# there.
stop_primary() {
    ((major >= 17)) || given[END_SENDERS]=$(own_sql "$END_OF_SENDERS")
    halt INT
}

# A replica's shutdown also waits for its consumers. Their slots end with the old cluster, so they get only a second.
stop_replica() {
    given[END_SENDERS]=1000
    halt INT
}

save_slots() {
    local slots
    slots=$(own_sql "SELECT slot_name FROM pg_replication_slots WHERE slot_type = 'physical' AND NOT temporary")
    write_file "$state/slots" <<<"$slots"
}

# Gives the new primary, which has `databases`, what pg_upgrade has left out. That happens after the point of no return, so the
# rehearsal runs it too.
complete_primary() {
    local slots
    slots=$(paste -sd , "$state/slots")
    own_sql "SELECT pg_create_physical_replication_slot(name, true) FROM unnest('{$slots}'::name[]) name
        WHERE name NOT IN (SELECT slot_name FROM pg_replication_slots)" >/dev/null || return
    restore_subscriptions
}

# Stops the primary, and runs pg_upgrade. A server without replicas (`alone`) needs no proof that its tables have stayed unchanged.
upgrade_convert() {
    local stopped_at subscriptions=0
    begin_step begun
    use_old
    read_control
    runs_as_primary && ! is_fenced || fail "$AGAIN" "${given[HOST]} is no longer the primary"
    expect_same_tablespaces
    save_slots
    ((major >= 17)) || subscriptions=$(own_sql 'SELECT count(*) FROM pg_subscription')
    rm -f "$state"/subscriptions-*
    set_stage stopped
    stop_primary
    read_control
    stopped_at=$checkpoint
    say checkpoint "${control[Latest checkpoint location]}"
    # The unit's ExecStop would stop the server of pg_upgrade.
    if under_systemd; then await_unit; fi
    ((subscriptions == 0)) || save_subscriptions
    run_pg_upgrade || fail 1 "pg_upgrade has failed: $(pg_upgrade_error)"
    [[ $(words_of alone) ]] || prove_tables_unchanged "$stopped_at"
    set_stage converted
}

# rsync compares only sizes, so the replica's files must be of the very checkpoint at which the primary has stopped.
upgrade_stop() {
    local wanted checksum
    wanted=$(words_of checkpoint)
    begin_step begun
    use_old
    runs && ! starts_as_primary || fail "$AGAIN" "${given[HOST]} is no running replica"
    await_sql "SELECT pg_last_wal_replay_lsn() > '$wanted'" "lacks the primary's last WAL"
    expect_same_tablespaces
    set_stage stopped
    stop_replica
    read_control
    [[ ${control[Latest checkpoint location]} == "$wanted" && ${control[Database cluster state]} == 'shut down in recovery' ]] ||
        fail 1 "${given[HOST]} has not stopped at the primary's last checkpoint"
    checksum=$(cksum <"$data/global/pg_control")
    write_file "$state/control" <<<"$checksum"
    if [[ $new_wal ]]; then ln -s "$new_wal" "$new_data/pg_wal"; else mkdir "$new_data/pg_wal"; fi
    cp -a "$data/pg_tblspc" "$new_data/"
    ln -sfn "$old_data" "$state/old"
}

# send_folders PLACE FOLDER...: sends folders of the working directory to that place below the replica's old data directory.
# The options are those of pg_upgrade's manual. A replica has no use for unlogged rows, and has its own settings and certificates.
send_folders() {
    local excluded
    excluded=$(printf "/$ARRIVING/%s\n" pg_wal pg_tblspc "${own[@]##*/}" &&
        find "${@:2}" -name '[0-9]*_init' | sed -E 's|(.*)_init|/\1\n/\1.*\n/\1_fsm\n/\1_vm|')
    write_file "$state/excluded" <<<"$excluded"
    # shellcheck disable=SC2016 # the replica's shell expands it
    as_tanist rsync --archive --delete --hard-links --size-only --no-inc-recursive --relative --no-owner --no-group \
        "--exclude-from=$state/excluded" -e "ssh -F '$state/ssh_config'" \
        "--rsync-path=exec 9>${state##*/}/lock && flock 9 && cd -P ${state##*/}/old/$1 && "'durably() { rsync "$@" && sync -f .; } && durably' \
        "${@:2}" "postgres@$(words_of replica | sed 's/.*:.*/[&]/'):." || fail 1 "rsync to $(words_of replica) has failed"
}

# Only the tables of the old cluster take part, so the replica can still start with it.
upgrade_link() {
    local link
    begin_step converted
    use_new
    list_carried_files
    cd "$state" || exit 1
    ln -sfn "$old_data/base" base
    ln -sfn "$new_data" "$ARRIVING"
    ln -sfn "$new_data/pg_wal" "$ARRIVING-wal"
    send_folders . base/ "$ARRIVING"{,-wal}/
    for link in "$old_data"/pg_tblspc/*; do
        cd -P "$link" || exit 1
        send_folders "pg_tblspc/${link##*/}" PG_{"$old_major","$new_major"}_*/
    done
}

# analyze_all OPTIONS
analyze_all() {
    session_options "$major"
    PGOPTIONS="$REPLY -c default_transaction_read_only=off $1" "$bin/vacuumdb" -qw -h "${pid_file[4]:-localhost}" -p "${given[PORT]}" --all --analyze-only \
        -j "$((($(nproc) + 1) / 2))" || say todo 'vacuumdb --all --analyze-only'
}

# The new server writes to files that it shares with the old one, so there is no way back from here.
upgrade_start_primary() {
    begin_step converted switched
    [[ -f $state/leads ]] || fail "$AGAIN" "${given[HOST]} is not the primary of the upgrade"
    set_stage switched
    switch_clusters
    use_new
    start_cluster
    list_databases
    complete_primary
    # Older versions keep no statistics, and would plan the first queries blindly.
    ((major >= 18)) || analyze_all '-c default_statistics_target=1'
    read_control
    say system_id "${control[Database system identifier]}"
}

upgrade_start_replica() {
    begin_step stopped switched
    [[ ! -f $state/leads ]] || fail "$AGAIN" "${given[HOST]} is the primary of the upgrade"
    if [[ $stage == stopped ]]; then
        use_old
        ! runs && [[ $(cksum <"$data/global/pg_control") == "$(<"$state/control")" ]] ||
            { set_stage begun; fail "$AGAIN" "the old server on ${given[HOST]} has run meanwhile, so it needs a new copy"; }
        use_new
        find "$old_data/$ARRIVING" -mindepth 1 -maxdepth 1 -exec mv -t "$data" {} +
        cp -a "$old_data/$ARRIVING-wal"/* "$data/pg_wal/"
        sync -f "$data" "$data/pg_wal/"
        signal_standby
        set_stage switched
    fi
    switch_clusters
    use_new
    start_cluster
    await_sql "SELECT count(*) = 1 FROM pg_stat_wal_receiver WHERE status = 'streaming'" 'does not stream'
}

# ---- Afterwards ----

readonly OUTDATED_EXTENSIONS="
SELECT string_agg(format('ALTER EXTENSION %I UPDATE;', name), ' ') FROM pg_available_extensions WHERE installed_version <> default_version"

# Archiving gets 10 s to show that it works. pgBackRest is not tried, because it refuses the new cluster's WAL until a stanza-upgrade.
try_archive() {
    local command result='' stanza=STANZA end=$((SECONDS + 10))
    command=$(own_sql "SELECT concat(current_setting('archive_command'), current_setting('archive_library', true)) WHERE current_setting('archive_mode') <> 'off'")
    [[ $command ]] || return 0
    if [[ $command == *pgbackrest* ]]; then
        [[ ! $command =~ --stanza[=\ ]([[:alnum:]._-]+) ]] || stanza=${BASH_REMATCH[1]}
        say todo "ARCHIVING FAILS until you set pg1-path=$data in pgBackRest's configuration on each upgraded host, and then run: sudo -u $(id -un) pgbackrest --stanza=$stanza stanza-upgrade"
        return 0
    fi
    own_sql 'SELECT pg_switch_wal()' >/dev/null
    while [[ ! $result ]] && ((SECONDS < end)); do
        pause 0.1
        result=$(own_sql "SELECT coalesce(last_archived_time, '-infinity') > coalesce(last_failed_time, '-infinity') FROM pg_stat_archiver
            WHERE archived_count + failed_count > 0")
    done
    [[ $result == t ]] || say todo "archiving has not worked since the upgrade. Read the server's log, and correct archive_command"
}

upgrade_analyze() {
    local database line text
    need_server
    runs_as_primary || return 0
    analyze_all ''
    list_databases
    for database in "${databases[@]#* }"; do
        text=$(own_sql "$OUTDATED_EXTENSIONS; $DISABLED_SUBSCRIPTIONS" "$database" 2>/dev/null) || text='check the extensions and subscriptions'
        while IFS= read -r line; do [[ ! $line ]] || say_whole todo "in the database $database: $line"; done <<<"$text"
    done
    try_archive
}

# Leaves only the replica's own files, so that a rebuild can follow.
upgrade_empty() {
    begin_step prepared emptied
    if [[ $stage == prepared ]]; then
        use_old
        ! starts_as_primary || fail "$REFUSED" "${given[HOST]} has been promoted, and may have commits of its own. Remove its cluster yourself"
        stop_replica
        write_file "$new_data/PG_VERSION" <<<"$new_major"
        [[ ! $new_wal ]] || ln -sfn "$new_wal" "$new_data/pg_wal"
        set_stage emptied
    fi
    switch_clusters
    remove_old_cluster
}

upgrade_clean() {
    begin_step switched emptied
    [[ -f $new_conf/postgresql.conf ]] || fail "$AGAIN" "${given[HOST]} has not changed to the new version"
    remove_old_cluster
    rm "$state/stage"
    rm -r "$state"
}

# ---- The way back ----

# A pg_upgrade that has outlived its command ends when it loses its servers.
take_over() {
    local end=$((SECONDS + 600)) locked=''
    until [[ $locked ]]; do
        ((SECONDS < end)) || fail "$AGAIN" "a program of the last upgrade does not end on ${given[HOST]}. See what has $state/lock open"
        if lock_upgrade 0.2; then locked=yes; else exec {lock}>&-; fi
        [[ $stage != none ]] || continue
        use_old
        stop_private_server
        use_new
        stop_private_server
    done
}

# Only a hold proves that no other node has become the primary. Without one, the start is left to the daemon.
upgrade_back() {
    take_over
    [[ ! $stage =~ ^(switched|emptied)$ ]] || fail "$REFUSED" "the new version has started on ${given[HOST]}. Run the command again, which goes on"
    [[ $stage != none ]] || return 0
    [[ $stage != converted ]] || set_stage stopped
    [[ $stage != stopped || $(words_of alone) ]] || disable_changed_cluster
    remove_new_cluster
    rm -rf "${old_data:?}/$ARRIVING"{,-wal}
    [[ $stage == stopped ]] || return 0
    use_old
    if [[ ! -f $data/global/pg_control.unusable ]]; then
        if ! has_data; then
            mv "$data"/global/pg_control{.old,}
            sync "$data/global"
        fi
        [[ ! $(words_of held) ]] || start_cluster
    fi
    set_stage begun
}

# With `keep`, the settings stay for a later command.
upgrade_forget() {
    upgrade_back
    rm -f "$state"/{stage,places,leads}
    [[ $(words_of keep) ]] || rm -r "$state"
}

# upgrade_host STEP: updates the rules of sudo and needrestart as root, and then runs the step as postgres.
upgrade_host() {
    local unit
    if [[ $1 =~ ^(start_.*|empty|clean)$ ]]; then
        collect as_postgres upgrade_look
        fact[major]=$(words_of version)
        if lacks_sudo_rule; then add_sudo_rule; fi
        if find_cluster_unit; then add_needrestart_rule "$unit"; fi
        unit=postgresql@${fact[old_major]-}-${fact[cluster]}
        [[ $1 != clean || $EUID != 0 ]] || rm -f "/etc/sudoers.d/tanist-${unit//[^[:alnum:]]/-}"
        [[ $1 != clean ]] || remove_needrestart_rule "$unit"
    fi
    as_postgres "upgrade_$1"
}
