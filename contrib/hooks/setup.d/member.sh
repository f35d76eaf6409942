# The tanist of a host: its files and its service.
# shellcheck shell=bash

readonly MEMBER_FILES=(pgpass server.key server.crt etcd-ca.crt etcd-client.key etcd-client.crt)

has_tanist() { has_program tanist && has_user "${given[OWNER]}"; }

# The service counts only if it reads this very configuration.
has_service() { ((EUID == 0)) && has_systemd && [[ $(systemctl show -p ExecStart tanist.service) == *" ${given[CONF_FILE]} "* ]]; }

# Sets `conf`: none, packaged, member or other. `written` is a copy of what start_member wrote, which ends in .new until the daemon runs with it.
judge_conf() {
    local file=${given[CONF_FILE]}
    written=${given[DIR]}/.${file##*/}.member
    if [[ ! -e $file && ! -L $file ]]; then
        conf=none
    elif [[ ${given[PACKAGED]} && -r $file && $(<"$file") == "${given[PACKAGED]}" ]]; then
        conf=packaged
    elif cmp -s "$file" "$written" || cmp -s "$file" "$written.new"; then
        conf=member
    else
        conf=other
    fi
}

look_at_tanist() {
    if has_tanist; then say tanist yes; fi
    judge_conf
    say conf "$conf"
    if [[ $conf =~ member|other && -f $written && ! -f $written.new ]] && has_service && systemctl -q is-active tanist.service; then say 'done' member; fi
}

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
    [[ ! -e $dir/server.crt || ! -e $dir/server.key ]] || given+=([server.crt]='' [server.key]='')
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
