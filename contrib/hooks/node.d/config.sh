# The primary's configuration, for a new node that keeps its own outside of the data directory, where pg_basebackup does not reach.
# Only a file that is as the package made it is changed.
# shellcheck shell=bash

# These settings describe one host or one role, so they are not brought.
readonly OF_HOST='data_directory|(config|hba|ident|external_pid)_file|port|cluster_name|unix_socket_directories|stats_temp_directory'
readonly OF_ROLE='primary_(conninfo|slot_name)|recovery_(target.*|min_apply_delay)|promote_trigger_file|synchronous_standby_names|default_transaction_read_only'
# These are brought as far as they fit the host.
readonly FITTED='listen_addresses|log_directory|ssl|ssl_[a-z_]+_file'
# initdb and pg_createcluster write these lines.
readonly PACKAGED="($OF_HOST|dynamic_shared_memory_type|(log_)?timezone|datestyle|lc_[a-z]+|default_text_search_config|ssl) = .*|\
max_connections = 100|shared_buffers = 128MB|max_wal_size = 1GB|min_wal_size = 80MB|autovacuum_worker_slots = 16|include_dir = 'conf.d'|\
ssl_(cert|key)_file = '.*(snakeoil.*|/tanist-server[.]pem)'|log_line_prefix = '%m \[%p\] %q%u@%d '"
readonly BROUGHT='00-tanist-primary.conf' NAMED_FILES_MAX=100

# ---- Files ----

# Prints the standard input without comments and empty lines, and with single spaces.
active_lines() { awk '{ sub(/#.*/, "") } NF { $1 = $1; print }'; }

can_edit() { [[ (! -e $1 || -O $1) && -w $(dirname "$(realpath -m "$1")") ]]; }

# copy_file FILE COPY: copies atomically, and keeps the owner and mode.
copy_file() { cp -p "$1" "$2.tmp" && sync "$2.tmp" && mv -f "$2.tmp" "$2" || fail_to_write "$2" "$2.tmp"; }

# edit_file FILE TEXT: all of it or nothing. The file keeps its mode, and its first text stays in FILE.before-tanist.
edit_file() {
    local file
    file=$(realpath -m "$1") || fail_to_write "$1" ''
    [[ ! -f $file || -e $file.before-tanist ]] || copy_file "$file" "$file.before-tanist"
    { [[ ! -f $file ]] || cp -p "$file" "$file.tmp"; } && write_file "$file" <<<"$2" || fail_to_write "$file" "$file.tmp"
}

# primary_file EXPRESSION: prints the primary's file of that name, whatever its encoding is.
primary_file() { sql "SELECT encode(pg_read_binary_file($1), 'base64')" | base64 -d; }

# ---- Settings ----

