# What a host must have before init changes anything. A need is a line with a kind and its words.
# shellcheck shell=bash

# ---- What a copy of this server needs ----

readonly SERVER_NEEDS="
SELECT 'locale ' || unnest(ARRAY[datcollate, datctype]::text[]) FROM pg_database
UNION SELECT 'locale ' || setting FROM pg_file_settings WHERE name ~* '^lc_'
UNION SELECT 'library ' || btrim(unnest(string_to_array(setting, ',')), ' \"') FROM pg_settings
    WHERE name IN ('shared_preload_libraries', 'session_preload_libraries', 'archive_library')
UNION SELECT 'library ' || plugin FROM pg_replication_slots
UNION SELECT 'tablespace ' || pg_tablespace_location(oid) FROM pg_tablespace WHERE pg_tablespace_location(oid) ~ '^/'
UNION SELECT 'tls ' || current_setting('ssl_key_file') FROM pg_hba_file_rules
    WHERE current_setting('ssl') = 'on' AND type = CASE auth_method WHEN 'reject' THEN 'hostnossl' ELSE 'hostssl' END"
readonly DATABASE_NEEDS="
SELECT 'library ' || probin FROM pg_proc WHERE oid >= 16384
UNION SELECT 'locale ' || unnest(ARRAY[collcollate, collctype]::text[]) FROM pg_collation
    WHERE collprovider = 'c' AND oid IN (SELECT refobjid FROM pg_depend WHERE refclassid = 'pg_collation'::regclass)"

