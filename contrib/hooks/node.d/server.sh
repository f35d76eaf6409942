# The node's server: where its files are, whether it runs, and how it stops and starts.
# shellcheck shell=bash disable=SC2034 # setup does not use all variables

# ---- Where things are ----

# Sets `cluster` (15/main), and `data` unless it is known.
find_debian_cluster() {
    local file name postgres place
    for file in "${given[PG_CLUSTER_CONF_ROOT]:-/etc/postgresql}"/*/*/postgresql.conf; do
        [[ $file =~ ([^/]+/[^/]+)/postgresql.conf$ ]] && name=${BASH_REMATCH[1]}
        postgres=("${given[BINDIR]:-/usr/lib/postgresql/${name%/*}/bin}/postgres" -D "${file%/*}")
        place=$(guarded 125 "${postgres[@]}" -C data_directory 2>/dev/null) || continue
        if [[ $data ]]; then
            [[ $place == "$data" || $place -ef $data ]] || continue
        else
            [[ $(guarded 125 "${postgres[@]}" -C port) == "${given[PORT]}" ]] || continue
        fi
        [[ ! $cluster ]] || fail "$REFUSED" "the clusters $cluster and $name both fit this node. Set DATADIR"
        cluster=$name config=$file bin=${postgres[0]%/*} REPLY=$place
    done
    [[ ! $cluster ]] || data=$REPLY
}

# The command line of the last start tells the programs, the configuration file and further options.
read_last_start() {
    local line words i
    [[ -f $data/postmaster.opts ]] && IFS= read -r line <"$data/postmaster.opts" || return 0
    [[ $bin || ! -x ${line%% \"*} ]] || { bin=${line%% \"*} && bin=${bin%/*}; }
    [[ $line == *\" ]] || return 0
    line=${line#* \"} && line=${line%\"}
    mapfile -t words <<<"${line//\" \"/$'\n'}"
    for ((i = 0; i < ${#words[@]}; i++)); do
        case ${words[i]}${words[i + 1]-} in
        -D*) [[ ${words[i]} != -D ]] || i=$((i + 1)) ;;
        -cconfig[-_]file=* | --config[-_]file=*)
            [[ ${words[i]} != -c ]] || i=$((i + 1))
            : "${config:=${words[i]#*=}}"
            ;;
        -crecovery[-_]target* | --recovery[-_]target*) [[ ${words[i]} != -c ]] || i=$((i + 1)) ;;
        *) server_options+=("${words[i]}") ;;
        esac
    done
}

# An interrupted rewind or swap has PG_VERSION in its folder.
read_major() {
    local file
    for file in "$data"/{.,.tanist-stage,.tanist-new}/PG_VERSION; do
        if [[ -f $file ]] && read -r major <"$file"; then return 0; fi
    done
}

find_programs() {
    local version=${major:-*} found
    bin=${given[BINDIR]:-$bin}
    [[ ! $bin ]] || return 0
    # shellcheck disable=SC2206 # without data, the version is a pattern
    found=(/usr/lib/postgresql/$version/bin/postgre[s] /usr/pgsql-$version/bin/postgre[s])
    ((${#found[@]} == 1)) || found=("$(command -v postgres)") || fail "$REFUSED" "PostgreSQL's programs were not found. Set BINDIR"
    bin=${found[0]%/*}
}

# The lock file of a running server's socket names its data directory, which saves a switchover the search.
find_by_socket() {
    local lines
    { mapfile -t lines <"/run/postgresql/.s.PGSQL.${given[PORT]}.lock"; } 2>/dev/null || return 0
    data=${lines[1]-}
    runs && [[ $pid == "${lines[0]}" ]] || data=''
}

locate() {
    data=${given[DATADIR]-}
    [[ $data || ${given[ACTION]} != stop ]] || find_by_socket
    [[ $data && ${given[ACTION]} == stop ]] || find_debian_cluster
    [[ $data ]] || create_first_cluster
    [[ $data ]] || fail "$REFUSED" "no Debian cluster has a valid configuration with port ${given[PORT]}. Make one with pg_createcluster, or set DATADIR"
    [[ $data == /?* && $data != *$'\n'* ]] || fail "$REFUSED" "DATADIR must be an absolute path"
    if cd -P "$data" 2>/dev/null; then data=$PWD; else data=$(realpath -m "$data"); fi
    cd /
    [[ $EUID != 0 && (! -e $data || -O $data) ]] || fail "$REFUSED" "$(id -un) cannot run the server of $data. Set SSH to log in as its owner"
    read_last_start
    read_major
    find_programs
    [[ -x $bin/pg_controldata ]] || fail "$REFUSED" "$bin does not have PostgreSQL's programs. Set BINDIR"
    config=${given[CONFIG]:-${config:-$data/postgresql.conf}}
    [[ $config == /* ]] || fail "$REFUSED" "the path of $config is not absolute. Set CONFIG"
    make_work_folder
}

make_work_folder() {
    work=$data.tanist
    [[ -d $work ]] || mkdir -p "$work" 2>/dev/null || { work=$HOME/.tanist/${data//\//_} && mkdir -p "$work"; }
}

has_data() { [[ -f $data/global/pg_control ]]; }
setting() { guarded 125 "$bin/postgres" -D "$data" -c "config_file=$config" "${server_options[@]}" -C "$1" 2>/dev/null; }
number_of() { REPLY=$((16#${1%/*} << 32 | 16#${1#*/})); }

