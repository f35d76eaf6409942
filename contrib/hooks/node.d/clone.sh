# A new copy beside the old data, and the exchange of the two.
# shellcheck shell=bash

# The data directory, a separate pg_wal and each tablespace are places. The copy of PLACE is made in PLACE.tanist-new, and the old one
# becomes PLACE.tanist-old.TIME. Sets `places`, and `links` to the symbolic link that leads to each.
list_places() {
    local rows oid theirs place
    places=("$data") links=('') mappings=()
    if [[ -L $data/pg_wal ]]; then
        places+=("$(realpath -m "$data/pg_wal")") links+=(pg_wal)
        mappings+=("--waldir=${places[1]}.tanist-new")
    fi
    [[ ${given[NEW_HOST]} ]] || return 0
    rows=$(sql "SELECT oid, pg_tablespace_location(oid) FROM pg_tablespace WHERE pg_tablespace_location(oid) LIKE '/%'") ||
        fail "$AGAIN" "the tablespaces of $primary cannot be read"
    while IFS='|' read -r oid theirs; do
        [[ $oid ]] || continue
        place=$theirs
        [[ ! -L $data/pg_tblspc/$oid ]] || place=$data/pg_tblspc/$oid
        place=$(realpath -m "$place")
        places+=("$place") links+=("pg_tblspc/$oid")
        mappings+=("--tablespace-mapping=${theirs//=/\\=}=${place//=/\\=}.tanist-new")
    done <<<"$rows"
}

# Fails if a place cannot be exchanged for its copy; REPLY then says why.
can_swap() {
    local i place entries
    for i in "${!places[@]}"; do
        place=${places[i]} entries=("${places[i]}"/*)
        if [[ -d $place ]] && mountpoint -q "$place"; then
            REPLY="$place is a mount point. Use a directory below it"
        elif [[ ! -w ${place%/*}/ ]]; then
            REPLY="$(id -un) cannot write in ${place%/*}/. Allow that"
        elif [[ $place == "$data"/* ]]; then
            REPLY="$place is within the data directory. Move it out"
        elif [[ ${links[i]} == pg_tblspc/* ]] && ((${#entries[@]} > $([[ -L $data/${links[i]} ]] && echo 1 || echo 0))); then
            REPLY="the tablespace $place has files of another server. Move them away"
        else
            continue
        fi
        return 1
    done
}

# is_unused SYSTEM: another cluster than that one, stopped and as initdb left it, as where Debian's package was just installed. The first
# object of a user gets the OID 16384.
is_unused() {
    [[ $1 && ${control[Database system identifier]} != "$1" && ${control[Database cluster state]} == 'shut down' ]] &&
        [[ ${control[Latest checkpoints NextOID]} -lt 16384 ]] && ! runs
}

copy_primary() {
    local line
    say step copy
    rm -rf "${places[@]/%/.tanist-new}"
    log_in "$streaming"
    if ! PGPASSWORD=$secret LC_ALL=C "$bin/pg_basebackup" -w -d "$login" -D "$data.tanist-new" -X stream -c fast --progress --no-sync \
        --no-manifest "${mappings[@]}" 2>&1 </dev/null | while read -r line; do
        if [[ $line =~ ^([0-9]+/[0-9]+)\ kB ]]; then say progress "${BASH_REMATCH[1]}"; else echo "$line" >&2; fi
    done; then
        rm -rf "${places[@]/%/.tanist-new}"
        fail 1 "pg_basebackup failed; the log has its messages. The old data is unchanged"
    fi
}

# Begins by moving the data directory away and ends by moving its copy in, so no server starts on a mixture. Can be repeated.
swap() {
    local plan place suffix link
    mapfile -t plan <"$work/swapping"
    suffix=${plan[0]} plan=("${plan[@]:1}")
    for place in "${plan[@]}"; do
        if [[ -d $place && -d $place.tanist-new ]] && ! rmdir "$place" 2>/dev/null; then
            echo "$place$suffix" >>"$work/old"
            mv -T "$place" "$place$suffix"
        fi
        [[ $place == "$data" || ! -d $place.tanist-new ]] || mv -T "$place.tanist-new" "$place"
        sync "${place%/*}/"
    done
    for link in "$data.tanist-new"/pg_wal "$data.tanist-new"/pg_tblspc/* "$data$suffix"/pg_wal "$data$suffix"/pg_tblspc/*; do
        [[ -L $link ]] || continue
        place=$(realpath -m "$link")
        [[ $place != *.tanist-new ]] || ln -sfn "${place%.tanist-new}" "$link"
        [[ $link != "$data$suffix"/* || ! -d $place$suffix ]] || ln -sfn "$place$suffix" "$link"
    done
    sync "$data.tanist-new" "$data.tanist-new/pg_tblspc"
    mv -T "$data.tanist-new" "$data"
    sync "${data%/*}/"
    rm "$work/swapping"
}

say_old_data() {
    local path
    for path in "$data".tanist-old.*; do say old_data "$path"; done
}