# fit_addresses LIST: the node's address takes the place of the primary's.
fit_addresses() {
    local each all list=''
    read -r -a all <<<"${1//[,\"]/ }"
    for each in "${all[@]}"; do
        [[ $each =~ ^(\*|0\.0\.0\.0|::1?|localhost|127\.0\.0\.1)$ ]] || each=${given[HOST]}
        # Debian resolves a host's own name to 127.0.1.1.
        if [[ $each == "${given[HOST]}" && ! $each =~ ^[0-9.]+$|:|^localhost$ ]]; then REPLY='*' && return; fi
        [[ $list, == *",$each,"* ]] || list+=,$each
    done
    REPLY=${list#,}
}

# A relative path leads into the data directory, which is copied.
is_on_node() { [[ $1 != /* || -r $1 ]]; }

# fit_settings LINES: changes in `offered` what would keep the server from starting here. Sets `authorities`, the settings whose files have to
# be brought. If LINES, the node's settings, name a certificate, that stays, and `needless_key` is the primary's key.
fit_settings() {
    local name key
    authorities=()
    if [[ ${offered[listen_addresses]-} ]]; then fit_addresses "${offered[listen_addresses]}" && offered[listen_addresses]=$REPLY; fi
    is_on_node "${offered[log_directory]-}" || unset 'offered[log_directory]'
    for name in ssl_{ca,crl,dh_params}_file; do
        is_on_node "${offered[$name]-}" || { authorities+=("$name") && offered[$name]=${config%/*}/tanist-$name.pem; }
    done
    key=${offered[ssl_key_file]-} needless_key=''
    if grep '^ssl_cert_file[ =]' <<<"$1" | grep -v snakeoil >/dev/null; then
        needless_key=${key:-server.key}
        unset 'offered[ssl_key_file]' 'offered[ssl_cert_file]'
        return
    fi
    if is_on_node "$key" && is_on_node "${offered[ssl_cert_file]-}"; then return; fi
    [[ ${offered[ssl]-off} == off ]] || notes+=("the primary's private key $key is not copied. Give the node a certificate, in $config")
    unset 'offered[ssl]' 'offered[ssl_key_file]' 'offered[ssl_cert_file]'
}

# Fills `offered` from all files of the primary. Sets `brought`, the lines for the node, and `notes`, the warnings about them.
# A setting that the node's operator has made is left out. What ALTER SYSTEM has set comes with the copy.
choose_settings() {
    local rows name value file own files=("$config")
    declare -gA offered=()
    brought='' notes=() authorities=()
    if ! rows=$(sql "SELECT lower(name), replace(replace(replace(setting, chr(92), repeat(chr(92), 2)), chr(10), chr(92) || 'n'), '''', '''''')
        FROM pg_file_settings WHERE name !~* '^($OF_HOST|$OF_ROLE)\$' AND (sourcefile !~ '/postgresql[.]auto[.]conf\$' OR name ~* '^($FITTED)\$')
        ORDER BY seqno" 2>&1); then
        [[ $(sql "SELECT has_table_privilege('pg_file_settings', 'SELECT') AND has_function_privilege('pg_show_all_file_settings()', 'EXECUTE')") == f ]] ||
            fail "$AGAIN" "the settings of $primary cannot be read: $rows"
        notes+=("the primary's settings are not copied, because only a superuser may read them. Write them into $config")
        return
    fi
    while IFS= read -r value; do
        [[ ! $value =~ ^([[:alnum:]_.]+)\|(.*)$ ]] || offered[${BASH_REMATCH[1]}]=${BASH_REMATCH[2]}
    done <<<"$rows"
    for file in "${config%/*}"/conf.d/*.conf; do [[ $file == */$BROUGHT ]] || files+=("$file"); done
    own=$(awk 1 "${files[@]}" | active_lines)
    fit_settings "$own"
    own=$(grep -vxE "$PACKAGED" <<<"$own") || true
    for name in "${!offered[@]}"; do
        value=${offered[$name]}
        [[ $value =~ ^([0-9]+([kMG]B)?|[a-z]+)$ ]] || value="'$value'"
        [[ $'\n'${own,,} == *$'\n'"$name"[\ =]* ]] || brought+="$name = $value"$'\n'
    done
    brought=$(printf %s "$brought" | grep -vxFf <(active_lines <"$config") | LC_ALL=C sort) || true
}

# A node that has data of the cluster has run with its own configuration, and keeps it.
takes_config() { [[ ! ${used-} && -f $config && $(realpath "${config%/*}")/ != "$data"/* ]]; }

# Refuses before the copy what would keep the server from starting after it.
expect_config_works() {
    local why name names
    takes_config || return 0
    choose_settings
    printf '%s\n' "$brought" >"$work/brought.conf"
    why=$(LC_ALL=C "$bin/postgres" -D "$work" -c "config_file=$work/brought.conf" -C port 2>&1) ||
        fail "$REFUSED" "a setting of the primary does not work on the node. Install what it needs, or set it in $config: $why"
    rm "$work/brought.conf"
    [[ $cluster && -f ${bin%/*}/lib/plpgsql.so ]] && names=$(sql 'SHOW shared_preload_libraries' 2>/dev/null) || return 0
    for name in ${names//[,\"]/ }; do
        [[ $name == */* || -f ${bin%/*}/lib/${name%.so}.so ]] || fail "$REFUSED" "the node lacks $name of the primary's shared_preload_libraries. Install its package"
    done
}

# Prints the node's file with each line of `brought` where the file sets or describes that setting, which is where an operator will edit it.
merge_settings() {
    BROUGHT_LINES=$brought awk '
        function name_of(line) { sub(/^#/, "", line); return sub(/ = .*/, "", line) ? tolower(line) : "" }
        function print_others(  i) { for (i = 1; i <= count; i++) if (!(name_of(lines[i]) in place)) print lines[i]; count = 0 }
        BEGIN { count = split(ENVIRON["BROUGHT_LINES"], lines, "\n"); for (i = 1; i <= count; i++) new[name_of(lines[i])] = lines[i] }
        { name = name_of($0) }
        NR == FNR { if (!/^#/ || !(name in place)) place[name] = FNR; next }
        /^include_dir/ { print_others() }
        { print ((name in new) && place[name] == FNR ? new[name] : $0) }
        END { print_others() }' "$config" "$config"
}

bring_settings() {
    local name text file=${config%/*}/conf.d/$BROUGHT
    choose_settings
    for text in "${notes[@]}"; do say warning "$text"; done
    for name in "${authorities[@]}"; do
        text=$(primary_file "current_setting('$name')")
        write_file "${config%/*}/tanist-$name.pem" <<<"$text"
    done
    [[ $brought ]] || return 0
    if can_edit "$config" && ! active_lines <"$config" | grep -vxE "$PACKAGED" >/dev/null; then
        text=$(merge_settings)
        edit_file "$config" "$text"
    elif can_edit "$file" && [[ ! -e $file && $(active_lines <"$config" | grep '^include') == "include_dir = 'conf.d'" ]]; then
        (umask 022 && write_file "$file" <<<"# The settings of $primary that this node did not have. They override postgresql.conf."$'\n'"$brought")
        say warning "$config was edited, and stays as it is. The primary's other settings are in $file"
    else
        write_file "$work/primary-postgresql.conf" <<<"$brought"
        say warning "$config was edited, and stays as it is. Compare it with $work/primary-postgresql.conf"
    fi
}

# fit_altered_settings COPY: fits what ALTER SYSTEM has set on the primary to this host, unless the node has such a file of its own.
fit_altered_settings() {
    local auto=$1/postgresql.auto.conf line name text=''
    [[ -f $auto && ! -f $data/postgresql.auto.conf ]] && ((${#offered[@]} > 0)) || return 0
    while IFS= read -r line || [[ $line ]]; do
        name=${line%%[ =]*}
        if [[ ! $name =~ ^($OF_HOST|$FITTED)$ ]]; then
            text+=$line$'\n'
        elif [[ ${offered[$name]+set} ]]; then
            text+="$name = '${offered[$name]}'"$'\n'
        fi
    done <"$auto"
    write_file "$auto" <<<"$text"
}

# ---- pg_hba.conf and pg_ident.conf ----

# is_packaged_hba FILE
is_packaged_hba() {
    local database lines
    lines="local all $(id -un) peer"
    for database in all replication; do
        lines+=$'\n'"local $database all peer"$'\n'"host $database all 127.0.0.1/32 md5"$'\n'"host $database all ::1/128 md5"
    done
    [[ $(active_lines <"$1" | sed 's/scram-sha-256$/md5/') == "$lines" ]]
}

is_packaged_ident() { [[ ! $(active_lines <"$1") ]]; }

# Prints the files and folders that the rules on the standard input name, by @ or include. A folder ends in a slash.
named_files() {
    active_lines | awk '$1 ~ /^include/ { gsub(/"/, "", $2); print $2 ($1 == "include_dir" ? "/" : ""); next }
        { gsub(/,/, " "); for (i = 1; i <= NF; i++) if ($i ~ /^@./) print substr($i, 2) }'
}

warn_of_named_file() { say warning "the primary's pg_$1.conf names $2. Copy it to the node"; }

# bring_named_files KIND FOLDER TEXT: brings the files that those rules name and the node lacks, as far as they lie below the folder.
bring_named_files() {
    local names i name there text
    mapfile -t names < <(named_files <<<"$3")
    for ((i = 0; i < ${#names[@]} && i < NAMED_FILES_MAX; i++)); do
        name=${names[i]#"$2"/}
        there="regexp_replace(current_setting('$1_file'), '[^/]*\$', '') || '$name'"
        if [[ ! $name =~ ^[[:alnum:]._][[:alnum:]/._-]*$ || $name == *..* ]]; then
            (cd "$2" && [[ -e $name ]]) || warn_of_named_file "$1" "$name"
        elif [[ $name == */ ]]; then
            mkdir -p "$2/$name"
            text=$(sql "SELECT '$name' || f FROM pg_ls_dir($there) f WHERE f LIKE '%.conf'") || warn_of_named_file "$1" "$name"
            [[ ! $text ]] || mapfile -t -O "${#names[@]}" names <<<"$text"
        elif text=$(primary_file "$there"); then
            mkdir -p "$(dirname "$2/$name")"
            [[ -e $2/$name ]] || write_file "$2/$name" <<<"$text"
            mapfile -t -O "${#names[@]}" names < <(named_files <<<"$text" | sed "s|^[^/]|$(dirname "$name")/&|")
        else
            warn_of_named_file "$1" "$name"
        fi
    done
}

# bring_rules KIND: hba or ident.
bring_rules() {
    local file text
    file=$(setting "$1_file") && [[ $(realpath -m "$file") != "$data"/* ]] || return 0
    if ! text=$(primary_file "current_setting('$1_file')"); then
        say warning "the primary's pg_$1.conf cannot be read. Copy it to $file"
    elif [[ -f $file && $(<"$file") == "$text" ]]; then
        return
    elif can_edit "$file" && { [[ ! -e $file ]] || "is_packaged_$1" "$file"; }; then
        bring_named_files "$1" "${file%/*}" "$text"
        edit_file "$file" "$text"
    else
        write_file "$work/primary-pg_$1.conf" <<<"$text"
        say warning "$file was edited, and stays as it is. Compare it with $work/primary-pg_$1.conf"
    fi
}

# drop_needless_key COPY: pg_basebackup also copies a private key that lies in the primary's data directory.
drop_needless_key() {
    local key=${needless_key-} place
    if [[ $key == /* ]] && place=$(sql 'SHOW data_directory' 2>/dev/null); then key=${key#"$place"/}; fi
    [[ ! $key || $key == /* || $key == *..* || -e $data/$key ]] || rm -f "$1/$key"
}

# bring_config COPY. It comes last before the swap: the package's cluster must not run with the primary's archive_command.
bring_config() {
    takes_config || return 0
    bring_rules ident
    bring_rules hba
    bring_settings
    fit_altered_settings "$1"
    drop_needless_key "$1"
}
