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

# try_login USER DESTINATION: sets `remote`, which runs a command there as root. Otherwise it returns ssh's status, and REPLY says why.
try_login() {
    local answer status=0
    remote=(run_as "$1" ssh "${SSH_OPTIONS[@]}" "$2")
    answer=$("${remote[@]}" "sh -c 'id -u | grep -qx 0 || sudo -n bash -c \"echo tanist-needs-sudo\"'" 2>&1 </dev/null) || status=$?
    [[ $answer != *tanist-needs-sudo* ]] || remote+=(sudo -n)
    last_line "$answer"
    return "$status"
}

# Sets `remote`. The error is that of the first login, which is the one that the operator knows.
choose_login() {
    local host=${given[HOST]} user=${SUDO_USER:-root} status=0 why
    ((EUID == 0)) || user=$(id -un)
    has_program ssh || fail "$REFUSED" "$host cannot be reached without ssh. Install openssh-client"
    try_login "$user" "$host" && return || status=$? why=$REPLY
    [[ $why != ssh:* ]] || fail "$AGAIN" "$host cannot be reached ($why). Check the address, and that sshd runs there"
    if [[ $user != root ]]; then
        if try_login "$user" "root@$host" || { ((EUID == 0)) && try_login root "$host"; }; then return; fi
    fi
    ((status == 255)) || fail "$REFUSED" "$user cannot become root on $host ($why). Allow sudo with NOPASSWD there, or let root accept your ssh key"
    fail "$AGAIN" "$host cannot be reached ($why). Make 'ssh $host' work for $user without a question, as ssh-copy-id does. For a key in an agent, use sudo --preserve-env=SSH_AUTH_SOCK"
}

# on_host FUNCTION [WORD...]: calls it as root on another host, or as the caller on this machine.
on_host() {
    local status=0
    if is_here; then call_as root "$@" && return; fi
    choose_login
    "${remote[@]}" "bash -c '$READ_PROGRAM'" < <(program_of "$@") || status=$?
    ((status != 255)) || fail "$AGAIN" "${given[HOST]} cannot be reached any more. Run tanist init again when it is back"
    ((status == 0)) || pass_on "$status"
}

# Tries the login that node_command uses. If it fails, REPLY says why.
tanist_logs_in() {
    REPLY=$(run_as "${given[OWNER]}" env -u SSH_AUTH_SOCK ssh "${SSH_OPTIONS[@]}" "postgres@${given[HOST]}" true 2>&1 </dev/null) && return
    last_line "$REPLY"
    return 1
}
