# The primary as the node sees it: how to stream from it, and whether it has really replaced the node.
# shellcheck shell=bash

# Sets `primary_system`, `primary_major` and `primary_timeline`, from the primary itself: the caller may have lost the lead since it looked.
read_primary() {
    local row fenced
    # A setting of the role or database hides the fence. ts_stat() runs this text only for a role that may read the files.
    local in_files="SELECT to_tsvector(''simple'', name) FROM pg_show_all_file_settings()
        WHERE name = ''default_transaction_read_only'' AND setting = ''on'' AND sourcefile ~ ''auto[.]conf$''"
    [[ ${given[NEW_HOST]} && ${given[NEW_PORT]} ]] || fail "$REFUSED" "${given[ACTION]} needs TANIST_NEW_HOST and TANIST_NEW_PORT"
    primary=${given[NEW_HOST]}:${given[NEW_PORT]}
    row=$(sql "SELECT system_identifier, CASE WHEN NOT pg_is_in_recovery() THEN left(pg_walfile_name(pg_current_wal_lsn()), 8) END,
        (SELECT CASE WHEN source IN ('global', 'database', 'user', 'database user') AND has_function_privilege('pg_show_all_file_settings()', 'execute')
            THEN EXISTS (SELECT FROM ts_stat('$in_files')) ELSE setting = 'on' AND coalesce(sourcefile, '') ~ 'auto[.]conf$' END
            FROM pg_settings WHERE name = 'default_transaction_read_only'),
        current_setting('server_version_num')::int / 10000
        FROM pg_control_system()" 2>&1) || fail "$AGAIN" "the node cannot log in to $primary. Check pg_hba.conf there, or set SOURCE: $row"
    IFS='|' read -r primary_system primary_timeline fenced primary_major <<<"${row##*$'\n'}"
    [[ ${given[SYSTEM_ID]:-$primary_system} == "$primary_system" ]] || fail "$REFUSED" "from the node, $primary is a server of another cluster"
    [[ ${given[ACTION]} != check ]] || return 0
    [[ $primary_timeline && $fenced == f ]] || fail "$AGAIN" "$primary is in recovery or fenced, so it is not the primary"
    primary_timeline=$((16#$primary_timeline))
}

# Sets `streaming`, the connection string with which the node streams, and `chosen`, the login that it was made from. It is protected at
# least as monitor and the node's own login are. If only that own login works, it stays, and `weak` says why. Fails if no login works;
# `refusal` then says why.
choose_streaming() {
    local mine='' own_login='' theirs each status first='' choices=("${given[REPLICATION]-}") untried=()
    if [[ -f $data/PG_VERSION ]]; then mine=$(setting primary_conninfo) || true; fi
    if [[ ! ${given[REPLICATION]-} ]]; then
        parse_conninfo ''
        option+=([user]=${given[REPLICATION_USER]})
        format_conninfo
        each=$REPLY own_login=$mine
        theirs=$(sql 'SHOW primary_conninfo' 2>/dev/null) || true
        choices=("$mine" "$theirs" "$each" "${given[SOURCE]:-user=postgres}")
    fi
    set_floor "$own_login"
    weak=''
    for chosen in "${choices[@]}"; do
        [[ $chosen ]] || continue
        strict_forms "$chosen" "${given[SOURCE]-}" "${given[FLOOR]-}" "$own_login"
        [[ ${untried[1]-} ]] || untried=("$chosen" "${forms[0]-}")
        first_that_streams "${forms[@]}" && return 0 || status=$?
        : "${first:=$refusal}"
        ((status == 1)) || break
    done
    chosen=${untried[0]} streaming=${untried[1]}
    [[ $refusal == "$first" ]] || refusal="$first; and at last: $refusal"
    [[ $mine && $streaming != "$chosen" ]] || return 1
    chosen=$mine streaming=$mine
    ((status == 1)) && ! meets_floor "$mine" && first_that_streams "$mine" || return 1
    weak="a login with sslmode=${sslmodes[floor_rank]} fails on the node: $first"
    say warning "the node keeps a stream with less protection than monitor has, because $weak"
}

need_streaming() {
    choose_streaming || fail "$AGAIN" "the node cannot stream from $primary. Allow replication in pg_hba.conf there, or set REPLICATION: $refusal"
}

# The slot keeps the primary's WAL from now on. tanist may be making it at the same moment.
reserve_wal() {
    local slot="FROM pg_replication_slots WHERE slot_name = '${given[SLOT]}'"
    [[ ${given[SLOT]} ]] || return 0
    sql "SELECT pg_drop_replication_slot(slot_name) $slot AND NOT active AND restart_lsn IS NULL;
        SELECT pg_create_physical_replication_slot('${given[SLOT]}', true) WHERE NOT EXISTS (SELECT $slot)" >/dev/null || true
}

# follow DIRECTORY: makes that data directory a standby of the primary. The fence and the settings of its time as a primary go.
follow() {
    local auto=$1/postgresql.auto.conf name rest='' line
    to_primary "${given[REPLICATION]-}"
    name=${option[application_name]:-${given[NODE]}}
    to_primary "$streaming"
    option[application_name]=$name
    # PostgreSQL logs primary_conninfo when it changes, so tanist's own password goes into a file.
    if [[ $chosen == "${given[SOURCE]-}" && ${option[password]-} ]]; then
        line=${option[password]//\\/\\\\}
        write_file "$work/pgpass" <<<"*:*:*:*:${line//:/\\:}"
        option+=([password]='' [passfile]=$work/pgpass)
    fi
    format_conninfo
    line=${REPLY//\\/\\\\}
    : >"$1/standby.signal"
    if [[ -f $auto ]]; then
        rest=$(sed -E "/^(default_transaction_read_only|synchronous_standby_names|primary_conninfo|primary_slot_name) *=/d
            /^restore_command = ''/d" "$auto")
    fi
    write_file "$auto" <<<"$rest
primary_conninfo = '${line//\'/\'\'}'
primary_slot_name = '${given[SLOT]}'"
}

# Leaves the node's primary_conninfo in `option`.
follows_primary() {
    parse_conninfo "$(setting primary_conninfo)"
    [[ ${option[host]-} == "${given[NEW_HOST]}" && ${option[port]:-5432} == "${given[NEW_PORT]}" ]]
}

# Succeeds if this script must write the node's primary_conninfo. tanist itself redirects a standby
# that accepts connections, by SQL, and may be detaching it for a failover right now. But that SQL
# sets only the address, so a node that has never been a standby needs a whole primary_conninfo from
# here.
needs_new_conninfo() {
    local mine
    if follows_primary; then
        mine=$(setting primary_conninfo) || true
        ! query IDENTIFY_SYSTEM "$mine" replication >/dev/null 2>&1 && follows_primary
    else
        [[ ${pid_file[7]-} != ready* || ! ${option[host]-} ]]
    fi
}

redirect() {
    if ! runs; then
        follow "$data"
    elif needs_new_conninfo; then
        follow "$data"
        kill -HUP "$pid"
    fi
}

# ---- Guards ----

# expect_cluster SYSTEM TIMELINE: the node belongs to that cluster, and to no later timeline. Each may be empty.
expect_cluster() {
    if [[ ${1:-${control[Database system identifier]}} != "${control[Database system identifier]}" ]]; then
        # `tanist postgres upgrade` keeps this file on each host until that host has the new version.
        [[ ! -f ${HOME-}/.tanist-upgrade-${given[PORT]}/settings ]] ||
            fail "$REFUSED" "the node has version $major and is the way back of a major upgrade. Keep its data, or finish with tanist postgres upgrade"
        fail "$REFUSED" "$data belongs to another cluster. Check the node's address. Stop that server, and move its data away unless it was never used"
    fi
    # The failovers of a lost site count no more, once its primary is stopped or fenced.
    if [[ ${given[ABANDONED]} ]] && { ! runs_as_primary || is_fenced; }; then return 0; fi
    ((timeline <= ${2:-$timeline})) ||
        fail "$REFUSED" "the node is on timeline $timeline, later than the primary's $2. If its data is not needed, stop it and move $data away"
}

# Two nodes that were promoted without knowing of each other have the same timeline. Then only the fence tells them apart.
expect_replaced() {
    read_control
    expect_cluster "$primary_system" "$primary_timeline"
    if ((timeline == primary_timeline)) && runs_as_primary && ! is_fenced; then
        fail "$REFUSED" "the node runs as a primary on the timeline of $primary. Stop the one that must not lead"
    fi
}

# A shutdown checkpoint would recycle the WAL that pg_rewind needs, and wait for replicas and the archive.
retire() {
    write_file "$work/replaced" <<<"${control[Database system identifier]} $timeline"
    signal_standby
    halt QUIT
    expect_replaced
}

expect_may_lead() {
    was_primary || fail "$REFUSED" "the node has run as a standby. Start it as a replica, and promote it"
    [[ ! -f $data/recovery.signal ]] || runs_as_primary ||
        fail "$REFUSED" "recovery.signal would make the node begin another timeline. Start a restore by hand, or remove that file"
    if ((timeline != ${given[TIMELINE]:-$timeline})) || grep -qsx "${control[Database system identifier]} $timeline" "$work/replaced"; then
        fail "$REFUSED" "another primary has replaced the node. Rewind it"
    fi
}

expect_whole() {
    has_data || fail "$NEEDS_COPY" "$data has no data. Make a copy with tanist rebuild"
    ! is_broken || fail "$NEEDS_COPY" "pg_rewind was interrupted while it changed $data. Make a new copy with tanist rebuild"
    [[ -f $config ]] || fail "$REFUSED" "there is no $config. Set CONFIG_${given[NODE]//[^A-Za-z0-9]/_}"
}
