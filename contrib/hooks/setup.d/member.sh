# The tanist of a host: its files and its service.
# shellcheck shell=bash

readonly MEMBER_FILES=(pgpass server.key server.crt .copied.crt etcd-ca.crt etcd-client.key etcd-client.crt) NOT_RUNNING=3

has_tanist() { has_program tanist && has_user "${given[OWNER]}"; }

# The service counts only if it reads this very configuration.
has_service() { ((EUID == 0)) && has_systemd && [[ $(systemctl show -p ExecStart tanist.service) == *" ${given[CONF_FILE]} "* ]]; }

is_coordinated() { grep -qsi '^[[:space:]]*\[coordination\]' "${given[CONF_FILE]}"; }

# Sets `conf`: none, packaged, member or other. `written` is a copy of what start_member wrote, which ends in .new until the daemon runs with it.
judge_conf() {
    local file=${given[CONF_FILE]}
    written=${given[DIR]}/.${file##*/}.member
    if [[ ! -e $file && ! -L $file ]]; then
        conf=none
    elif [[ ${given[PACKAGED]} && -r $file && $(<"$file") == "${given[PACKAGED]}" ]]; then
        conf=packaged
    elif is_coordinated; then
        conf=member
    else
        conf=other
    fi
}

look_at_tanist() {
    if has_tanist; then say tanist yes; fi
    judge_conf
    say conf "$conf"
    if [[ $conf == member && ! -f $written.new ]] && has_service && systemctl -q is-active tanist.service; then say 'done' member; fi
}

look_at_member() {
    local known
    if knows_authority; then say knows_authority yes; fi
    [[ $conf == member ]] || return 0
    awk '{ print "tanist: text=" $0 }' "${given[CONF_FILE]}"
    known=$(run_as "${given[OWNER]}" cat "$(ssh_folder "${given[OWNER]}")/known_hosts" 2>/dev/null) || true
    grep -qvxFf <(printf '%s\n\n' "$known") <<<"${given[KNOWN_HOSTS]}" || say knows_hosts yes
}

# ---- The daemon ----

# ask_tanist WORD...: runs a command of tanist. REPLY has its output.
ask_tanist() { REPLY=$("${given[PROGRAM]}" "$@" -c "${given[CONF_FILE]}" 2>&1); }
reload_tanist() { ask_tanist reload || (($? == NOT_RUNNING)); }

# The copy lies beside the file, so that it includes the same files.
try_conf() {
    local copy=${given[DIR]}/.tanist-try.conf said
    put_file "$copy" "${given[OWNER]}" 600 "${given[TEXT]}"
    said=$(run_as "${given[OWNER]}" "${given[PROGRAM]}" check -c "$copy" 2>&1) ||
        say problem "tanist on ${given[HOST]:-this machine} refuses the new configuration: ${said//"$copy"/${given[CONF_FILE]}}"
    rm "$copy"
}

# The file keeps its owner and mode, unless the original is private: the operator may have written a password into it.
replace_conf() {
    local file before rights
    file=$(realpath "${given[CONF_FILE]}")
    before=$(<"$file")
    read -r -a rights < <(stat -c '%u:%g %a' "$file")
    [[ ${given[CONF_IS_PUBLIC]} || ${rights[1]} == *0 ]] || rights=("${given[OWNER]}" 600)
    trap '' HUP INT TERM PIPE
    [[ $before == "${given[TEXT]}" ]] || copy_file "$file" "$file.former"
    put_file "$file" "${rights[@]}" "${given[TEXT]}"
    if ! reload_tanist; then
        (put_file "$file" "${rights[@]}" "$before") ||
            fail 1 "tanist on ${given[HOST]} refuses the new $file, which cannot be restored. Move $file.former back: $REPLY"
        fail 1 "tanist on ${given[HOST]} keeps its former configuration: $REPLY"
    fi
    [[ $REPLY != *'needs a restart'* ]] || say warning "$REPLY"
}

# The command is refused while the member's write lease may be valid.
forget_member() {
    local end=$((SECONDS + 90))
    until ask_tanist forget "${given[TEXT]}"; do
        ((SECONDS < end)) || fail 1 "the member ${given[TEXT]} cannot be forgotten: $REPLY"
        pause 0.5
    done
}

verify_member() { ask_tanist check --live || { echo "$REPLY" && fail 1 "tanist check --live has found the errors above on ${given[HOST]}"; }; }

# ---- A new member ----

start_service() {
    has_service || { say todo "tanist serve -c ${given[CONF_FILE]@Q}" && return; }
    systemctl -q is-enabled tanist.service || systemctl -q enable tanist.service
    systemctl reset-failed tanist.service 2>/dev/null || true
    systemctl restart tanist.service || fail 1 "tanist does not start on ${given[HOST]:-this machine}. Read journalctl -u tanist there"
}

# expect_same_or_none FILE TEXT
expect_same_or_none() {
    [[ ! $2 || ! -e $1 || $(<"$1") == "$2" ]] || fail "$REFUSED" "${given[HOST]} has another $1 than this machine. Move it away"
}

# The files of FILES are the operator's. A host that is added to the cluster gets a key of its own for the clients.
read_member_files() {
    local name
    for name in "${MEMBER_FILES[@]}"; do
        given[$name]=''
        [[ ${given[FILES]}$'\n' == *" ${given[DIR]}/$name"$'\n'* ]] || read_as_owner "$name" "${given[DIR]}/$name"
    done
    [[ ${given[OWN_KEYS]} ]] || return 0
    if [[ ${given[server.key]} ]] && is_made_by_init; then make_member_certificate; else given+=([server.key]='' [server.crt]='' [.copied.crt]=''); fi
}

install_ssh_key() {
    make_ssh_folder
    expect_same_or_none "$folder/id_ed25519" "${given[PRIVATE_KEY]}"
    put_file "$folder/id_ed25519" "${given[OWNER]}" 600 "${given[PRIVATE_KEY]}"
    [[ ! ${given[SSH_CONFIG]} || -e $folder/config ]] || put_file "$folder/config" "${given[OWNER]}" 600 "${given[SSH_CONFIG]}"
    make_ssh_key
    add_known_hosts
}

install_member_files() {
    local name mode dir=${given[DIR]}
    # A host may have a certificate of its own for the clients.
    [[ ! -e $dir/server.crt || ! -e $dir/server.key ]] || given+=([server.crt]='' [server.key]='' [.copied.crt]='')
    [[ ! -f $ETCD_UNIT ]] || given[etcd-ca.crt]=''
    for name in "${MEMBER_FILES[@]}"; do expect_same_or_none "$dir/$name" "${given[$name]}"; done
    for name in "${MEMBER_FILES[@]}"; do
        if [[ $name == *.crt ]]; then mode=644; else mode=600; fi
        [[ ! ${given[$name]} || -e $dir/$name ]] || put_file "$dir/$name" "${given[OWNER]}" "$mode" "${given[$name]}"
    done
    make_home
    [[ ! ${given[PRIVATE_KEY]} ]] || call_as "${given[OWNER]}" install_ssh_key
}

start_member() {
    local rights=(root 644)
    # The operator may have written a password into the original.
    [[ ${given[CONF_IS_PUBLIC]} ]] || rights=("${given[OWNER]}" 600)
    has_tanist || fail "$REFUSED" "${given[HOST]} has no tanist. Install its package there"
    judge_conf
    [[ $conf != other ]] || fail "$REFUSED" "${given[CONF_FILE]} on ${given[HOST]} was edited. Move it away, or add [coordination] by hand"
    # With the password, the daemon that the package has started would log in to the server, and keep a journal of a cluster of its own.
    if [[ $conf == packaged && ! -e ${given[DIR]}/pgpass ]] && has_service; then systemctl stop tanist.service; fi
    install_member_files
    put_file "$written.new" root 600 "${given[TEXT]}"
    put_file "${given[CONF_FILE]}" "${rights[@]}" "${given[TEXT]}"
    if [[ -f $written ]] && has_service && systemctl -q is-active tanist.service; then
        tanist restart -c "${given[CONF_FILE]}" >&2 || fail 1 "tanist on ${given[HOST]} does not restart. Read journalctl -u tanist there"
    else
        start_service
    fi
    mv -f "$written.new" "$written"
    sync "${given[DIR]}"
}
