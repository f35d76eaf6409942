# WAL that waits for the archive. A standby, pg_rewind and a rebuild would each remove it, and the new primary takes its own copies for
# archived. No backup could be replayed across that gap.
# shellcheck shell=bash

readonly ARCHIVE_PAUSE_MAX=10 ARCHIVE_FAILURES_MAX=3

# Sets `kept`, a folder that looks like pg_wal, because pgBackRest and WAL-G read archive_status beside a segment.
name_kept() { kept=$work/unarchived-${control[Database system identifier]-unknown}; }

# list_ready DIRECTORY: sets `ready`, the names of its files that wait for the archive.
list_ready() {
    local name
    ready=()
    for name in "$1"/archive_status/*.ready; do
        name=${name##*/} name=${name%.ready}
        [[ ! $name =~ ^[0-9A-F]{8} || ! -f $1/$name ]] || ready+=("$name")
    done
}

# is_shared NAME: the file is a part of the primary's history, or no fork is known. Other WAL could take a name that the primary needs.
is_shared() {
    local number=$((16#${1:0:8}))
    [[ -v fork ]] || return 0
    if ((number == primary_timeline)) && was_primary; then return 1; fi
    [[ $1 != *.history ]] || return $((number > fork_timeline))
    segment_of "${1:0:24}"
    ((number < fork_timeline || (number == fork_timeline && REPLY < fork / segment_bytes)))
}

# archive_file PATH: runs the node's archive_command as the server does, and with its environment if it runs.
archive_file() {
    local command environment=()
    [[ $(setting archive_mode) != off && ! $(setting archive_library) ]] || return 1
    command=$(setting archive_command) && [[ $command ]] || return 1
    # The command puts the path into a shell's line as it is.
    [[ $1 =~ ^[[:alnum:]/._+@:-]+$ ]] || return 1
    if runs; then mapfile -d '' -t environment < <(grep -zE '^[A-Za-z_][A-Za-z0-9_]*=' "/proc/$pid/environ"); fi
    command=${command//%%/$'\1'} && command=${command//%f/${1##*/}} && command=${command//%p/$1}
    (cd "$data" && env ${environment[0]+-i} "${environment[@]}" /bin/sh -c "${command//$'\1'/%}" </dev/null)
}

# Where the files do not fit into `kept`, only the archive itself can take them.
archive_now() {
    local name
    for name in "${ready[@]}"; do
        is_shared "$name" || continue
        long_step archive archive_file "pg_wal/$name" ||
            fail "$AGAIN" "archive_command fails, and the WAL that waits for it does not fit into $work. Repair the archive, or free space there"
        mv "$data/pg_wal/archive_status/$name".{ready,done}
    done
    list_ready "$data/pg_wal"
}

# keep_file NAME FOLDER. It is a copy, because PostgreSQL overwrites the files that it recycles.
keep_file() {
    mkdir -p "$2/archive_status"
    cp --reflink=auto "$data/pg_wal/$1" "$2/$1.tmp" || { rm -f "$2/$1.tmp"; fail 1 "WAL that waits for the archive cannot be copied to $2"; }
    sync "$2/$1.tmp"
    mv -f "$2/$1.tmp" "$2/$1"
    : >"$2/archive_status/$1.ready"
    sync "$2/archive_status" "$2" "$work"
    # After another promotion the server would archive the file a second time, which many commands refuse for ever.
    mv "$data/pg_wal/archive_status/$1".{ready,done}
}

# Takes over from the stopped server what waits for the archive. Its diverged part is kept, but not archived.
keep_unarchived() {
    local mode name folder count=0
    list_ready "$data/pg_wal"
    ((${#ready[@]} > 0)) || return 0
    mode=$(setting archive_mode) || true
    [[ $mode != off ]] || return 0
    name_kept
    say step keep-wal
    size_of "${ready[@]/#/$data/pg_wal/}"
    (($(free_kb "$work") > REPLY + SPARE_KB)) || archive_now
    for name in "${ready[@]}"; do
        # A standby may have such notes of the primary's own files, from pg_rewind.
        if [[ $mode == on && $((16#${name:0:8})) == "${primary_timeline-}" ]] && has_data && ! was_primary; then continue; fi
        folder=$kept
        if is_shared "$name"; then count=$((count + 1)); else name_diverged; fi
        say step keep-wal
        keep_file "$name" "$folder"
    done
    ((count == 0)) || say warning "WAL that waited for the archive is kept in $kept until archive_command has taken it (files: $count)"
}

# pg_rewind brings the primary's notes of what it has to archive. After a promotion the node would archive those files a second time.
clear_foreign_ready() {
    local name
    list_ready "$data/pg_wal"
    ((${#ready[@]} > 0)) && grep -qsx 'BACKUP METHOD: pg_rewind' "$data/backup_label" && [[ $(setting archive_mode) == on ]] || return 0
    for name in "${ready[@]}"; do mv "$data/pg_wal/archive_status/$name".{ready,done}; done
}

# The archiver of `kept`. It ends when the folder is empty or the server has stopped.
archive_loop() {
    local name failures rounds=0 i
    while runs && list_ready "$kept" && ((${#ready[@]} > 0)); do
        failures=0
        for name in "${ready[@]}"; do
            if runs && archive_file "$kept/$name" >"$work/archive.log" 2>&1; then
                rm -f "$kept/archive_status/$name.ready" "$kept/$name"
            else
                # A file that the archive has already may fail for ever, and must not hold up the others.
                ((++failures < ARCHIVE_FAILURES_MAX)) || break
            fi
        done
        ((failures == 0 || rounds == ARCHIVE_PAUSE_MAX)) || rounds=$((rounds + 1))
        for ((i = 0; failures > 0 && i < rounds; i++)); do runs && sleep 1; done
    done
}

# Starts that archiver in a session of its own, unless one runs.
archive_kept() {
    local program waiting=("$work"/unarchived-*/archive_status/*.ready)
    ((${#waiting[@]} > 0)) && runs || return 0
    read_control
    name_kept
    # The background archiver that is written here retries after each failure, so its programs run without `guarded`.
    program=$(
        echo 'shopt -s nullglob; guarded() { "${@:2}"; }'
        declare -p data work kept bin config server_options ARCHIVE_PAUSE_MAX ARCHIVE_FAILURES_MAX
        declare -f is_server runs setting list_ready archive_file archive_loop
        echo archive_loop
    )
    write_file "$work/archive" <<<"$program"
    setsid -f flock -o -w 5 "$work/archive.lock" bash "$work/archive" </dev/null >/dev/null 2>&1 {lock}>&-
}

warn_of_unarchived() {
    local folder
    for folder in "$work"/unarchived-*; do
        list_ready "$folder"
        ((${#ready[@]} == 0)) ||
            say warning "WAL waits for the archive in $folder (files: ${#ready[@]}). Repair archive_command (see $work/archive.log), or archive and remove it by hand"
    done
}

# A standby does not run archive_command, and a test must not write to the archive. So this looks only for what can be read from the
# command: its first program, and the folders of one that copies on this machine.
warn_of_archive_command() {
    local command words word path folder copies='^(test|\[|cp|cat|dd|gzip|install|lz4|rsync|xz|zstd)$'
    [[ $(setting archive_mode) != off ]] && command=$(setting archive_command) && [[ $command ]] || return 0
    read -r -a words <<<"${command//[\"\'<>;]/ }"
    path=$(command tr '\0' '\n' <"/proc/$pid/environ" 2>/dev/null | sed -n 's/^PATH=//p') || true
    if [[ ${words[0]-} =~ ^[[:alnum:]/][[:alnum:]/._-]*$ ]] &&
        ! (cd "$data" && PATH=$path:$PATH command -v "${words[0]}" >/dev/null); then
        say warning "as a primary it could not archive WAL: the program ${words[0]} of archive_command is missing"
        return
    fi
    [[ ${words[0]##*/} =~ $copies && ! $command =~ mkdir|ssh|sudo|\ -D|\\|[\"\'][^\"\']*\ [^\"\']*%f ]] || return 0
    for word in "${words[@]}"; do
        [[ ${word#of=} =~ ^(/[[:alnum:]/._+@-]*)/[[:alnum:]._-]*%f ]] || continue
        folder=${BASH_REMATCH[1]}
        [[ ! -d $folder || ! -w $folder ]] || continue
        say warning "as a primary it could not archive WAL: $(id -un) cannot write to $folder, which archive_command names"
        return
    done
}
