# The tasks of `tanist keys renew`, in the order of core/keys_plan.c. renew_TASK runs on this machine, and calls the host. TEXT has these lines:
#
#   step TASK, run ID            the task, and a random number of this run of the command
#   role tanist, role server     what the host has
#   server HOST, former KEY      one line for each node, and for the public ssh key of each tanist
#   password TEXT, present TEXT  the role's new password and its present one, as a password file has them
#
# The new keys are made in the folder `next` of this machine, with the functions and the file names of init.
# shellcheck shell=bash disable=SC2154 # the other parts set the variables

readonly OWN_LOGIN='*:*:*:tanist:'

has_role() { [[ $'\n'${given[TEXT]}$'\n' == *$'\n'"role $1"$'\n'* ]]; }

# ---- One run at a time ----

# Sets `latest`, a file with the number of the latest run. The lock waits for a task that has outlived its command.
lock_renewal() {
    if ((EUID == 0)); then latest=/run/tanist-renewal; else latest=${given[DIR]}/.renewal; fi
    exec {lock}>>"$latest"
    flock -w 150 "$lock" || fail "$AGAIN" "another renewal works on ${given[HOST]:-this machine}. Run the command again when it has ended"
}

# in_this_run FUNCTION [WORD...]: an overtaken run would remove keys that the later one uses.
in_this_run() {
    local run
    run=$(words_of run)
    lock_renewal
    [[ $(<"$latest") == "$run" ]] || fail "$AGAIN" "${given[HOST]:-this machine} has rebooted, or another renewal has begun there"
    "$@"
}

change_host() { on_host in_this_run "$@"; }

begin_run() {
    local run
    run=$(words_of run)
    lock_renewal
    printf '%s\n' "$run" >"$latest"
    remove_unused_keys
}

# in_next FUNCTION [WORD...]: calls a function of init on the new keys.
in_next() {
    local dir=${given[DIR]}
    [[ -d $next ]] || fail "$AGAIN" "another renewal has begun on this machine"
    given[DIR]=$next
    "$@"
    given[DIR]=$dir
}

# read_next FILE...: puts their texts into `given`.
read_next() {
    local name
    for name; do given[$name]=$(cat "$next/$name"); done
}

# put_pair FOLDER KEY PUBLIC [CHECK]: replaces these two files by their texts in `given`, once the function CHECK has tried the key. One
# program renames both, so that they always fit.
put_pair() {
    local new=$1/.renewal.pair
    rm -rf "$new"
    mkdir "$new"
    put_file "$new/$2" "${given[OWNER]}" 600 "${given[$2]}"
    put_file "$new/$3" "${given[OWNER]}" 644 "${given[$3]}"
    [[ ! ${4-} ]] || "$4" "$new/$2"
    mv -f "$new/$2" "$new/$3" "$1/"
    rmdir "$new"
    sync "$1"
}

reload_member() { reload_tanist || fail 1 "tanist on ${given[HOST]:-this machine} does not reload: $REPLY"; }

renew_begin() { on_host begin_run; }
renew_make_folder() { mkdir "$next"; }
renew_end() { rm -rf "$next"; }

# ---- The look ----

