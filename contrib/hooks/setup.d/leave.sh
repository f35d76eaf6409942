# Takes back what init and tanist have done to a host. No data of PostgreSQL is removed.
# shellcheck shell=bash

# ---- The server ----

readonly OWN_SETTINGS="^((synchronous_standby_names|synchronized_standby_slots|primary_slot_name) = '.*tanist|wal_receiver_timeout = '[0-9]+')"

# await_sql TEXT WHAT: repeats the statements until the last one returns true.
await_sql() {
    local end=$((SECONDS + 60))
    until [[ $(own_sql "$1" 2>/dev/null | tail -n 1) == t ]]; do
        ((SECONDS < end)) || fail 1 "the server on ${given[HOST]} $2. Read its log"
        pause 0.1
    done
}

reset_settings() {
    local name
    need_server
    while read -r name _; do
        own_sql "ALTER SYSTEM RESET $name"
        [[ $name == synchronous_standby_names && $(setting "$name") ]] || continue
        # The replicas no longer have the names that postgresql.conf expects.
        own_sql "ALTER SYSTEM SET $name = ''"
        say todo "ALTER SYSTEM RESET $name, when the replicas that $config names are back"
    done < <(grep -E "$OWN_SETTINGS" "$data/postgresql.auto.conf" || true)
    await_sql "SELECT pg_reload_conf(); SELECT current_setting('synchronous_standby_names') !~ 'tanist'" 'still waits for replicas'
    if is_fenced && runs_as_primary; then say todo 'ALTER SYSTEM RESET default_transaction_read_only, if no other server has become the primary'; fi
}

halt_replica() {
    local text
    need_server
    lock_server
    read_control
    ! runs_as_primary || fail "$AGAIN" "${given[HOST]} has become the primary, and was not stopped"
    halt INT
    text=$(grep -vE "$OWN_SETTINGS" "$data/postgresql.auto.conf") || (($? == 1))
    write_file "$data/postgresql.auto.conf" <<<"$text"
    rm -rf "$data"/pg_replslot/tanist_*
}

