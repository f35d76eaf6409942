# What a restore or a copy leaves in a node's settings. A standby with a recovery target pauses there, shuts down or promotes itself.
# shellcheck shell=bash

# override NAME VALUE: as ALTER SYSTEM does. The operator's own files are not edited.
override() {
    local auto=$data/postgresql.auto.conf rest='' value=${2//\\/\\\\}
    [[ ! -f $auto ]] || rest=$(sed -E "/^[[:space:]]*$1[[:space:]=]/Id" "$auto")
    write_file "$auto" <<<"$rest
$1 = '${value//\'/\'\'}'"
}

# A value is overridden only where another file has one. The override would hide the target of a later restore, and PostgreSQL refuses
# an empty target that follows one of another kind.
clear_recovery_target() {
    local auto=$data/postgresql.auto.conf name value before
    local target='^[[:space:]]*recovery_target[a-z_]*[[:space:]=]'
    before=$(grep -isE "$target" "$auto") || true
    if [[ $before ]]; then
        value=$(sed -E "/$target/Id" "$auto")
        write_file "$auto" <<<"$value"
    fi
    for name in recovery_target{,_name,_time,_xid,_lsn}; do
        if [[ $(setting "$name") ]]; then override "$name" ''; fi
    done
    if value=$(setting recovery_target_timeline) && [[ $value != latest ]]; then override recovery_target_timeline latest; fi
    [[ $(grep -isE "$target" "$auto") == "$before" ]] ||
        say warning "the recovery target of an earlier restore is cleared, so that the node goes on replaying"
}

# Clients wait for a stop, which therefore asks the server's program only if one of the two main files has a target.
clear_plain_recovery_target() {
    if grep -qisE '^[[:space:]]*recovery_target' "$data/postgresql.auto.conf" "$config"; then clear_recovery_target; fi
}

# PostgreSQL 15 and earlier promote a standby as soon as this file exists.
clear_trigger() {
    local file
    file=$(setting promote_trigger_file) && [[ $file ]] && (cd "$data" && [[ -e $file ]]) || return 0
    override promote_trigger_file ''
    say warning "promote_trigger_file is cleared, because $file would promote the node"
}

# A copy has the slot of its original, and the name by which the original confirms commits. backup_label tells one that has not run yet.
clear_other_identity() {
    local slot
    slot=$(setting primary_slot_name) || return 0
    [[ -f $data/backup_label || ($slot == tanist_* && ${given[SLOT]} && $slot != "${given[SLOT]}") ]] || return 0
    parse_conninfo "$(setting primary_conninfo)"
    if [[ $slot && $slot != "${given[SLOT]}" ]]; then
        override primary_slot_name "${given[SLOT]}"
        say warning "the node's data is a copy, so it does not use the slot $slot"
    elif [[ ! ${option[application_name]-} =~ ^tanist_[0-9a-f]{12}_ ]]; then
        return 0
    fi
    # The host of a URI is not parsed, and tanist writes none.
    [[ ${option[application_name]-} && ${option[host]-}${option[hostaddr]-} ]] || return 0
    option[application_name]=${given[NODE]}
    format_conninfo
    override primary_conninfo "$REPLY"
}

# Makes sure that the stopped standby will replay for ever, and as itself.
clear_restore() {
    rm -f "$data/recovery.signal"
    clear_recovery_target
    clear_trigger
    clear_other_identity
}