# Sets `token` to the file that tanist makes, or to nothing.
find_token() {
    local dump
    dump=$("${given[PROGRAM]}" config dump -c "${given[CONF_FILE]}" 2>&1) || fail "$REFUSED" "tanist.conf of ${given[HOST]:-this machine} has errors: $dump"
    token=$(awk '/^\[/ { section = $0 } section == "[tanist]" && sub(/^state_dir = /, "") { dir = $0 }
        section == "[http]" && ($0 == "port = 0" || ($1 == "token_file" && length($3) > 2)) { none = 1 }
        END { gsub(/^\047|\047$/, "", dir); gsub(/\047\047/, "\047", dir); if (!none) print dir "/http.token" }' <<<"$dump")
}

# An older daemon tries only one password.
expect_current_daemon() {
    local pid=0 program=''
    ! has_service || pid=$(systemctl show -p MainPID --value tanist.service)
    [[ ! -L /proc/$pid/exe ]] || program=$(readlink "/proc/$pid/exe")
    [[ $program != *' (deleted)' && $("${given[PROGRAM]}" help 2>&1) == *'keys renew'* ]] ||
        fail "$REFUSED" "tanist on ${given[HOST]:-this machine} is too old for this command. Upgrade it, and run tanist restart there"
}

look_at_keys() {
    local dir=${given[DIR]} token folder key
    has_role tanist || return 0
    expect_current_daemon
    find_token
    [[ ! $token ]] || say text tokens
    if has_own_authority nodes; then say text nodes; fi
    if is_own_certificate; then say text certificate; fi
    if cmp -s "$dir/server.crt" "$dir/.copied.crt"; then say text copied; fi
    # Without the service, the user's key may serve other clusters too.
    has_service || return 0
    folder=$(ssh_folder "${given[OWNER]}")
    [[ -f $folder/id_ed25519.pub ]] || return 0
    key=$(run_as "${given[OWNER]}" cat "$folder/id_ed25519.pub")
    [[ $key == *' tanist' ]] || return 0
    say text ssh
    say text "former $key"
}

renew_look() {
    if is_here; then say here yes; fi
    on_host look_at_keys
}

# ---- etcd ----

renew_make_etcd() { in_next make_authority; }

renew_accept_etcd() {
    in_next read_authority
    given[ETCD_CA_KEY]=''
    change_host share_authority
}

# etcd reads its own certificate for each connection.
install_etcd_certificates() {
    local ca=${given[DIR]}/etcd-ca
    [[ ! -f $ETCD_UNIT && ! -e $ca.key ]] || put_file "$ca.key" root 600 "${given[ETCD_CA_KEY]}"
    [[ ! -f $ETCD_UNIT ]] || put_file "$ETCD_KEYS/member.pem" etcd 600 "${given[ETCD_CERTIFICATE]}"$'\n'"${given[ETCD_KEY]}"
    put_pair "${given[DIR]}" etcd-client.key etcd-client.crt
    reload_member
}

renew_use_etcd() {
    in_next make_etcd_certificates
    read_next etcd-client.key etcd-client.crt
    change_host install_etcd_certificates
}

# The restart also ends the connections that were made with old certificates.
keep_one_etcd_authority() {
    put_file "${given[DIR]}/etcd-ca.crt" root 644 "${given[ETCD_CA]}"
    if [[ -f $ETCD_UNIT ]]; then
        put_file "$ETCD_KEYS/restart" root 644 ''
        put_file "$ETCD_KEYS/ca.crt" root 644 "${given[ETCD_CA]}"
    fi
    share_authority
}

renew_refuse_etcd() {
    in_next read_authority
    given[ETCD_CA_KEY]=''
    change_host keep_one_etcd_authority
}

# ---- The servers' certificates ----

renew_make_nodes() { in_next make_authority nodes; }

# change_nodes_authorities FUNCTION: calls it on the host with the new authority's certificate, and reloads the tanist there.
change_nodes_authorities() {
    in_next read_authority nodes
    given[NODES_CA_KEY]=''
    change_host and_reload "$1"
}

and_reload() {
    "$1"
    if has_role tanist; then reload_member; fi
}

renew_accept_nodes() { change_nodes_authorities share_nodes_authority; }

renew_use_nodes_key() {
    in_next read_authority nodes
    change_host install_nodes_key
}

install_nodes_key() { put_file "${given[DIR]}/nodes-ca.key" root 600 "${given[NODES_CA_KEY]}"; }

# The old authority may go only when the server shows the new certificate.
replace_issued_certificate() {
    local certificate key address=${given[ADDRESS]} end=$((SECONDS + 30))
    need_server
    find_certificate && is_issued "$certificate" || return 0
    write_file "$certificate" <<<"${given[SERVER_PEM]}"
    runs || return 0
    kill -HUP "$pid"
    [[ $address != *:* ]] || address=[$address]
    until timeout 10 openssl s_client -starttls postgres -connect "$address:${given[PORT]}" -verify_return_error \
        -no-CApath -no-CAstore -CAfile /dev/fd/3 3<<<"${given[NODES_CA]}" </dev/null >/dev/null 2>&1; do
        ((SECONDS < end)) || fail 1 "the server on ${given[HOST]} does not show its new certificate. Read its log"
        pause 0.1
    done
}

renew_use_nodes() {
    in_next make_node_certificate
    in_next read_authority nodes
    given[NODES_CA_KEY]=''
    change_host as_postgres replace_issued_certificate
}

# The operator's authorities stay.
keep_one_nodes_authority() {
    local file=${given[DIR]}/nodes-ca.crt text=${given[NODES_CA]} all one
    all=$(split_certificates <"$file")
    while IFS= read -r one; do
        is_own_authority "$one" nodes || text+=$'\n'${one//|/$'\n'}
    done <<<"$all"
    put_file "$file" root 644 "$text"
}

renew_refuse_nodes() { change_nodes_authorities keep_one_nodes_authority; }

# ---- ssh ----

renew_make_ssh() { ssh-keygen -q -t ed25519 -N '' -C tanist -f "$next/id_ed25519"; }

# The new key gets the options of an old one, also if the operator has written those.
accept_ssh_key() {
    local former old new lines=''
    former=$(words_of former)
    make_ssh_folder
    read -r _ new _ <<<"${given[KEY]}"
    while [[ ! $lines ]] && read -r _ old _; do
        lines=$(grep -sF -- " $old" "$folder/authorized_keys" | grep -v '^#') || true
    done <<<"$former"
    [[ $lines ]] || fail "$REFUSED" "postgres on ${given[HOST]} does not accept tanist's present ssh key. Run tanist init again, with all hosts"
    add_lines "$folder/$FORMER_KEYS" "$former"$'\n'"${given[KEY]}"
    add_lines "$folder/authorized_keys" "${lines//"$old"/"$new"}"
}

renew_accept_ssh() {
    given[KEY]=$(cat "$next/id_ed25519.pub")
    change_host as_postgres accept_ssh_key
}

# try_ssh_key FILE
try_ssh_key() {
    local servers server
    servers=$(words_of server)
    for server in $servers; do
        given[NODE_HOST]=$server
        tanist_logs_in -o IdentitiesOnly=yes -o ControlPath=none -i "$1" ||
            fail 1 "the new ssh key of ${given[HOST]:-this machine} does not open postgres@$server ($REPLY). Correct sshd there, or known_hosts"
    done
}

install_ssh_pair() {
    make_ssh_folder
    put_pair "$folder" id_ed25519 id_ed25519.pub try_ssh_key
}

renew_use_ssh() {
    read_next id_ed25519 id_ed25519.pub
    change_host call_as "${given[OWNER]}" install_ssh_pair
}

renew_refuse_ssh() {
    given[KEY]=$(cat "$next/id_ed25519.pub")
    change_host as_postgres remove_former_keys
}

# ---- The tokens, and the certificate for clients ----

# The reload makes a new file.
replace_token() {
    local token
    find_token
    [[ ! $token ]] || run_as "${given[OWNER]}" rm -f "$token"
    reload_member
}

renew_use_tokens() { change_host replace_token; }

# Clients may call a host by a name that only the old certificate has.
renew_make_certificate() {
    local old=''
    ! is_own_certificate || old=$(openssl x509 -in "${given[DIR]}/server.crt" -noout -ext subjectAltName | sed -nE '2{s/^ +|DNS:|IP Address:|,//g; p}')
    given[HOSTS]+=" $old"
    in_next make_server_certificate
}

install_own_certificate() {
    put_pair "${given[DIR]}" server.key server.crt
    reload_member
}

renew_use_certificate() {
    read_next server.key server.crt
    change_host install_own_certificate
}

# ---- The password ----

# write_passwords MOST: puts the new password first, then the present one, then older ones that a delayed replica may need.
write_passwords() {
    local file=${given[DIR]}/pgpass new present line own=() others=() lines
    new=$OWN_LOGIN$(words_of password)
    present=$OWN_LOGIN$(words_of present)
    mapfile -t lines <"$file"
    for line in "${lines[@]}"; do
        if [[ $line != "$OWN_LOGIN"* ]]; then others+=("$line"); elif [[ $line != "$new" && $line != "$present" ]]; then own+=("$line"); fi
    done
    own=("$new" "$present" "${own[@]}")
    printf -v line '%s\n' "${own[@]:0:$1}" "${others[@]}"
    put_file "$file" "${given[OWNER]}" 600 "${line%$'\n'}"
}

# tanist tries four lines (PASSFILE_PASSWORDS_MAX).
renew_store_password() { change_host write_passwords 4; }
renew_drop_password() { change_host write_passwords 1; }

replace_password_copy() {
    local file new
    new=$(words_of password)
    need_server
    for file in "$data.tanist/pgpass" "$HOME/.tanist/${data//\//_}/pgpass"; do
        [[ ! -f $file ]] || write_file "$file" <<<"*:*:*:*:$new"
    done
}

renew_copy_password() { change_host as_postgres replace_password_copy; }
