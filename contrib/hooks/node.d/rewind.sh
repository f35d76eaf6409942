# Whether the node has diverged, and pg_rewind with the WAL that it needs.
# shellcheck shell=bash

segment_of() { REPLY=$((16#${1: -16:8} * (2 ** 32 / segment_bytes) + 16#${1: -8})); }

# list_segments FIRST LAST: sets `segments`, the files of pg_wal with these numbers, of any timeline.
list_segments() {
    local path
    segments=()
    for path in "$data"/pg_wal/*; do
        [[ $path =~ /[0-9A-F]{24}$ ]] || continue
        segment_of "$path"
        if ((REPLY >= $1 && REPLY <= $2)); then segments+=("$path"); fi
    done
}

# read_history TEXT TIMELINE: sets `history`, pairs of a timeline and its end.
read_history() {
    local number end
    history=()
    while read -r number end _; do
        [[ $number =~ ^[0-9]+$ ]] || continue
        number_of "$end"
        history+=("$number" "$REPLY")
    done <<<"$1"
    history+=("$2" $((2 ** 62)))
}

# Sets `fork` and `fork_timeline`: where the node's history and the primary's part. With one history, that is beyond all WAL.
# After a restore a history's positions can go down. Sets `fork_hidden` if the fork then lies before the one that pg_rewind finds.
find_fork() {
    local text='' theirs i file later
    ((primary_timeline == 1)) || text=$(query "TIMELINE_HISTORY $primary_timeline" "$streaming" replication) ||
        fail "$AGAIN" "the history of $primary cannot be read"
    read_history "${text#*|}" "$primary_timeline"
    theirs=("${history[@]}")
    printf -v file '%s/pg_wal/%08X.history' "$data" "$timeline"
    if [[ -f $file ]]; then
        read_history "$(<"$file")" "$timeline"
    else
        # A copy may lack the file. Its past is then the primary's.
        read_history "$(awk -v last="$timeline" '$1 < last' <<<"${text#*|}")" "$timeline"
    fi
    fork=0 fork_timeline=0
    for ((i = 0; i < ${#history[@]}; i += 2)); do
        [[ ${history[i]} == "${theirs[i]-}" ]] || break
        fork_timeline=${history[i]} fork=$((history[i + 1] < theirs[i + 1] ? history[i + 1] : theirs[i + 1]))
        ((history[i + 1] == theirs[i + 1])) || break
    done
    fork_hidden=''
    later=("${history[@]:i}" "${theirs[@]:i}")
    for ((i = 1; i < ${#later[@]}; i += 2)); do
        ((later[i] >= fork)) || fork=${later[i]} fork_hidden=yes
    done
}

# WAL that a standby has only received counts, too: it would replay it before it learns of the new timeline.
has_diverged() {
    local start
    printf -v start %X/%X $((fork >> 32)) $((fork & 0xFFFFFFFF))
    ((timeline != fork_timeline || checkpoint >= fork || replayed > fork)) ||
        (guarded 125 "$bin/pg_waldump" -p "$data/pg_wal" -t "$timeline" -s "$start" -n 1 >/dev/null 2>&1)
}

# A standby's control file names a new timeline only when a page or a restartpoint of it has been written, and pg_rewind believes
# that file. Succeeds if the running standby has diverged on such a timeline.
has_diverged_unrecorded() {
    local path number recorded=$timeline timeline=$timeline fork fork_timeline fork_hidden
    list_segments 0 $((2 ** 62))
    for path in "${segments[@]}"; do
        number=$((16#${path: -24:8}))
        ((number <= timeline || number > primary_timeline)) || timeline=$number
    done
    ((timeline > recorded)) && runs && ! runs_as_primary || return 1
    find_fork
    ((fork < 2 ** 62)) && has_diverged
}

# A fast shutdown records how far the standby has replayed.
record_timeline() {
    has_diverged_unrecorded || return 0
    expect_rewind_works
    halt INT
    expect_replaced
}

# expect_wal POSITION [local]: the primary or an archive has the WAL from there on. With "local", the node's own WAL may bridge a gap.
expect_wal() {
    local oldest path
    oldest=$(sql "SELECT min(substr(name, 9)) FROM pg_ls_waldir() WHERE name ~ '^[0-9A-F]{24}$'") || return 0
    segment_of "$oldest" && oldest=$REPLY
    (($1 / segment_bytes < oldest)) && [[ ! $(setting restore_command) ]] || return 0
    if [[ ${2-} ]]; then
        list_segments $((oldest - 1)) $((oldest - 1))
        for path in "${segments[@]}"; do
            if "$bin/pg_waldump" -q "$path" >/dev/null 2>&1; then return 0; fi
        done
    fi
    fail "$NEEDS_COPY" "$primary has removed WAL that the node needs, and there is no restore_command. Make a new copy with tanist rebuild"
}

logs_hints() { [[ ${control[wal_log_hints setting]} == on || ${control[Data page checksum version]} != 0 ]]; }

unbar() {
    local rest
    signal_standby
    rest=$(sed "/$BARRED\$/d" "$data/postgresql.auto.conf")
    write_file "$data/postgresql.auto.conf" <<<"$rest"
}

# Crash recovery, without connections and without recycling WAL. A single-user server refuses standby.signal, so two settings keep a
# postmaster from serving meanwhile.
recover() {
    local settings status=0
    [[ ${control[Database cluster state]} != 'shut down' ]] || return 0
    settings=$(<"$data/postgresql.auto.conf")
    write_file "$data/postgresql.auto.conf" <<<"$settings
hba_file = '/tanist has not finished a rewind' $BARRED
listen_addresses = '' $BARRED"
    rm -f "$data/standby.signal" "$data/recovery.signal"
    long_step recover logged "$work/recover.log" "$bin/postgres" --single -D "$data" -c "config_file=$config" "${server_options[@]}" \
        -c wal_keep_size=2000GB template1 </dev/null || status=$?
    unbar
    read_control
    [[ ${control[Database cluster state]} != 'shut down' ]] || return 0
    tail -n 8 "$work/recover.log" >&2
    if ((status == 134)) || grep -q PANIC "$work/recover.log"; then
        fail "$NEEDS_COPY" "crash recovery failed; read $work/recover.log. Make a new copy with tanist rebuild"
    fi
    fail 1 "crash recovery did not finish. Read $work/recover.log"
}

# Sets `folder`. Its name tells the fork, so a repeated call finds it and does not push an older one out.
name_diverged() { printf -v folder '%s/diverged-%08X-%016X' "$work" "$timeline" "$fork"; }

keep_wal() {
    local folder folders path
    say step keep-wal
    name_diverged
    rm -rf "$work/diverged.tmp"
    mkdir -p "$work/diverged.tmp" "$folder"
    list_segments $((fork / segment_bytes)) $((checkpoint / segment_bytes + 1))
    for path in "${segments[@]}" "$data"/pg_wal/*.history; do cp --reflink=auto "$path" "$work/diverged.tmp/"; done
    for path in "$work"/diverged.tmp/*; do
        sync "$path"
        mv -f "$path" "$folder/"
    done
    rmdir "$work/diverged.tmp"
    sync "$folder" "$work"
    say wal_kept "$folder"
    mapfile -t folders < <(ls -dt "$work"/diverged-*)
    rm -rf "${folders[@]:KEPT_WAL_MAX}"
}

# fetch_segment NAME: pg_rewind's restore_command. Segments before the fork are the same on the primary.
fetch_segment() {
    local command=${restore//%%/$'\1'} target=$data/pg_wal/$1
    command=${command//%f/$1} && command=${command//%p/${target#"$home"/}} && command=${command//%r/000000000000000000000000}
    if [[ $command ]] && (cd "$home" && env -u PGPASSWORD sh -c "${command//$'\1'/%}"); then return 0; fi
    segment_of "$1"
    ((REPLY < fork / segment_bytes)) &&
        "$bin/psql" -XAtqw -d "$login" -c "SELECT encode(pg_read_binary_file('pg_wal/$1'), 'base64')" | base64 -d >"$data/pg_wal/$1" &&
        return 0
    rm -f "$data/pg_wal/$1"
    return 1
}

# Tells this data directory from one that an operator has put in its place.
identity() { ! has_data || stat -c '%i %W' "$data/global/pg_control"; }

# Saves what pg_rewind removes or overwrites: the node's own files, and the WAL before the fork, with which recovery will begin.
save_for_rewind() {
    local file
    rm -rf "$work/own" "$work/wal" "$work/rewind.log"
    mkdir "$work/own" "$work/wal"
    list_own_files
    copy_over "$work/own" "${own[@]}"
    list_segments "$1" $((fork / segment_bytes - 1))
    ((${#segments[@]} == 0)) || cp -l -t "$work/wal" "${segments[@]}" 2>/dev/null || cp -n -t "$work/wal" "${segments[@]}"
    find "$work/own" "$work/wal" "$work" -maxdepth 2 \( -type f -o -type d \) -exec sync {} +
    file=$(identity)
    write_file "$work/rewinding" <<<"$file
$(</proc/sys/kernel/random/boot_id)"
}

# pg_rewind removes every file that would keep a server from starting, but leaves the directory's mode, which PostgreSQL refuses.
# An interrupted pg_rewind cannot be repeated, so it has a session of its own, and finishes even if the caller gives up.
run_pg_rewind() {
    local program
    # That of PostgreSQL 13 makes a temporary table.
    log_in "${given[SOURCE]-}" writing
    program=$(declare -p restore home data bin login fork segment_bytes && declare -f segment_of fetch_segment)
    printf '%s\n' 'set -o pipefail' "$program" 'fetch_segment "$@"' >"$work/fetch"
    save_for_rewind "$1"
    chmod o+w "$data"
    write_file "$data/recovery.conf" <<<"$BARRED"
    rm -rf "${own[@]}"
    : >"$data/postgresql.auto.conf"
    # shellcheck disable=SC2016 # for pg_rewind's shell
    echo 'restore_command = '\''bash "$FETCH" %f'\' >"$data/postgresql.conf"
    FETCH=$work/fetch PGPASSWORD=$secret long_step rewind logged "$work/rewind.log" setsid -w "$bin/pg_rewind" \
        -D "$data" --source-server="$login" --progress --restore-target-wal --no-ensure-shutdown </dev/null || true
    command grep -v ' kB (.*) copied' "$work/rewind.log" >&2 || true
    settle_rewind
}

restore_wal() {
    local path first
    first=$(sed -n 's/^START WAL LOCATION: .*(file \(.*\))$/\1/p' "$data/backup_label")
    segment_of "$first" && first=$REPLY
    for path in "$work"/wal/*; do
        segment_of "$path"
        [[ $REPLY -ge $first && ! -e $data/pg_wal/${path##*/} ]] || continue
        write_file "$data/pg_wal/${path##*/}" <"$path"
        : >"$data/pg_wal/archive_status/${path##*/}.done"
    done
}

