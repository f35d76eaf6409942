# The rehearsal of a major upgrade on one host, beside the running server. Each obstacle is reported as a problem, and the work goes on.
# shellcheck shell=bash

readonly UPGRADE_ROOM_KB=131072 SCHEMA_ERRORS_MAX=20 SAMPLE_OBJECTS=2000
# A replica does not start if it has less of one of these than its primary.
readonly STANDBY_LIMITS='max_connections max_worker_processes max_wal_senders max_prepared_transactions max_locks_per_transaction'

readonly UPGRADE_LOSSES="
SELECT 'the logical slot ' || slot_name || '; its consumer must copy the data again' FROM pg_replication_slots
    WHERE slot_type = 'logical' AND current_setting('server_version_num')::int < 170000
UNION ALL SELECT 'the enabled state of the subscription ' || subname || ', but none of its rows; enable it afterwards' FROM pg_subscription
    WHERE subenabled AND current_setting('server_version_num')::int < 170000
UNION ALL SELECT 'WAL archiving, until you run stanza-upgrade of pgBackRest afterwards'
    WHERE current_setting('archive_mode') <> 'off' AND current_setting('archive_command') ~ 'pgbackrest'
UNION ALL SELECT 'the WAL of the slot ' || slot_name || '; its consumer needs a new base backup' FROM pg_replication_slots
    WHERE slot_type = 'physical' AND NOT temporary AND slot_name !~ '^tanist_'"

# No version of pg_upgrade keeps a replica's slots. Those that it synchronizes come back from the primary.
readonly LOST_SLOTS_OF_REPLICA="
SELECT slot_name FROM pg_replication_slots s
    WHERE slot_type = 'logical' AND NOT temporary AND to_jsonb(s) ->> 'synced' IS DISTINCT FROM 'true'"

# Returns the number of large objects, of the statements that pg_upgrade needs for them, and of tables, and the kilobytes that a rough
# ANALYZE reads.
readonly DATABASE_SIZES="
SELECT concat_ws(' ', objects, statements + comments + labels, tables, sampled_kb) FROM
    (SELECT count(*) objects, 2 * count(*) + coalesce(sum(cardinality(lomacl)), 0) statements FROM pg_largeobject_metadata) o,
    (SELECT count(*) comments FROM pg_description WHERE classoid = 'pg_largeobject'::regclass) c,
    (SELECT count(*) labels FROM pg_seclabel WHERE classoid = 'pg_largeobject'::regclass) l,
    (SELECT count(*) tables, 8 * sum(least(relpages, 300)) sampled_kb FROM pg_class WHERE relkind IN ('r', 'm')) t"

