# A rewind and a copy in places that hold more than PostgreSQL's data, or that cannot be renamed. Only that data moves, between the place
# and a folder inside of it. PG_VERSION leaves first and arrives last, so no server starts on a mixture. Each step can be repeated.
# shellcheck shell=bash

readonly STAGE=.tanist-stage

# move_entries DIRECTORY: moves `entries`, which may be more than a command line takes.
move_entries() { ((${#entries[@]} == 0)) || printf '%s\0' "${entries[@]}" | xargs -0 mv -f -t "$1"; }

# move_out FOLDER: the data of each place goes to that folder in it. There it is a data directory, whose links lead to the other folders.
move_out() {
    local i
    list_mounts
    mkdir -p "${places[@]/%//$1}"
    [[ ! -f $data/PG_VERSION ]] || mv "$data/PG_VERSION" "$data/$1/"
    sync "$data"
    for i in "${!places[@]}"; do
        list_data "$i"
        move_entries "${places[i]}/$1"
        if [[ ${links[i]} == pg_wal || -L $data/$1/${links[i]} ]]; then ln -sfn "${places[i]}/$1" "$data/$1/${links[i]}"; fi
        sync "${places[i]}" "${places[i]}/$1"
    done
    [[ ! -d $data/$1/pg_tblspc ]] || sync "$data/$1/pg_tblspc"
}

# list_arrivals INDEX FOLDER: sets `entries`. The primary's own files are taken only where the node has none of their name.
list_arrivals() {
    local path target
    entries=()
    for path in "${places[$1]}/$2"/*; do
        target=${places[$1]}/${path##*/}
        if [[ -e $target || -L $target ]]; then
            if is_data "$1" "$target"; then entries+=("$path"); fi
        elif (($1 > 0)); then
            if is_data "$1" "$path"; then entries+=("$path"); fi
        elif [[ ! ${path##*/} =~ ^(PG_VERSION|lost\+found|\.tanist-.*)$ ]]; then
            entries+=("$path")
        fi
    done
}

# move_in FOLDER: the reverse of move_out. What is left in the folders is removed.
move_in() {
    local i path
    list_mounts
    for ((i = ${#places[@]} - 1; i >= 0; i--)); do
        path=$data/$1/${links[i]}
        if [[ -L $path ]]; then
            ln -sfn "${places[i]}" "$path"
            sync "${path%/*}"
        fi
        list_arrivals "$i" "$1"
        move_entries "${places[i]}"
        sync "${places[i]}"
        ((i == 0)) || rm -rf --one-file-system "${places[i]:?}/$1"
    done
    mv "$data/$1/PG_VERSION" "$data/"
    sync "$data"
    rm -rf --one-file-system "${data:?}/$1"
}

# ---- pg_rewind removes what the primary does not have, and stops at what it cannot read ----

stage() {
    local place
    for place in "${places[@]}"; do
        [[ ! -e $place/$STAGE ]] || rmdir "$place/$STAGE" 2>/dev/null || fail "$REFUSED" "$place/$STAGE is left from an earlier rewind. Remove it"
    done
    write_places "$work/staged" "$STAGE"
    move_out "$STAGE"
    # A restore_command may read the control file there, as pgBackRest does.
    ln -s "$STAGE/global" "$data/global"
}

# in_stage COMMAND...: runs it with the staged data as the data directory, if there is any. `home` is the real one.
in_stage() {
    local home=$data data=$data
    [[ ! -f $work/staged ]] || data+=/$STAGE
    "$@"
}

# An operator may have put other data in place meanwhile.
unstage() {
    [[ -f $work/staged ]] || return 0
    read_places "$work/staged"
    if [[ -f $data/$STAGE/PG_VERSION && ! -e $data/PG_VERSION ]]; then
        [[ ! -L $data/global ]] || rm "$data/global"
        move_in "$STAGE"
    fi
    rm "$work/staged"
    sync "$work"
}

# ---- The exchange of the old data and its copy ----

# Goes on from $work/moving-out or $work/moving-in.
swap_inside() {
    local suffix
    if [[ -f $work/moving-out ]]; then
        read_places "$work/moving-out" && suffix=$REPLY
        printf '%s\n' "${places[@]/%//$suffix}" >>"$work/old"
        move_out "$suffix"
        mv "$work/moving-out" "$work/moving-in"
        sync "$work"
    fi
    read_places "$work/moving-in"
    [[ ! -f $data/.tanist-new/postgresql.auto.conf ]] || mv -f "$data/.tanist-new/postgresql.auto.conf" "$data/"
    # The root of a new file system is open to all, which PostgreSQL refuses.
    [[ $(stat -c %a "$data") =~ 7[05]0$ ]] || chmod 700 "$data"
    move_in .tanist-new
    rm "$work/moving-in"
}

# For a copy in place. The control file goes first, so nothing starts. PG_VERSION and the tablespaces' links tell the next try where it is.
remove_data() {
    local i path
    say step remove
    rm -f "$data/global/pg_control"
    [[ ! -d $data/global ]] || sync "$data/global"
    for i in "${!places[@]}"; do
        list_data "$i"
        for path in "${entries[@]}"; do
            [[ $path == "$data/PG_VERSION" || $path == "$data/pg_tblspc" ]] || printf '%s\0' "$path"
        done | xargs -0 -r rm -rf --one-file-system
    done
}