# Fills `control`, and sets `timeline`, and `checkpoint` and `replayed` as numbers. A promotion shows in the minimum recovery point first.
read_control() {
    local text key value
    text=$(LC_ALL=C "$bin/pg_controldata" -D "$data") || fail 1 "pg_controldata cannot read $data"
    while IFS=: read -r key value; do
        [[ ! $key ]] || control[${key//\'/}]=${value#"${value%%[! ]*}"}
    done <<<"$text"
    timeline=${control[Latest checkpoints TimeLineID]} value=${control[Min recovery ending locs timeline]}
    timeline=$((value > timeline ? value : timeline))
    number_of "${control[Latest checkpoint location]}" && checkpoint=$REPLY
    number_of "${control[Minimum recovery ending location]}" && replayed=$REPLY
    segment_bytes=${control[Bytes per WAL segment]}
}

# ---- The server ----

# is_server PID: a living process of this server. Where its directory cannot be seen, it is taken for one.
is_server() {
    local stat
    { read -r stat <"/proc/$1/stat"; } 2>/dev/null || return 1
    [[ $stat =~ ^[0-9]+\ \((postgres|postmaster)\)\ [^ZX] && (! -e /proc/$1/cwd || /proc/$1/cwd -ef $data) ]]
}

# Sets `pid`, and `pid_file` to the lines of postmaster.pid.
runs() {
    pid_file=()
    { mapfile -t pid_file <"$data/postmaster.pid"; } 2>/dev/null || return 1
    pid=${pid_file[0]-}
    [[ $pid =~ ^[0-9]+$ ]] && is_server "$pid"
}

was_primary() { [[ ! -f $data/backup_label && ! ${control[Database cluster state]} =~ archive\ recovery|down\ in\ recovery ]]; }
starts_as_primary() { [[ ! -f $data/standby.signal && ! -f $data/recovery.signal ]]; }
runs_as_primary() { runs && { starts_as_primary || [[ ${control[Database cluster state]} == 'in production' && ${pid_file[7]-} == ready* ]]; }; }
is_fenced() { grep -qs "^default_transaction_read_only = 'on'" "$data/postgresql.auto.conf"; }
is_broken() { grep -qsF "$BARRED" "$data/recovery.conf"; }

# A promotion leaves recovery.signal where there are both, and the next start would begin another timeline.
signal_standby() {
    : >"$data/standby.signal"
    rm -f "$data/recovery.signal"
    sync "$data/standby.signal" "$data"
}

# Ends the logical walsenders once the time in END_SENDERS has passed. Call it repeatedly during the shutdown, which waits until each
# logical consumer has confirmed all WAL. The caller declares `senders_due`, empty at first. A walsender whose socket is full needs a second
# signal.
end_late_senders() {
    local wait physical now process title
    [[ ${given[END_SENDERS]-} =~ ^([0-9]+)([0-9\ ]*)$ ]] || return 0
    wait=${BASH_REMATCH[1]} physical="${BASH_REMATCH[2]} "
    read -r now _ </proc/uptime
    now=$((10#${now/./} * 10))
    ((now >= ${senders_due:=$((now + 10#$wait))})) || return 0
    senders_due=$((now + 100))
    for process in /proc/[0-9]*; do
        [[ $process/cwd -ef $data && $physical != *" ${process#/proc/} "* ]] || continue
        { IFS= read -r -d '' title <"$process/cmdline"; } 2>/dev/null || true
        if [[ ${title-} == postgres:*' walsender '* ]]; then kill "${process#/proc/}" 2>/dev/null || true; fi
        title=''
    done
}

await_end() {
    local end=$((SECONDS + 3600)) senders_due=''
    while is_server "$pid"; do
        ((SECONDS < end)) || fail 1 "the server does not stop"
        end_late_senders
        pause 0.004
    done
}

# A wrong DATADIR, or a server in a container, would look like a server that has stopped.
expect_silence() {
    local status=0
    guarded 125 "$bin/pg_isready" -q -t 2 -h "${given[HOST]}" -p "${given[PORT]}" -U postgres -d postgres || status=$?
    ((status > 1)) || runs || fail "$REFUSED" "a server answers at port ${given[PORT]}, but none runs in $data. Check DATADIR"
}

# Backends of a killed postmaster can still write. PostgreSQL takes a zombie for a running server.
clear_remains() {
    local process left end=$((SECONDS + 10))
    while ! runs; do
        left=''
        for process in /proc/[0-9]*; do
            if [[ $process/cwd -ef $data ]] && is_server "${process#/proc/}"; then left+=" ${process#/proc/}"; fi
        done
        [[ $left ]] || break
        ((SECONDS < end)) || fail "$AGAIN" "processes of the old server do not end:$left"
        # shellcheck disable=SC2086 # a list of numbers
        kill -QUIT $left 2>/dev/null || true
        pause 0.05
    done
    ! runs || fail "$AGAIN" "another program has started the server"
    if [[ ${pid_file[0]-} && -d /proc/${pid#-} ]]; then
        rm -f "$data/postmaster.pid" "${pid_file[4]:-$data}/.s.PGSQL.${pid_file[3]-}.lock"
    fi
}

# halt SIGNAL: INT is a fast shutdown, QUIT an immediate one.
halt() {
    if runs; then
        say step stop
        kill "-$1" "$pid" 2>/dev/null || true
        await_end
    fi
    clear_remains
}

# A postmaster that has written its shutdown checkpoint may wait on for the archiver or a replica. Writers wait for a primary's start.
finish_shutdown() {
    local end=$((SECONDS + 20))
    [[ ${given[ROLE]} != primary ]] || end=$((SECONDS + 2))
    runs && [[ ${pid_file[7]-} == stopping* ]] || return 0
    while is_server "$pid" && ((SECONDS < end)); do pause 0.004; done
    halt QUIT
}

# Returns when the shutdown checkpoint is written, or the postmaster has gone.
await_shutdown() {
    local round=0 end=$((SECONDS + 3600)) senders_due=''
    while is_server "$pid"; do
        ((SECONDS < end)) || fail 1 "the server does not stop"
        end_late_senders
        pause 0.004
        ((++round % 5 == 0)) || continue
        read_control
        [[ ${control[Database cluster state]} != 'shut down' ]] || return 0
    done
    read_control
}

remember_log() {
    if runs && [[ -f /proc/$pid/fd/2 && ! /proc/$pid/fd/2 -ef $work/server.log ]]; then
        ln -sfn "$(readlink "/proc/$pid/fd/2")" "$work/server.log"
    fi
}

# Debian's package stops the server, replaces its files, and then starts only what does not run. A server that starts in between keeps the
# old program. dpkg has a journal while it works; an old one is left from a run that was killed, or that waits for an answer.
expect_package_settled() {
    local package=postgresql-$major
    [[ $(find "${DPKG_ADMINDIR:-/var/lib/dpkg}/updates" -type f -mmin -10 2>/dev/null) ]] || return 0
    [[ $(dpkg-query -W -f '${db:Status-Status}' "$package" 2>/dev/null) != half-* ]] ||
        fail "$AGAIN" "dpkg is replacing $package. The server is started when it has finished"
}

# Sets REPLY to the names of the program and the libraries that were replaced since the server has loaded them. Only executable mappings
# count, because shared memory shows as deleted too.
find_replaced_files() {
    local line lines=() name
    if runs; then mapfile -t lines 2>/dev/null <"/proc/$pid/maps" || true; fi
    REPLY=
    for line in "${lines[@]}"; do
        [[ $line == *' (deleted)' && $line =~ ^[^\ ]+\ ..x.\ .*/([^/]+)\ \(deleted\)$ && $line != *' /memfd:'* ]] || continue
        name=${BASH_REMATCH[1]%.dpkg-new}
        [[ ", $REPLY, " == *", $name, "* ]] || REPLY+=${REPLY:+, }$name
    done
}

under_systemd() { [[ $cluster && -d /run/systemd/system && ! ${given[PG_CLUSTER_CONF_ROOT]-} ]]; }

# Sets `manager`, the command `starter`, and `log`.
choose_manager() {
    local unit=postgresql@${cluster/\//-} word options=''
    log=${given[LOG]:-$work/server.log}
    [[ ! $cluster ]] || log=/var/log/postgresql/postgresql-${cluster/\//-}.log
    if [[ ${given[START]-} ]]; then
        manager=START starter=(sh -c "${given[START]}")
    elif under_systemd && (sudo -n -l systemctl start "$unit" >/dev/null 2>&1); then
        manager=systemd starter=(sudo -n systemctl start "$unit")
    elif [[ $cluster ]]; then
        manager=pg_ctlcluster starter=(pg_ctlcluster "${cluster%/*}" "${cluster#*/}" start)
        [[ ! ${given[PG_CLUSTER_CONF_ROOT]-} ]] || starter=(env "PG_CLUSTER_CONF_ROOT=${given[PG_CLUSTER_CONF_ROOT]}" "${starter[@]}")
    else
        for word in "${server_options[@]}" -c "config_file=$config"; do options+=" '${word//\'/\'\\\'\'}'"; done
        # pgBackRest compares data_directory with its own setting, so links in the path are not resolved.
        manager=pg_ctl starter=("$bin/pg_ctl" start -s -D "${given[DATADIR]:-$data}" -l "$log" -o "$options")
    fi
}

# systemd runs the unit's ExecStop when the postmaster has gone, which would stop a new one.
await_unit() {
    local end=$((SECONDS + 60))
    while [[ $(systemctl is-active "postgresql@${cluster/\//-}") =~ ^(active|activating|deactivating)$ ]]; do
        ((SECONDS < end)) || fail "$AGAIN" "systemd has not finished stopping postgresql@${cluster/\//-}"
        pause 0.05
    done
}

# Prints the error of the startup process, if the end of the log shows that it has stopped the server.
recovery_error() {
    { tail -n 40 "$log" 2>/dev/null || true; } | awk '
        /starting PostgreSQL/ { cause = "" }
        /(FATAL|PANIC): / { errors[++n] = $0 }
        match($0, /startup process \(PID [0-9]+/) {
            pid = substr($0, RSTART, RLENGTH)
            sub(/.* /, "", pid)
            for (i = 1; i <= n; i++) if (errors[i] ~ "(^|[^0-9])" pid "[^0-9]") cause = errors[i]
        }
        END { sub(/.*(FATAL|PANIC): +/, "", cause); print cause }'
}

# Starts the server, which does not inherit the lock. Recovery of a standby can take hours, so it is awaited for 5 s only.
launch() {
    local job began cause
    say step start
    clear_remains
    if ! starts_as_primary; then
        read_control
        if was_primary; then keep_unarchived; else clear_foreign_ready; fi
        clear_restore
    fi
    began=$SECONDS
    if under_systemd; then await_unit; fi
    choose_manager
    cause=$(starts_as_primary || recovery_error)
    chmod o-w "$data"
    # With -f the job stays a process of this user, which `kill -0` can ask; sudo is root's.
    setsid -f -w "${starter[@]}" </dev/null >"$work/start.log" 2>&1 {lock}>&- &
    job=$!
    while ((SECONDS < began + 3600)); do
        if runs; then
            # A standby accepts connections before it comes to the record at which it failed last time.
            [[ $cause || ! ${pid_file[7]-} =~ ^(ready|standby) ]] || return 0
            starts_as_primary || ((SECONDS <= began + 5)) || return 0
        elif ! kill -0 "$job" 2>/dev/null && ! runs; then
            break
        fi
        pause 0.01
    done
    tail -q -n 8 "$work/start.log" "$log" >&2 || true
    cause=$(recovery_error)
    fail 1 "the server does not start${cause:+: $cause}. Read $log"
}

# ---- The node's own files: pg_rewind and pg_basebackup bring those of the primary ----

# Sets `own`: configuration, certificates and logs in the data directory.
list_own_files() {
    local path
    own=()
    for path in "$data"/*; do
        case ${path##*/} in
        base | global | PG_VERSION | backup_label* | backup_manifest | tablespace_map* | *.signal | recovery.conf | postmaster.pid) ;;
        lost+found | .s.PGSQL.* | .tanist-*) ;;
        pg_log | pg_*.*) own+=("$path") ;;
        pg_*) ;;
        *) own+=("$path") ;;
        esac
    done
}

# copy_over DIRECTORY PATH...
copy_over() {
    local path
    for path in "${@:2}"; do rm -rf "${1:?}/${path##*/}"; done
    (($# == 1)) || cp -a -t "$1" "${@:2}"
}
