# How well a login is protected, and stricter forms of it. replication/core/sslmode.c ranks logins in the same way.
# shellcheck shell=bash

sslmodes=('' disable allow prefer require verify-ca verify-full)
tls_files=(sslrootcert sslcrl sslcrldir)

# protection_of CONNINFO: sets `rank`, an index of `sslmodes`, and `lists` to 1 if it checks revocation lists. Fills `option`.
protection_of() {
    local mode
    parse_conninfo "$1"
    mode=${option[sslmode]:-prefer}
    [[ ${option[sslmode]-} || ${option[sslrootcert]-} != system ]] || mode=verify-full
    [[ $mode != require || ! ${option[sslrootcert]-} ]] || mode=verify-ca
    for ((rank = 6; rank > 1; rank--)); do [[ ${sslmodes[rank]} != "$mode" ]] || break; done
    lists=0
    [[ $mode != verify-* || ! ${option[sslcrl]-}${option[sslcrldir]-} ]] || lists=1
}

# set_floor CONNINFO...: sets `floor_rank` and `floor_lists` to the most that monitor and these logins demand.
set_floor() {
    local each rank lists
    floor_rank=0 floor_lists=0
    for each in "${given[FLOOR]-}" "$@"; do
        [[ $each ]] || continue
        protection_of "$each"
        floor_rank=$((rank > floor_rank ? rank : floor_rank)) floor_lists=$((lists | floor_lists))
    done
}

meets_floor() {
    local rank lists
    protection_of "$1"
    ((rank >= floor_rank && lists >= floor_lists))
}

# tls_of CONNINFO: only its keywords of TLS.
tls_of() {
    local key
    parse_conninfo "$1"
    for key in "${!option[@]}"; do [[ " sslmode ${tls_files[*]} " == *" $key "* ]] || unset "option[$key]"; done
    format_conninfo
}

# raise_login CONNINFO OTHER: that login with at least the mode of the floor, and with the authority and the lists of OTHER.
raise_login() {
    local key rank lists files=()
    parse_conninfo "$2"
    for key in "${tls_files[@]}"; do files+=("${option[$key]-}"); done
    protection_of "$1"
    option[sslmode]=${sslmodes[rank > floor_rank ? rank : floor_rank]}
    for key in "${!tls_files[@]}"; do option[${tls_files[key]}]=${files[key]}; done
    format_conninfo
}

# strict_forms CONNINFO OTHER...: sets `forms` to those that meet the floor, of the login itself, of the login with the files of each
# other one, and of the login with its own files. The files of another login help where its own are outdated or missing.
strict_forms() {
    local other form seen=$'\n'
    forms=()
    if meets_floor "$1"; then forms=("$1") && format_conninfo && seen+=$REPLY$'\n'; fi
    for other in "${@:2}" "$1"; do
        parse_conninfo "$other"
        [[ ${option[sslrootcert]-}${option[sslcrl]-}${option[sslcrldir]-} || $other == "$1" ]] || continue
        raise_login "$1" "$other"
        form=$REPLY
        if [[ $seen != *$'\n'"$form"$'\n'* ]] && ((floor_rank > 3 || ${#forms[@]} == 0)) && meets_floor "$form"; then
            forms+=("$form") seen+=$form$'\n'
        fi
    done
}

# first_that_streams CONNINFO...: sets `streaming` to the first one that works. `refusal` has the reason of the first that fails. The
# status is 2 if the primary does not answer.
first_that_streams() {
    local form said
    refusal=''
    for form; do
        said=$(query IDENTIFY_SYSTEM "$form" replication 2>&1) && streaming=$form && return 0
        : "${refusal:=$said}"
        [[ $said != *'timeout expired'* ]] || return 2
    done
    return 1
}

# Tries the standby's own login with the protection of monitor, at the server that it follows. It changes nothing: tanist writes the
# reported keywords by SQL, in order with its other changes of primary_conninfo.
action_tls() {
    local mine
    has_data && mine=$(setting primary_conninfo) || fail "$AGAIN" "the node's settings cannot be read"
    parse_conninfo "$mine"
    [[ ${option[host]-} ]] || fail "$REFUSED" "primary_conninfo has no keyword host. Add the sslmode of monitor to it yourself"
    given[NEW_HOST]=${option[host]} given[NEW_PORT]=${option[port]:-5432}
    set_floor "$mine"
    strict_forms "$mine" "${given[SOURCE]-}" "${given[FLOOR]-}"
    first_that_streams "${forms[@]}" || fail "$AGAIN" "a login with sslmode=${sslmodes[floor_rank]} fails on the node: $refusal"
    tls_of "$streaming"
    say tls "$REPLY"
}