# Keeps the settings of the command for the time when this host changes.
store_settings() {
    local line value text=''
    [[ $(words_of set) || ! -f $state/settings || ! $(words_of keep) ]] || return 0
    while IFS= read -r line; do
        value=${line#*=} && value=${value//\\/\\\\}
        text+="${line%%=*} = '${value//\'/\'\'}'"$'\n'
    done < <(words_of set)
    write_file "$state/settings" <<<"${text%$'\n'}"
}

# Reports each systemd file of the old cluster's unit that the new unit lacks. Such a file may name the old version's programs, so the
# operator must copy it.
check_unit() {
    local old_unit=postgresql@$old_major-$cluster_name new_unit=postgresql@$new_major-$cluster_name old_files new_files file copy
    under_systemd || return 0
    old_files=$(systemctl show -p FragmentPath -p DropInPaths --value "$old_unit")
    new_files=$(systemctl show -p FragmentPath -p DropInPaths --value "$new_unit")
    for file in $old_files; do
        copy=${file/"$old_unit"/"$new_unit"}
        [[ $copy == "$file" || ${new_files//$'\n'/ }' ' == *"/$new_unit${copy#*"$new_unit"} "* ]] ||
            say problem "$file on ${given[HOST]} would not apply to version $new_major. Copy it to $copy, or make that file empty, and run systemctl daemon-reload"
    done
}

check_host_for_upgrade() {
    local name free needed
    while IFS= read -r name; do
        [[ $name == /* ]] || name=/usr/lib/postgresql/$new_major/lib/$name
        [[ -f $name || -f $name.so ]] || say problem "${given[HOST]} lacks the library ${name##*/} for version $new_major. Install its package there"
    done < <(words_of library)
    free=$(df -Pk "$new_data" | awk 'NR == 2 {print $4}') needed=$(words_of room)
    needed=$((${needed:-0} + UPGRADE_ROOM_KB))
    ((free >= needed)) || fail "$REFUSED" "${given[HOST]} has $((free / 1024)) MB free in $new_data, and needs $((needed / 1024)) MB. Make room there"
    ln "$old_data/PG_VERSION" "$new_data/link" 2>/dev/null ||
        say problem "$old_data and $new_data on ${given[HOST]} are not in one file system. Move the data into a folder below its mount point"
}

# The new cluster has timeline 1 again, so the history files of the old archive would mislead its replicas.
check_archive() {
    local name word words
    use_old
    for name in archive_command archive_library restore_command; do
        [[ $(setting "$name") && ($name == restore_command || $(setting archive_mode) != off) ]] || continue
        grep -qi "^$name " "$state/settings" ||
            say problem "${given[HOST]} has a WAL archive, and the new version needs a new one. Add $name='...' to the command"
    done
    read -r -a words < <(sed -n "s/^archive_command //p" "$state/settings" | tr "\"'=<>;|&()" ' ') || return 0
    for word in "${words[@]}"; do
        [[ $word != /*/%f* || -w ${word%/%f*} ]] || say warning "$(id -un) cannot write in ${word%/%f*}, which the new archive_command names"
    done
}

# new_data_directory OPTION...
new_data_directory() {
    use_new
    empty_folders "$new_data" ${new_wal:+"$new_wal"}
    logged "$state/initdb.log" "$bin/initdb" -N -A reject -D "$data" ${new_wal:+-X "$new_wal"} "$@" ||
        fail 1 "initdb fails on ${given[HOST]}: $(grep -m 2 'error\|FATAL' "$state/initdb.log")"
    rm "$data"/{postgresql,pg_hba,pg_ident}.conf
    chmod --reference="$old_data/" "$data/"
    carry_own_files
}

# start_scratch SETTING...
start_scratch() {
    private_options "port=${given[PORT]}" archive_mode=off shared_buffers=128MB huge_pages=off fsync=off autovacuum=off "$@"
    rm -f "$state/scratch.log" || fail_to_write "$state/scratch.log" ''
    LC_ALL=C "$bin/pg_ctl" start -s -D "$data" -l "$state/scratch.log" -o "$REPLY" </dev/null >/dev/null 2>&1 && runs
}

with_old_paths() {
    local text
    text=$(cat) && text=${text//"$new_data/"/"$old_data/"}
    echo "${text//"$new_conf/"/"$old_conf/"}"
}

# Fails if the new version does not start with this host's settings, rules and certificates.
try_configuration() {
    local name path errors line
    if ! start_scratch; then
        errors=$(awk '/starting PostgreSQL|listening on|is shut down/ { next } { gsub(/.tanist-hidden/, "") }
            sub(/.*(LOG|FATAL): +/, "") && !(n && /contains errors$/) { printf "%s%s", n++ ? "\n" : "", $0 }
            sub(/.*CONTEXT: +/, "") { printf "; %s", $0 }' "$state/scratch.log" | with_old_paths)
        while IFS= read -r line; do
            say_whole problem "version $new_major does not start on ${given[HOST]}. Correct the old configuration: $line"
        done <<<"$errors"
        return 1
    fi
    halt INT
    for name in {hba,ident,ssl_cert,ssl_key,ssl_ca}_file; do
        path=$(setting "$name") && [[ $path ]] && path=$(cd "$data" && realpath -m "$path") || continue
        [[ $path != "$(realpath "$old_conf")"/* && $path != "$(realpath "$old_data")"/* ]] ||
            say problem "$name on ${given[HOST]} would still lead to $path, which the upgrade removes. Name that file in $old_conf/postgresql.conf"
    done
    [[ $(setting data_directory) -ef $new_data && $(setting port) == "${given[PORT]}" ]] ||
        say problem "the new server on ${given[HOST]} would have another port, or the old data_directory. Set both in $old_conf/postgresql.conf"
}

# ---- The primary ----

# Sets `choices`, the options of initdb that pg_upgrade needs to be the same.
read_initdb_choices() {
    local text
    own_sql 'SELECT rolname FROM pg_roles WHERE oid = 10' >"$state/superuser"
    text=$(own_sql "SELECT unnest(ARRAY['--encoding=' || pg_encoding_to_char(encoding), '--lc-collate=' || datcollate, '--lc-ctype=' || datctype])
        FROM pg_database WHERE datname = 'template0'")
    mapfile -t choices <<<"$text"
    choices+=(-U "$(<"$state/superuser")" "--wal-segsize=$((segment_bytes >> 20))")
    [[ $(stat -c %a "$data/") != *750 ]] || choices+=(--allow-group-access)
    if [[ ${control[Data page checksum version]} != 0 ]]; then choices+=(--data-checksums); elif ((new_major >= 18)); then choices+=(--no-data-checksums); fi
}

# The scratch server's tables have other OIDs, which does not matter to subscriptions that never run.
try_completion() {
    local why limits=max_replication_slots=N
    ((new_major < 18)) || limits+=' or max_active_replication_origins=N'
    why=$(PGUSER=$(<"$state/superuser") complete_primary 2>&1) ||
        say_whole problem "version $new_major on ${given[HOST]} cannot take over the slots and subscriptions: ${why#*ERROR:  }. If a limit is too low, add $limits to the command"
}

# pg_upgrade --check does not load the schema, which is where most upgrades fail. The dump's subscriptions connect to no publisher.
try_schema() {
    local socket=$1 options line contents=(--schema-only)
    ((new_major < 18)) || contents=(--no-data --statistics)
    session_options "$old_major"
    options="$REPLY -c default_transaction_read_only=off"
    start_scratch "hba_file=$state/trust" || fail 1 "the scratch server on ${given[HOST]} does not start: $(tail -n 3 "$state/scratch.log")"
    PGOPTIONS=$options "$bin/pg_dumpall" -w -h "$socket" -p "${given[PORT]}" "${contents[@]}" --quote-all-identifiers --lock-wait-timeout=60s \
        --no-{tablespaces,role-passwords} 2>"$state/dump.log" |
        PGOPTIONS=$options LC_ALL=C "$bin/psql" -Xqb -v VERBOSITY=terse -h "$state" -p "${given[PORT]}" -U "$(<"$state/superuser")" postgres \
            >/dev/null 2>"$state/schema.log" || say problem "the schema cannot be copied: $(tail -qn 2 "$state"/{dump,schema}.log)"
    try_completion
    halt INT
    while IFS= read -r line; do
        if [[ $line == *'"pg_attver"' ]]; then
            say problem "version $new_major on ${given[HOST]} is older than the old version's minor release, and refuses its column option pg_attver. Install the newest minor release of $new_major on every host"
        else
            say problem "version $new_major refuses $line. Change or drop that first"
        fi
    done < <(awk -v most="$SCHEMA_ERRORS_MAX" 'sub(/^ERROR: +/, "") { sub(/ at character [0-9]+$/, ""); error = $0 }
        sub(/^STATEMENT: +/, "") && error !~ /^role .* already exists/ && !(n && /OWNER TO|^(GRANT|REVOKE|COMMENT)/) && !seen[error]++ && n++ < most {
            sub(/( AS|;| \(| CONNECTION .*)$/, ""); print substr($0, 1, 150) ": " error }' "$state/schema.log")
}

check_ways_to_replicas() {
    local host why
    for host in $(words_of replica); do
        has_program rsync || { say problem "${given[HOST]} lacks rsync. Install it there" && return; }
        why=$(as_tanist ssh -F "$state/ssh_config" "postgres@$host" true 2>&1) ||
            say problem "${given[HOST]} cannot log in as postgres@$host with tanist's key. Allow that for rsync: $why"
    done
}

# Reports the counts and sizes that determine how long writes are held, apart from the schema. Sets `object_statements`.
survey_databases() {
    local database text line n objects=0 tables=0 sampled_kb=0 files copied_kb
    object_statements=0
    list_databases
    for database in "${databases[@]#* }"; do
        if ! text=$(own_sql "$DATABASE_SIZES" "$database" 2>&1); then
            say problem "the database $database on ${given[HOST]} cannot be read: $text"
            continue
        fi
        read -r -a n <<<"${text##*$'\n'}"
        objects=$((objects + n[0])) object_statements=$((object_statements + n[1])) tables=$((tables + n[2])) sampled_kb=$((sampled_kb + n[3]))
        ((major < 17)) || continue
        text=$(own_sql "$UNFINISHED_COPIES" "$database")
        while IFS= read -r line; do [[ ! $line ]] || say problem "$line"; done <<<"$text"
    done
    files=$(find "$data/base/" "$data"/pg_tblspc/*/PG_"$major"_*/ -ignore_readdir_race -type f | wc -l)
    copied_kb=$(du -ck "$data"/pg_{xact,multixact}/ | tail -n 1)
    say large_objects "$objects"
    say files "$files"
    say status_kb "${copied_kb%%[!0-9]*}"
    say tables "$tables"
    say sampled_kb "$sampled_kb"
}

# Estimates pg_upgrade's time for the large objects by creating a sample. The rehearsal's schema dump lacks them, and pg_upgrade creates
# each with its own statements.
time_large_objects() {
    local began ended
    ((object_statements > 0)) || return 0
    start_scratch "hba_file=$state/trust" || fail 1 "the scratch server on ${given[HOST]} does not start: $(tail -n 3 "$state/scratch.log")"
    began=${EPOCHREALTIME//[!0-9]/}
    PGUSER=$(<"$state/superuser") own_sql "CREATE ROLE tanist_sample; BEGIN;
        SELECT format('SELECT lo_create(%s)', i), format('ALTER LARGE OBJECT %s OWNER TO tanist_sample', i), CASE i % 200 WHEN 0 THEN 'COMMIT AND CHAIN' END
        FROM generate_series(1, $SAMPLE_OBJECTS) i \\gexec" >/dev/null
    ended=${EPOCHREALTIME//[!0-9]/}
    halt INT
    say large_objects_ms $(((ended > began ? ended - began : 0) * object_statements / (2 * SAMPLE_OBJECTS) / 1000))
}

rehearse_primary() {
    local socket=${pid_file[4]:-localhost} began failing size name works=yes
    survey_databases
    save_slots
    ((major >= 17)) || read_subscriptions 2>/dev/null || say problem "the subscriptions on ${given[HOST]} cannot be read. Read the server's log"
    own_sql "$UPGRADE_LOSSES" | sed 's/^/tanist: text=/'
    failing=$(own_sql "SELECT last_failed_time > coalesce(last_archived_time, '-infinity') FROM pg_stat_archiver")
    [[ $failing != t || $(setting archive_mode) == off ]] ||
        say problem "archiving fails on ${given[HOST]}, so the old version's last WAL would be lost. Read the server's log"
    check_ways_to_replicas
    read_initdb_choices
    echo 'local all all trust' >"$state/trust"
    new_data_directory "${choices[@]}"
    try_configuration || { works=''; : >"$config"; : >"$data/postgresql.auto.conf"; }
    for name in ${works:+$STANDBY_LIMITS}; do say text "limit $name $(setting "$name")"; done
    time_large_objects
    began=$SECONDS
    try_schema "$socket"
    size=$(du -sk "$data/" | cut -f 1)
    say size_kb "$size"
    new_data_directory "${choices[@]}"
    [[ $works ]] || : >"$data/postgresql.auto.conf"
    run_pg_upgrade --check -p "${given[PORT]}" || say_whole problem "pg_upgrade --check fails: $(pg_upgrade_error)"
    say rehearsal_s $((SECONDS - began))
}

# ---- A replica ----

# The primary's files may have a value that has waited for a restart.
check_standby_limits() {
    local name least
    while read -r name least; do
        (($(setting "$name") >= least)) ||
            say problem "version $new_major would not start on ${given[HOST]}, whose $name is below the primary's. Add $name=$least to the command"
    done < <(words_of limit)
}

# The replica that was kept as the way back may have stopped since.
rehearse_replica() {
    local slots='' name
    if runs; then slots=$(own_sql "$LOST_SLOTS_OF_REPLICA"); fi
    for name in $slots; do say text "the logical slot $name on ${given[HOST]}; its consumer must copy the data again"; done
    new_data_directory --no-locale
    if try_configuration; then check_standby_limits; fi
    empty_folders "$new_data" ${new_wal:+"$new_wal"}
}

upgrade_rehearse() {
    local version
    version=$(words_of version)
    begin_step none
    need_server
    [[ ! $(words_of linked) ]] || has_program rsync || say problem "${given[HOST]} lacks rsync. Install it there"
    [[ -x /usr/lib/postgresql/$version/bin/pg_upgrade ]] || fail "$REFUSED" "${given[HOST]} lacks version $version. Install postgresql-$version there"
    store_settings
    choose_places "$version"
    check_archive
    check_unit
    check_host_for_upgrade
    copy_configuration
    if runs_as_primary; then rehearse_primary; else rehearse_replica; fi
}