# A word counts if it names something on this host. A path behind HOST: is on another one.
list_archive_needs() {
    local command word words
    command=$(own_sql "SELECT current_setting('archive_command') WHERE current_setting('archive_mode') <> 'off'")
    read -r -a words <<<"${command//[\"\'=<>;|&()]/ }"
    for word in "${words[@]}"; do
        [[ $word != /*%* ]] || { word=${word%%\%*} && word=${word%/*}; }
        if [[ $word != /* ]]; then
            if [[ $word =~ ^[[:alpha:]][[:alnum:]._-]*$ && $(type -at "$word") =~ ^(function.)?file ]]; then echo "program $word"; fi
        elif [[ $word/ == "$data"/* ]]; then
            continue
        elif [[ -d $word && -w $word ]]; then
            echo "folder $word"
        elif [[ -d $word || -x $word || (-f $word && ! -w $word) ]]; then
            echo "file $word"
        fi
    done
}

libc_version() { getconf GNU_LIBC_VERSION 2>/dev/null || true; }
# icu_version PROGRAM: the major version of the ICU that it loads.
icu_version() { { ldd "$1" 2>/dev/null || true; } | sed -n 's/^[[:space:]]*libicui18n[.]so[.]\([0-9]*\).*/ICU \1/p'; }

list_needs() {
    local names name needs
    need_server
    needs=$(own_sql "$SERVER_NEEDS")$'\n'$(list_archive_needs)$'\n'"libc $(libc_version)"$'\n'"icu $(icu_version "$bin/postgres")"
    names=$(own_sql 'SELECT datname FROM pg_database WHERE datallowconn AND datconnlimit <> -2')
    while IFS= read -r name; do
        needs+=$'\n'$(own_sql "$DATABASE_NEEDS" "$name" 2>/dev/null) || say warning "the database $name cannot be read. See that all hosts have its extensions"
    done <<<"$names"
    # shellcheck disable=SC2016 # a word of PostgreSQL
    sed -n 's|^library $libdir/|library |; s/^[a-z]* ./tanist: text=&/p' <<<"$needs" | LC_ALL=C sort -u
}

# ---- Needs of the server ----

# lacks TEXT. A replica that exists has done without it so far.
lacks() {
    if [[ $data ]] && runs && ! starts_as_primary; then say warning "the host lacks $1"; else say problem "${given[HOST]} lacks $1"; fi
}

server_needs_locale() { has_locale "$1" || lacks "the locale $1. Add it there: dpkg-reconfigure locales"; }
server_needs_program() { has_program "$1" || lacks "the program $1 of archive_command. Install it there"; }
server_needs_file() { [[ -e $1 ]] || lacks "$1, which archive_command names. Copy it there"; }
server_needs_folder() { [[ -d $1 && -w $1 ]] || lacks "the folder $1 of archive_command. Mount or make it there, writable for $(id -un)"; }

server_needs_library() {
    local folder=/usr/lib/postgresql/${given[MAJOR]}/lib path=$1
    [[ $path == /* ]] || path=$folder/$path
    [[ ! -d $folder || -f $path || -f $path.so ]] || lacks "the library $1, which the primary uses. Install its package there"
}

server_needs_tablespace() {
    local folder=$1
    while [[ ! -e $folder ]]; do folder=$(dirname "$folder"); done
    [[ -w $folder ]] || lacks "the folder $1 of a tablespace. Make it there, owned by $(id -un)"
}

server_needs_tls() {
    [[ ! $(words_of issued) ]] || return 0
    if [[ $data ]]; then [[ $(setting ssl) != on ]]; else [[ ! -r /etc/ssl/private/ssl-cert-snakeoil.key ]]; fi || return 0
    is_on_node "$1" || lacks "a certificate, but pg_hba.conf demands TLS. Put one at the primary's paths, with its key in $1"
}

# compare_library FACT OWN PRIMARY: reports FACT if this host's version differs from the primary's. The plan then warns of it.
compare_library() { [[ ! $2 || $2 == "$3" ]] || say "$1" "$2, and the primary $3"; }
server_needs_libc() { compare_library other_libc "$(libc_version)" "$1"; }
server_needs_icu() { compare_library other_icu "$(icu_version "${bin:-/usr/lib/postgresql/${given[MAJOR]}/bin}/postgres")" "$1"; }

# A reload also applies what others have edited and not loaded yet.
server_needs_reload() {
    local error
    find_hba
    [[ ! ${given[HBA]} ]] || can_edit "$hba" || say problem "$(id -un) may not change $hba on ${given[HOST]}. Make it the owner of that file and its folder"
    hba_loads || say problem "$hba on ${given[HOST]} has an error. Correct $REPLY"
    [[ $(own_sql "SELECT modification > pg_conf_load_time() FROM pg_stat_file(current_setting('hba_file'))") != t ]] ||
        say warning "$hba was edited after the server's last reload. The reload of init applies those edits too"
    error=$(own_sql "SELECT string_agg(name, ', ') FROM pg_settings WHERE pending_restart AND name NOT IN
        (SELECT name FROM pg_file_settings WHERE sourcefile ~ 'postgresql[.]auto[.]conf\$')")
    [[ ! $error ]] || say warning "the next restart also applies the changes of $error"
}

# ---- Needs of the machine ----

# sshd_names KEYWORD NAME...: a pattern of that keyword in `sshd_rules` fits a name. One for certain hosts counts only if it admits.
sshd_names() {
    local keyword pattern name
    while read -r keyword pattern; do
        [[ $keyword == "$1" ]] || continue
        [[ $1 != allow* ]] || pattern=${pattern%@*}
        # shellcheck disable=SC2053 # it is a pattern
        for name in "${@:2}"; do [[ $name != $pattern ]] || return 0; done
    done <<<"$sshd_rules"
    return 1
}

# The login itself can be tried only later, when the host has tanist's key. Fails if it would be refused; REPLY then names the cause.
sshd_admits_postgres() {
    local groups
    has_user postgres && sshd_rules=$(sshd -T -C "user=postgres,host=$1,addr=$1" 2>/dev/null) || return 0
    read -r -a groups < <(id -Gn postgres)
    REPLY=
    [[ $sshd_rules != *$'\nallowusers '* ]] || sshd_names allowusers postgres || REPLY=AllowUsers
    [[ $sshd_rules != *$'\nallowgroups '* ]] || sshd_names allowgroups "${groups[@]}" || REPLY=AllowGroups
    ! sshd_names denyusers postgres || REPLY=DenyUsers
    ! sshd_names denygroups "${groups[@]}" || REPLY=DenyGroups
    ! sshd_names pubkeyauthentication no || REPLY=PubkeyAuthentication
    [[ ! $(getent passwd postgres) =~ /(nologin|false)$ ]] || REPLY="that user's shell"
    [[ ! $REPLY ]]
}

# machine_needs_sshd ADDRESS: that of tanist.
machine_needs_sshd() {
    local keys=(/etc/ssh/ssh_host_*_key.pub)
    ((${#keys[@]} > 0)) || say problem "${given[HOST]} has no ssh server, by which tanist starts PostgreSQL. Install openssh-server there"
    sshd_admits_postgres "$1" || say problem "sshd on ${given[HOST]} would refuse postgres, as which tanist starts the server. Change $REPLY there"
}

machine_needs_tanist() {
    has_program openssl || say problem "${given[HOST]} lacks openssl. Install it there"
    if has_service && ! systemctl -q is-active tanist.service tanist.socket && has_listener "$1"; then
        say problem "another program listens on port $1 of ${given[HOST]}, which tanist needs. Stop it, or give it another port"
    fi
}

# Nothing need listen there yet, so a refused connection is a good sign.
# shellcheck disable=SC2016 # the called shell expands it
try_port() {
    local answer
    answer=$(LC_ALL=C timeout 5 bash -c ': <>"/dev/tcp/$0/$1"' "$1" "$2" 2>&1) || [[ $answer == *refused* ]] ||
        say problem "${given[HOST]} gets no answer from port $2 of $1. Open it in the firewall"
}

machine_needs_port() { try_port "${1% *}" "${1#* }" & }

# check_each server|machine
check_each() {
    local kind words
    [[ $1 != server ]] || find_server
    while read -r kind words; do
        if declare -F "$1_needs_$kind" >/dev/null; then "$1_needs_$kind" "$words" </dev/null; fi
    done <<<"${given[TEXT]}"
    wait
}

check_needs() {
    check_each machine
    if has_postgres; then as_postgres check_each server; fi
}
