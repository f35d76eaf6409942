# The way to a host: directly, or by ssh with the access that the operator has already.
# shellcheck shell=bash

readonly SSH_OPTIONS=(-T -o BatchMode=yes -o ConnectTimeout=10 -o ServerAliveInterval=5 -o ServerAliveCountMax=6 -o UpdateHostKeys=no -o LogLevel=ERROR)

is_here() {
    local address own
    [[ ${given[HOST]} ]] || return 0
    own=" $(hostname -I 2>/dev/null || ip -o address 2>/dev/null | tr '/\n' '  ') " || true
    for address in "${given[HOST]}" $(getent ahosts "${given[HOST]}" | cut -d ' ' -f 1); do
        [[ $address =~ ^[0-9.]+$|: ]] || continue
        [[ $address != 127.* && $address != ::1 && $own != *" $address "* ]] || return 0
    done
    return 1
}

last_line() { REPLY=${1##*$'\n'} && REPLY=${REPLY%$'\r'}; }

# tanist.conf may have the address of a host that the operator's ssh knows by name.
find_name() {
    local names
    read -r -a names < <(getent hosts "${given[HOST]}") || return 1
    REPLY=${names[-1]}
    [[ ${names[0]} == "${given[HOST]}" && $REPLY =~ ^[[:alnum:]][[:alnum:].-]*$ && $(getent ahosts "$REPLY") == "${given[HOST]} "* ]]
}

# use_login WAY [sudo]: sets `remote`, which runs a command on the host. `user` is the operator.
use_login() {
    case $1 in
    own) remote=("$user" "${given[HOST]}") ;;
    by-name) find_name && remote=("$user" "$REPLY") ;;
    to-root) [[ $user != root ]] && remote=("$user" "root@${given[HOST]}") ;;
    as-root) [[ $user != root ]] && ((EUID == 0)) && remote=(root "${given[HOST]}") ;;
    *) false ;;
    esac || return 1
    remote=(run_as "${remote[0]}" ssh "${SSH_OPTIONS[@]}" "${remote[1]}")
    [[ ! ${2-} ]] || remote+=(sudo -n)
}

# try_login WAY: sets `remote`, which runs a command there as root. Otherwise it returns ssh's status, and REPLY says why.
try_login() {
    local answer sudo='' status=0
    use_login "$1" || return 1
    answer=$("${remote[@]}" "sh -c 'id -u | grep -qx 0 || sudo -n bash -c \"echo tanist-needs-sudo\"'" 2>&1 </dev/null) || status=$?
    ((status == 0)) || { last_line "$answer" && return "$status"; }
    [[ $answer != *tanist-needs-sudo* ]] || sudo=sudo
    use_login "$1" "$sudo" && say login "$1 $sudo"
}

# Sets `remote`. LOGIN is what an earlier action has found. The error is that of the first login, which is the one that the operator knows.
choose_login() {
    local host=${given[HOST]} user=${SUDO_USER:-root} status=0 why
    ((EUID == 0)) || user=$(id -un)
    has_program ssh || fail "$REFUSED" "$host cannot be reached without ssh. Install openssh-client"
    ! use_login "${given[LOGIN]% *}" "${given[LOGIN]#* }" || return 0
    try_login own && return || status=$? why=$REPLY
    [[ $why != ssh:* ]] || { say away yes && fail "$AGAIN" "$host cannot be reached ($why). Check the address, and that sshd runs there"; }
    if try_login by-name || try_login to-root || try_login as-root; then return; fi
    ((status == 255)) || fail "$REFUSED" "$user cannot become root on $host ($why). Allow sudo with NOPASSWD there, or let root accept your ssh key"
    fail "$AGAIN" "$host cannot be reached ($why). Make 'ssh $host' work for $user without a question, as ssh-copy-id does. For a key in an agent, use sudo --preserve-env=SSH_AUTH_SOCK"
}

# on_host FUNCTION [WORD...]: calls it as root on another host, or as the caller on this machine.
on_host() {
    local status=0
    if is_here; then call_as root "$@" && return; fi
    choose_login
    given[PROGRAM]=tanist
    "${remote[@]}" "bash -c '$READ_PROGRAM'" < <(program_of "$@") || status=$?
    ((status != 255)) || fail "$AGAIN" "${given[HOST]} cannot be reached any more. Run the command again when it is back"
    ((status == 0)) || pass_on "$status"
}

# tanist_logs_in [OPTION...]: tries the login that node_command uses, with further options of ssh. If it fails, REPLY says why.
# shellcheck disable=SC2120 # renew.sh gives options
tanist_logs_in() {
    REPLY=$(run_as "${given[OWNER]}" env -u SSH_AUTH_SOCK ssh "${SSH_OPTIONS[@]}" "$@" "postgres@${given[NODE_HOST]}" true 2>&1 </dev/null) && return
    last_line "$REPLY"
    return 1
}