# Ends a rewind of this or an earlier call, and sets `outcome`. pg_rewind says "need to copy" before its first change; after a reboot
# its log may lack that line.
settle_rewind() {
    local began
    mapfile -t began <"$work/rewinding"
    if [[ ${began[0]} != "$(identity)" ]]; then
        outcome=replaced
    elif grep -qsE 'Done!|no rewind required' "$work/rewind.log"; then
        outcome=whole
    elif [[ ${began[1]} == "$(</proc/sys/kernel/random/boot_id)" ]] && ! grep -qs 'need to copy' "$work/rewind.log"; then
        outcome=untouched
    else
        outcome=broken
        write_file "$data/recovery.conf" <<<"$BARRED"
    fi
    if [[ $outcome != replaced ]]; then
        read_control
        if [[ $outcome == whole && -f $data/backup_label ]]; then restore_wal; fi
        rm -rf "$data/postgresql.conf" "$data"/.tanist-*
        copy_over "$data" "$work"/own/*
        list_own_files
        find "${own[@]}" -maxdepth 1 \( -type f -o -type d \) -exec sync {} +
        signal_standby
        [[ $outcome == broken ]] || rm -f "$data/recovery.conf"
        chmod o-w "$data"
        sync "$data"
    fi
    rm "$work/rewinding"
    sync "$work"
    rm -rf "$work/own" "$work/wal" "$work/fetch"
}

# Sets `obstacles`: what keeps pg_rewind from using the primary as its source.
list_source_obstacles() {
    local row pages functions
    obstacles=()
    row=$(sql "SELECT current_setting('full_page_writes'), string_agg(f, ', ') FROM unnest(ARRAY['pg_ls_dir(text, boolean, boolean)',
        'pg_stat_file(text, boolean)', 'pg_read_binary_file(text)', 'pg_read_binary_file(text, bigint, bigint, boolean)']) f
        WHERE NOT has_function_privilege(f, 'EXECUTE')") || fail "$AGAIN" "$primary does not answer"
    IFS='|' read -r pages functions <<<"$row"
    [[ $pages == on ]] || obstacles+=("pg_rewind needs full_page_writes = on at $primary. Set it on every node")
    [[ ! $functions ]] ||
        obstacles+=("pg_rewind may not read the primary's files. Grant EXECUTE on $functions, or set SOURCE to a superuser")
}

warn_of_source_obstacles() {
    local each
    list_source_obstacles
    for each in "${obstacles[@]}"; do say warning "$each"; done
}

# Refuses what would let pg_rewind fail. It changes nothing, so it can run before the node is stopped. An obstacle on the primary is a
# failure and no refusal: the operator can remove it, and a new copy does not meet it.
expect_rewind_works() {
    can_rewind || fail "$REFUSED" "$REPLY"
    list_source_obstacles
    ((${#obstacles[@]} == 0)) || fail 1 "${obstacles[0]}. Or make a new copy with tanist rebuild"
    expect_readable '^$'
}

rewind_data() {
    local first=0 why
    logs_hints || fail "$NEEDS_COPY" "pg_rewind needs wal_log_hints = on or data checksums. Make a new copy with tanist rebuild"
    [[ ! $fork_hidden ]] ||
        fail "$NEEDS_COPY" "a restore went back to before an earlier promotion, so pg_rewind would miss changes. Make a new copy with tanist rebuild"
    [[ ! -f $data/backup_label && ${control[Backup start location]} =~ ^0/0+$ ]] ||
        fail "$NEEDS_COPY" "the node diverged before its last copy or rewind was consistent. Make a new copy with tanist rebuild"
    if ((checkpoint < fork)); then
        segment_of "${control[Latest checkpoints REDO WAL file]}" && first=$REPLY
    fi
    recover
    # Until its first checkpoint the primary's control file tells of the timeline before, which pg_rewind would believe.
    if [[ $(sql 'SELECT timeline_id FROM pg_control_checkpoint()') != "$primary_timeline" ]]; then
        long_step rewind sql CHECKPOINT || fail "$AGAIN" "$primary has not finished its first checkpoint"
    fi
    expect_wal "$fork"
    keep_wal
    keep_unarchived
    restore=$(setting restore_command)
    [[ ! $shared ]] || stage
    in_stage run_pg_rewind "$first"
    unstage
    why=$(grep -m 1 -E 'error|fatal' "$work/rewind.log") || true
    if [[ $outcome == untouched ]] && ! grep -qE 'could not (restore|find previous|read) (file|WAL)' "$work/rewind.log"; then
        [[ ! $why =~ connection\ to\ server|could\ not\ connect|closed\ the\ connection|terminating\ connection ]] ||
            fail "$AGAIN" "pg_rewind has lost $primary: $why"
        fail 1 "pg_rewind could not begin: $why"
    fi
    [[ $outcome == whole && -f $data/backup_label ]] || fail "$NEEDS_COPY" "pg_rewind failed. Make a new copy with tanist rebuild. $why"
}
