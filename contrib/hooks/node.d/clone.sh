# A new copy beside the old data, and the exchange of the two.
# shellcheck shell=bash

# The copy of PLACE is made in PLACE.tanist-new, and the old one becomes PLACE.tanist-old.TIME. Sets `inside` to / where a place cannot be
# renamed, or must keep some of its files: these folders are then made inside of each place.
choose_swap() {
    local place
    inside=''
    if [[ $shared || ${given[COPY]} == in-place ]] || ((${#mounts[@]} > 0)); then inside=/; fi
    for place in "${places[@]}"; do
        [[ ! -d $place || -w ${place%/*}/ ]] || inside=/
    done
}

# Lists the places of a copy. Fails if it cannot be made; REPLY then says why.
can_copy() {
    local i place old=("$data"{,/}.tanist-old.*)
    list_places_of_copy
    survey
    choose_swap
    for i in "${!places[@]}"; do
        place=${places[i]}
        list_data "$i"
        if [[ ! -w $place && (-d $place || ! -w ${place%/*}/) ]]; then
            REPLY="$(id -un) cannot write in $place. Make that directory, with this owner"
        elif [[ ${links[i]} == pg_tblspc/* && ! -L $data/${links[i]} ]] && ((${#entries[@]} > 0)); then
            REPLY="the tablespace $place has files of another server. Move them away"
        else
            continue
        fi
        return 1
    done
    if [[ $foreign ]]; then
        REPLY="$foreign lies within PostgreSQL's data, but is not its own. Move it away, or change its owner"
    elif [[ $inner ]]; then
        REPLY="$inner is a mount point or a link within PostgreSQL's data. Use a tablespace instead"
    elif ((${#old[@]} >= ${given[OLD_DATA_MAX]:-3})); then
        REPLY="${#old[@]} earlier copies have not streamed. Find out why, and remove ${old[0]%.tanist-old.*}.tanist-old.*"
    else
        has_room
        return
    fi
    return 1
}

# Refuses what would let the copy fail. It changes nothing, so it can run before the node is stopped.
expect_copy_works() {
    expect_same_programs
    can_copy || fail "$REFUSED" "$REPLY"
    need_streaming
    [[ ! $weak ]] || fail "$REFUSED" "the copy would have less protection than monitor has, because $weak"
    expect_readable '^[.]/pg_(wal|tblspc)$'
}

# at_relay COMMAND...: runs it with the relay in place of the primary.
at_relay() {
    local host=${given[NEW_HOST]} port=${given[NEW_PORT]} status=0
    given[NEW_HOST]=${given[RELAY_HOST]} given[NEW_PORT]=${given[RELAY_PORT]}
    "$@" || status=$?
    given[NEW_HOST]=$host given[NEW_PORT]=$port
    return "$status"
}

# The relay must replay the primary's timeline from where the node's slot keeps the WAL, and have its tablespaces in the same places.
relay_has_same_data() {
    local kept spaces='SELECT oid, pg_tablespace_location(oid) FROM pg_tablespace ORDER BY 1'
    [[ ${given[RELAY_HOST]-} && $(at_relay query IDENTIFY_SYSTEM "$streaming" replication) == "$primary_system|$primary_timeline|"* ]] &&
        kept=$(sql "SELECT least(redo_lsn, (SELECT restart_lsn FROM pg_replication_slots WHERE slot_name = '${given[SLOT]}')) FROM pg_control_checkpoint()") &&
        [[ $(at_relay sql "SELECT pg_is_in_recovery() AND pg_last_wal_replay_lsn() >= '$kept'") == t && $(at_relay sql "$spaces") == "$(sql "$spaces")" ]]
}

# base_backup OPTION...: makes the copy, or leaves nothing of it.
base_backup() {
    local line
    log_in "$streaming"
    if ! PGPASSWORD=$secret LC_ALL=C "$bin/pg_basebackup" -w -d "$login" -D "$data$inside.tanist-new" -X stream -c fast --progress --no-sync \
        --no-manifest "$@" 2>&1 </dev/null | while read -r line; do
        if [[ $line =~ ^([0-9]+/[0-9]+)\ kB ]]; then say progress "${BASH_REMATCH[1]}"; else echo "$line" >&2; fi
    done; then
        rm -rf "${places[@]/%/$inside.tanist-new}"
        return 1
    fi
}

copy_relay() {
    if relay_has_same_data && at_relay base_backup "$@"; then return 0; fi
    [[ ! ${given[RELAY_HOST]-} ]] || say warning "the relay ${given[RELAY_HOST]} cannot be copied, so the copy comes from $primary"
    return 1
}

copy_primary() {
    local i new mappings=()
    say step copy
    rm -rf --one-file-system "${places[@]/%/.tanist-new}" "${places[@]/%//.tanist-new}"
    # An ordinary pg_wal is renamed with the data directory.
    [[ $inside || ${places[1]-} != "$data/pg_wal" ]] || unset 'places[1]' 'links[1]'
    for i in "${!places[@]}"; do
        new=${places[i]}$inside.tanist-new
        [[ ${links[i]} != pg_wal ]] || mappings+=("--waldir=$new")
        [[ ${links[i]} != pg_tblspc/* ]] || mappings+=("--tablespace-mapping=${sources[i]//=/\\=}=${new//=/\\=}")
    done
    if ! copy_relay "${mappings[@]}" && ! base_backup "${mappings[@]}"; then
        [[ ${given[COPY]} != in-place ]] || fail 1 "pg_basebackup failed; the log has its messages. The node has no data: run tanist rebuild again"
        fail 1 "pg_basebackup failed; the log has its messages. The old data is unchanged"
    fi
    # The primary may still have the old data of its own last copy.
    rm -rf "$data$inside.tanist-new"/.tanist-*
}

# Gives the copy the node's own files and settings, and makes it durable.
prepare_copy() {
    local new=$data$inside.tanist-new
    list_own_files
    if [[ $inside ]]; then
        own=()
        [[ ! -f $data/postgresql.auto.conf ]] || own=("$data/postgresql.auto.conf")
    fi
    copy_over "$new" "${own[@]}"
    if [[ ! -f $config && -f $new/postgresql.conf ]]; then echo "port = ${given[PORT]}" >>"$new/postgresql.conf"; fi
    follow "$new"
    long_step swap logged "$work/sync.log" "$bin/initdb" --sync-only -D "$new"
    bring_config "$new"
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
    for path in "$data"{,/}.tanist-old.*; do say old_data "$path"; done
}
