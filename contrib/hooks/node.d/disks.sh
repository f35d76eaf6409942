# The node's directories as operators have them: mount points, lost+found, files of other owners, and free space.
# shellcheck shell=bash

readonly SPARE_KB=16384
readonly CORE='^(base|global|pg_(commit_ts|dynshmem|logical|multixact|notify|replslot|serial|snapshots|stat|subtrans|tblspc|twophase|xact))$'
places=() links=() mounts=()

# ---- Places ----

add_place() { places+=("$(realpath -m "$2")") links+=("$1"); }

# The data directory, pg_wal and each tablespace are places. Sets `places`, and `links` to the name of each within the data directory.
list_places() {
    local link
    places=("$data") links=('')
    for link in "$data"/pg_wal "$data"/pg_tblspc/*; do
        if [[ -L $link || ($link == */pg_wal && -d $link) ]]; then add_place "${link#"$data"/}" "$link"; fi
    done
}

# Does the same with the tablespaces of the primary. `sources` has their locations there.
list_places_of_copy() {
    local rows oid theirs
    list_places
    sources=()
    [[ ${given[NEW_HOST]} ]] || return 0
    if [[ ${links[1]-} == pg_wal ]]; then places=("${places[@]:0:2}") links=('' pg_wal); else places=("$data") links=(''); fi
    rows=$(sql "SELECT oid, pg_tablespace_location(oid) FROM pg_tablespace WHERE pg_tablespace_location(oid) LIKE '/%'") ||
        fail "$AGAIN" "the tablespaces of $primary cannot be read"
    while IFS='|' read -r oid theirs; do
        [[ $oid ]] || continue
        sources[${#places[@]}]=$theirs
        if [[ -L $data/pg_tblspc/$oid ]]; then theirs=$data/pg_tblspc/$oid; fi
        add_place "pg_tblspc/$oid" "$theirs"
    done <<<"$rows"
}

# write_places FILE WORD
write_places() {
    local i text=$2
    for i in "${!places[@]}"; do text+=$'\n'"${links[i]}|${places[i]}"; done
    write_file "$1" <<<"$text"
}

# read_places FILE: leaves its word in REPLY.
read_places() {
    local link place
    places=() links=()
    { read -r REPLY && while IFS='|' read -r link place; do places+=("$place") links+=("$link"); done; } <"$1"
}

# Sets `mounts`, the mount points at or below a place.
list_mounts() {
    local path place
    mounts=()
    while read -r _ _ _ _ path _; do
        printf -v path %b "${path//\\/\\0}"
        for place in "${places[@]}"; do
            if [[ $path/ == "$place"/* ]]; then mounts+=("$path") && break; fi
        done
    done </proc/self/mountinfo
}

is_place() {
    local place
    for place in "${places[@]}"; do
        [[ $place != "$1" ]] || return 0
    done
    return 1
}

# is_fixed PATH: it is or contains a mount point or a place.
is_fixed() {
    local path
    for path in "${mounts[@]}" "${places[@]}"; do
        [[ $path/ != "$1"/* ]] || return 0
    done
    return 1
}

# is_data INDEX PATH: that entry of a place is PostgreSQL's data, which a rewind or a copy replaces.
is_data() {
    local name=${2##*/}
    case ${links[$1]} in
    pg_wal) [[ $name =~ ^([0-9A-F]{24}(\..*)?|[0-9A-F]{8}\.history|archive_status|summaries|xlogtemp\..*|RECOVERY[A-Z]*)$ ]] ;;
    pg_tblspc/*) [[ $name =~ ^PG_${major:-[0-9]+}_[0-9]+$ ]] ;;
    *)
        case $name in
        PG_VERSION | backup_label* | backup_manifest | tablespace_map* | *.signal | recovery.conf | postmaster.pid) return 0 ;;
        pg_wal | pg_log | pg_*.*) return 1 ;;
        esac
        [[ $name =~ $CORE ]] || { [[ $name == pg_* && -O $2 && ! -L $2 ]] && ! is_fixed "$2"; }
        ;;
    esac
}

# list_data INDEX: sets `entries`, PostgreSQL's data in that place.
list_data() {
    local path
    entries=()
    for path in "${places[$1]}"/*; do
        if is_data "$1" "$path"; then entries+=("$path"); fi
    done
}

# is_within_data PATH: it is PostgreSQL's data in a place, or lies below that.
is_within_data() {
    local i rest
    for i in "${!places[@]}"; do
        rest=${1#"${places[i]}"/}
        if [[ $rest != "$1" ]] && is_data "$i" "${places[i]}/${rest%%/*}"; then return 0; fi
    done
    return 1
}

# ---- What is in the way ----

# find_in_places EXPRESSION...: sets `found`. Mount points that are not PostgreSQL's may be large, and are not entered.
find_in_places() {
    local path roots=() limit=0
    # tanist gives a check half a minute, and a cluster may have millions of files.
    [[ ${given[ACTION]} != check ]] || limit=6
    for path in "${places[@]}"; do [[ ! -d $path ]] || roots+=("$path"); done
    for path in "${mounts[@]}"; do
        if is_within_data "$path"; then roots+=("$path"); fi
    done
    found=()
    ((${#roots[@]} > 0)) || return 0
    mapfile -d '' -t found < <(timeout --foreground "$limit" find "${roots[@]}" -xdev -mindepth 1 -name '.tanist-*' -prune -o \( "$@" \) -prune -print0 2>/dev/null)
}

# Sets `shared` if the places hold anything that must stay where it is. `foreign` is a file of another owner within PostgreSQL's data,
# and `inner` a mount point or a link there.
survey() {
    local i path
    shared='' foreign='' inner=''
    list_mounts
    find_in_places ! -uid "$EUID" -o -name lost+found
    for path in "${found[@]}"; do
        if ! is_within_data "$path"; then shared=yes; elif [[ ! -L $path ]]; then foreign=$path; fi
    done
    for path in "${mounts[@]}"; do
        if is_within_data "$path"; then inner=$path; elif ! is_place "$path"; then shared=yes; fi
    done
    for path in "$data"/*; do
        [[ ! -L $path || ! ${path##*/} =~ $CORE ]] || inner=$path
        [[ ! -L $path || $path != */pg_stat_tmp ]] || shared=yes
        [[ $path != "$data"/.tanist-old.* ]] || shared=yes
    done
    for ((i = 1; i < ${#places[@]}; i++)); do
        [[ ${places[i]} != "$data"/* || ${places[i]} == "$data/pg_wal" ]] || shared=yes
        for path in "${places[i]}"/*; do is_data "$i" "$path" || shared=yes; done
    done
}

# Fails if pg_rewind cannot work in the places; REPLY then says why.
can_rewind() {
    list_places
    survey
    if [[ $foreign ]]; then
        REPLY="$foreign lies within PostgreSQL's data, but is not its own. Move it away, or change its owner"
    elif [[ $inner && ($shared || -L $inner || $inner == */pgsql_tmp) ]]; then
        REPLY="$inner is a mount point or a link within PostgreSQL's data. Use a tablespace instead"
    else
        return 0
    fi
    return 1
}

# pg_basebackup and pg_rewind fail at the first file of the primary that its server may not read, and pg_rewind may have changed much by
# then. Those of databases are not tried. expect_readable PATTERN: neither are the directories that match.
expect_readable() {
    local answer
    answer=$(sql "WITH RECURSIVE files(path, isdir) AS (SELECT '.', true UNION ALL
        SELECT path || '/' || name, (pg_stat_file(path || '/' || name, true)).isdir
        FROM (SELECT path FROM files WHERE isdir AND path !~ '^[.]/base/|/PG_[0-9]+_[0-9]+\$|$1') d, pg_ls_dir(path, true, false) name)
        SELECT count(pg_read_binary_file(path, 0, 0, true)) FROM files WHERE NOT isdir AND path !~ '/[.]s[.]PGSQL|^[.]/pg_wal/[0-9A-F]{8}'" 2>&1) ||
        [[ ! $answer =~ \"([^\"]*)\"[^\"]*Permission\ denied ]] ||
        fail "$REFUSED" "the server on $primary may not read ${BASH_REMATCH[1]} in its data directory. Let it read that (chown), or move it away"
}

warn_of_unreadable() {
    find_in_places ! -type l ! -readable
    ((${#found[@]} == 0)) ||
        say warning "$(id -un) may not read ${found[0]}, so other nodes cannot be rewound or copied while this one is the primary. Change its owner, or move it away"
}

# ---- Free space ----

free_kb() { df -Pk "$1" | awk 'NR == 2 {print $4}'; }

# size_of PATH...: in kB, of those that exist.
size_of() {
    REPLY=0
    (($# == 0)) || REPLY=$(printf '%s\0' "$@" | du -skx --files0-from=- 2>/dev/null | awk '{kb += $1} END {printf "%.0f", kb}') || true
}

# Fails if the copy does not fit; REPLY then says why. A twentieth is added for what the primary writes meanwhile.
has_room() {
    local rows link kb i path device wanted=()
    local -A need=() disk=()
    [[ ${given[NEW_HOST]} && ${given[CHECK_SPACE]-} != no ]] || return 0
    rows=$(sql "SELECT 'pg_tblspc/' || oid, pg_tablespace_size(oid) / 1024 * 21 / 20 FROM pg_tablespace UNION ALL
        SELECT 'pg_wal', setting::bigint / 1024 * 2 FROM pg_settings WHERE name = 'wal_segment_size'" 2>/dev/null) || rows=''
    while IFS='|' read -r link kb; do
        for ((i = ${#links[@]} - 1; i > 0; i--)); do [[ ${links[i]} != "$link" ]] || break; done
        wanted[i]=$((${wanted[i]-0} + ${kb:-0}))
    done <<<"$rows"
    for i in "${!places[@]}"; do
        path=${places[i]}
        while [[ ! -d $path ]]; do path=$(dirname "$path"); done
        list_data "$i"
        # A role without pg_monitor is not told the sizes. The copy is then taken to be as large as the old data.
        if [[ ! $rows ]]; then size_of "${entries[@]}" && wanted[i]=$REPLY; fi
        [[ ${given[COPY]} == in-place ]] || entries=()
        size_of "${entries[@]}" "${places[i]}"{,/}.tanist-new
        device=$(stat -c %d "$path")
        disk[$device]=${disk[$device]-$path} need[$device]=$((${need[$device]-0} + ${wanted[i]-0} - REPLY))
    done
    for device in "${!need[@]}"; do
        kb=$((${need[$device]} - $(free_kb "${disk[$device]}")))
        ((kb > 0)) || continue
        REPLY="$((kb / 1024 + 1)) MB are lacking for the copy in ${disk[$device]}. Free space there"
        [[ ${given[COPY]} == in-place ]] || REPLY+=", or remove the old data first: tanist rebuild --in-place ${given[NODE]}"
        return 1
    done
}