drop_slots() {
    local own="FROM pg_replication_slots WHERE slot_name ~ '^tanist_' AND slot_type = 'physical'" file comments
    need_server
    await_sql "SELECT pg_drop_replication_slot(slot_name) $own AND NOT active; SELECT pg_terminate_backend(active_pid) $own AND active;
        SELECT count(*) = 0 $own" "keeps a slot of tanist"
    file=${config%/*}/start.conf
    # A cluster that was made for a copy has no note in that file.
    if [[ $cluster ]] && { grep -qs '^# tanist starts' "$file" || [[ -e $config.before-tanist ]]; }; then
        comments=$(grep -s '^#' "$file" | grep -v '^# tanist starts') || true
        edit_file "$file" "$comments"$'\n\nauto'
    fi
}

release_server() {
    as_postgres drop_slots
    if has_systemd && ((EUID == 0)); then systemctl daemon-reload; fi
}

# During a renewal, this file beside authorized_keys lists all keys of the cluster. One of an interrupted run may be known only to a lost host.
readonly FORMER_KEYS=tanist-keys

# Removes the lines of the listed keys other than KEY, whatever their options.
remove_former_keys() {
    local folder others
    folder=$(ssh_folder "$EUID")
    [[ -f $folder/$FORMER_KEYS ]] || return 0
    others=$(KEY=${given[KEY]} awk 'NR == FNR { if ($2 != "" && $0 != ENVIRON["KEY"]) former[$2]; next }
        { for (i = 1; i <= NF; i++) if ($i in former) next; print }' "$folder/$FORMER_KEYS" "$folder/authorized_keys")
    write_file "$folder/authorized_keys" <<<"$others"
    rm "$folder/$FORMER_KEYS"
    remove_unused_gates
}

# Another server of the cluster may stay on this machine.
revoke_key() {
    find_server
    withdraw_certificate
    rm -f "$HOME/.tanist-upgrade-${given[PORT]}/settings"
    [[ ! $data ]] || rm -f "$data.tanist/pgpass" "$HOME/.tanist/${data//\//_}/pgpass"
    [[ " ${given[ADDRESSES]} " != *" ${given[ADDRESS]} "* ]] || return 0
    if is_authorized; then remove_key; fi
    given[KEY]=''
    remove_former_keys
}

revoke_access() {
    local unit
    has_postgres || return 0
    collect as_postgres look_at_server
    unit=postgresql@${fact[major]-}-${fact[cluster]-}
    ((EUID != 0)) || rm -f "/etc/sudoers.d/tanist-${unit//[^[:alnum:]]/-}"
    remove_needrestart_rule "$unit"
    as_postgres revoke_key
    [[ " ${given[ADDRESSES]} " == *" ${given[ADDRESS]} "* ]] || remove_nodes_authority
}

# ---- etcd and tanist ----

# The unit's file goes last, because it tells that the rest is init's.
erase_etcd() {
    [[ -f $ETCD_UNIT ]] || return 0
    expect_own_etcd
    systemctl stop etcd.service
    rm -rf "$ETCD_DATA" "$ETCD_KEYS"
    remove_needrestart_rule etcd
    rm "$ETCD_UNIT"
    systemctl daemon-reload
}

stop_tanist() {
    if has_service; then
        systemctl -q disable --now tanist.service
        if systemctl -q is-active tanist.socket; then systemctl -q disable --now tanist.socket; fi
    fi
    ask_tanist stop || (($? == NOT_RUNNING)) || fail 1 "tanist on ${given[HOST]:-this machine} does not stop: $REPLY"
    remove_address
}

# The journal would mislead the daemon of a later init, but it tells what has happened.
retire_state() {
    local files=("${given[STATE_DIR]}/${given[NAME]}".*)
    ((${#files[@]} == 0)) || mv -t "$(mktemp -d "${given[STATE_DIR]}/former-XXXXXX")" "${files[@]}"
}

remove_ssh_key() {
    local key
    key=$(ssh_folder "$EUID")/id_ed25519
    if grep -qs ' tanist$' "$key.pub"; then rm -f "$key" "$key.pub"; fi
    [[ ! -d ${key%/*}/.renewal.pair ]] || rm -r "${key%/*}/.renewal.pair"
}

is_own_certificate() { [[ $(openssl x509 -in "${given[DIR]}/server.crt" -noout -issuer 2>/dev/null) =~ ^issuer=CN\ ?=\ ?tanist$ ]]; }

is_made_by_init() { cmp -s "${given[DIR]}"/{server,.copied}.crt || is_own_certificate; }

# An interrupted `tanist keys renew` leaves these.
remove_unused_keys() {
    local folders=("${given[DIR]}"/.renewal.*)
    ((${#folders[@]} == 0)) || rm -rf "${folders[@]}"
}

# The operator may have added other passwords, and may have no other copy of a key.
remove_secrets() {
    local dir=${given[DIR]} others
    others=$(grep -sv '^\*:\*:\*:tanist:' "$dir/pgpass") || true
    if [[ $others ]]; then put_file "$dir/pgpass" "${given[OWNER]}" 600 "$others"; else rm -f "$dir/pgpass"; fi
    if is_made_by_init; then rm -f "$dir"/{server.key,server.crt,.copied.crt}; fi
    rm -f "$dir/nodes-ca.key"
    if has_own_authority etcd; then rm -f "$dir"/etcd-{client,ca}.{key,crt}; fi
    remove_unused_keys
}

purge_tanist() {
    local file=${given[CONF_FILE]}
    [[ ${given[STATE_DIR]} == /* && ${given[NAME]} ]] || fail "$REFUSED" "TANIST_STATE_DIR and TANIST_NAME must be set"
    stop_tanist
    # A second run could not load a configuration that lacks its files.
    trap '' HUP INT TERM PIPE
    call_as "${given[OWNER]}" retire_state
    if has_service; then call_as "${given[OWNER]}" remove_ssh_key; fi
    remove_secrets
    judge_conf
    rm -f "$written" "$written.new"
    mv -f "$file" "$file.former"
    if has_service; then put_file "$file" root 644 "${given[PACKAGED]}"; fi
    remove_nodes_authority
}
