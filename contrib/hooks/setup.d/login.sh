# tanist's login as postgres: the line of its key in authorized_keys, and the gate that limits the key to tanist's own commands.
# shellcheck shell=bash

# ---- On this machine ----

# Sets GATE, the name of the folder for this version of the gate. It is empty if the key may run any command.
name_gate() {
    local sum
    given[GATE]=''
    [[ ! ${given[SSH_SHELL]} ]] || return 0
    sum=$(cat "${given[HOOKS]}"/{gate,node.d/*.sh} | cksum)
    given[GATE]=gate-${sum%% *}
}

read_gate() {
    local file
    for file in "${given[HOOKS]}"/{gate,node.d/*.sh}; do given["gate${file#"${given[HOOKS]}"}"]=$(<"$file"); done
}

# ---- On a host, as postgres ----

# Sets `line`, which admits KEY. The gate of tanist's package comes first, because that is upgraded with the package.
make_key_line() {
    local from packaged=''
    [[ ${given[SSH_FROM]} ]] || fail "$REFUSED" "TANIST_SSH_FROM must be set: run tanist init"
    from=$(tr ' ' '\n' <<<"${given[SSH_FROM]}" | LC_ALL=C sort -u | paste -sd ,)
    line="restrict,from=\"$from\""
    [[ ! ${given[HOOKS]} =~ ^[[:alnum:]/._-]+$ ]] || packaged="test -x ${given[HOOKS]}/gate && exec ${given[HOOKS]}/gate; "
    [[ ! ${given[GATE]} ]] || line+=",command=\"${packaged}exec ~/.tanist/${given[GATE]}/gate\""
    line+=" ${given[KEY]%%$'\n'*}"
}

# key_lines own|others: prints the lines of authorized_keys that init has written for KEY, or all others.
key_lines() {
    local key file
    read -r _ key _ <<<"${given[KEY]-}"
    file=$(ssh_folder "$EUID")/authorized_keys
    [[ ! -f $file ]] || KEY=" $key" WANTED=$1 awk '
        (ENVIRON["KEY"] != " " && /^restrict( |,from=)/ && index($0, ENVIRON["KEY"]) ? "own" : "others") == ENVIRON["WANTED"]' "$file"
}

is_authorized() {
    local key
    read -r _ key _ <<<"${given[KEY]-}"
    [[ $key ]] && grep -sv '^#' "$(ssh_folder "$EUID")/authorized_keys" | grep -F -- "$key" >/dev/null
}

# A line that the operator has written for the key stays as it is.
is_authorized_by_operator() { is_authorized && [[ ! $(key_lines own) ]]; }

has_key_line() {
    local line
    make_key_line
    is_authorized_by_operator || [[ $(key_lines own) == "$line" && (! ${given[GATE]} || -x $HOME/.tanist/${given[GATE]}/gate) ]]
}

# Writes the line of KEY with the present limits. The lines of other keys stay.
authorize_key() {
    local line others folder
    ! is_authorized_by_operator || return 0
    make_key_line
    make_ssh_folder
    others=$(key_lines others)
    write_file "$folder/authorized_keys" <<<"${others:+$others$'\n'}$line"
}

remove_key() {
    local others folder
    make_ssh_folder
    others=$(key_lines others)
    write_file "$folder/authorized_keys" <<<"$others"
    remove_unused_gates
}

# The program becomes executable last, because that shows that the folder is complete.
install_gate() {
    local name place=$HOME/.tanist/${given[GATE]}
    [[ ${given[GATE]} && ! -x $place/gate ]] || return 0
    mkdir -p "$place/node.d"
    for name in "${!given[@]}"; do
        [[ $name != gate/* ]] || printf '%s\n' "${given[$name]}" >"$place/${name#gate/}"
    done
    sync "$place"/node.d/* "$place"/* "$place"
    chmod +x "$place/gate"
    sync "$place/gate" "$HOME/.tanist" "$HOME"
}

remove_unused_gates() {
    local place keys='' file
    file=$(ssh_folder "$EUID")/authorized_keys
    [[ ! -e $file ]] || keys=$(<"$file")
    for place in "$HOME"/.tanist/gate-*; do
        [[ $keys == *"/${place##*/}/"* ]] || rm -r "$place"
    done
}

restrict_key() {
    install_gate
    authorize_key
    remove_unused_gates
}
