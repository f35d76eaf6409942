# What all parts use: exit statuses, output, waiting, durable files and connection strings. A function with one result leaves it in REPLY.
# shellcheck shell=bash

set -euo pipefail
shopt -s nullglob dotglob

# shellcheck disable=SC2034 # setup does not use all of them
readonly NEEDS_COPY=65 AGAIN=75 REFUSED=77 KEPT_WAL_MAX=5
readonly BARRED='# tanist has not finished a rewind'
declare -A given=() option=() control=()
data='' work='' bin='' config='' cluster='' pid='' watcher='' reported='' major='' timeline=0
server_options=()

# ---- Output ----

say() {
    local value=${2//$'\n'/ }
    ((${#value} <= 450)) || { value=${value:0:446} && value="${value% *} ..."; }
    printf 'tanist: %s=%s\n' "$1" "$value"
}

# fail STATUS TEXT
fail() {
    say error "$2"
    reported=yes
    exit "$1"
}

# pass_on STATUS: exits with the status of a child shell. The child has reported its own error, unless it could not start or was killed.
pass_on() {
    (($1 > 125)) || reported=yes
    exit "$1"
}

on_exit() {
    local status=$?
    [[ ! $watcher ]] || kill "$watcher" 2>/dev/null || true
    [[ $status == 0 || $reported ]] || say error "${given[ACTION]-} failed with status $status; the log has its messages"
}
trap on_exit EXIT

# sshd leaves a command running when its client has gone. A call that arrives after that must do nothing.
end_with_caller() {
    if read -r -t 0; then fail "$AGAIN" "the caller has gone"; fi
    { read -r || kill -TERM -- "-$$" || kill -TERM $$; } <&0 >/dev/null 2>&1 &
    watcher=$!
}

# pause SECONDS, without a process.
pause() {
    [[ -v idle ]] || exec {idle}<> <(:)
    read -r -t "$1" -u "$idle" || true
}

# long_step STEP COMMAND...: repeats the step while the command runs, because tanist ends an action that says nothing.
long_step() {
    local job next=0
    "${@:2}" &
    job=$!
    while kill -0 "$job" 2>/dev/null; do
        ((SECONDS < next)) || { say step "$1" && next=$((SECONDS + 5)); }
        pause 0.02
    done
    wait "$job"
}

# logged FILE COMMAND...
logged() { LC_ALL=C "${@:2}" >"$1" 2>&1; }

# fail_to_write FILE TEMPORARY: removes TEMPORARY, and fails. bash ignores `set -e` within a function that is a condition or stands left of
# && or ||. So the functions that write files check each command, and end the step themselves.
fail_to_write() {
    rm -f "$2" || true
    fail 1 "$1 cannot be written${given[HOST]:+ on ${given[HOST]}}. Check the free space and the rights there"
}

# write_file FILE: the standard input, all of it or nothing, durably.
write_file() { cat >"$1.tmp" && sync "$1.tmp" && mv -f "$1.tmp" "$1" && sync "${1%/*}" || fail_to_write "$1" "$1.tmp"; }

# ---- Programs whose failure could be mistaken for a result ----

# bash ignores the status of a program in a condition, in $(...) as an argument, and in <(...). An empty output would then be mistaken for
# the result. So these programs run through `guarded`, which ends the whole script by a signal. `command NAME` runs one without that guard.
trap 'fail 1 "${given[ACTION]-} has stopped${given[HOST]:+ on ${given[HOST]}}, because a program failed; the log has its messages"' USR1

# end_script PROGRAM STATUS: reports the program's failure and ends the whole script, even from a subshell.
end_script() {
    echo "$1 failed with status $2" >&2 || true
    kill -USR1 $$
    exit 1
}

# guarded MAX COMMAND...: runs the command, and ends the script if its status is above MAX. SIGPIPE is allowed. With a MAX of 125, so is a
# program that is not installed.
guarded() {
    local status=0
    command "${@:2}" || status=$?
    ((status <= $1 || status == 141 || (status == 127 && $1 == 125))) || end_script "$2" "$status"
    return "$status"
}

# guard MAX PROGRAM...: defines a function for each program that runs it through `guarded`.
guard() {
    local name
    for name in "${@:2}"; do eval "$name() { guarded $1 $name \"\$@\"; }"; done
}

guard 0 base64 cksum cut date df dirname fold nproc paste realpath sed sort stat tr wc
guard 1 awk
guard 125 cmp getent id mountpoint openssl sudo systemctl timeout

# grep's status 2 is allowed only if a file is missing or unreadable. Otherwise it ends the script.
grep() {
    local word status=0
    guarded 2 grep "$@" || status=$?
    ((status == 2)) || return "$status"
    for word in "$@"; do [[ $word != /* || -r $word ]] || return 2; done
    end_script grep 2
}

has_program() { type -P "$1" >/dev/null; }

# ---- Connection strings ----

unescape() {
    local rest=$1
    REPLY=
    while [[ $rest =~ ^([^\\]*)\\(.)(.*)$ ]]; do
        REPLY+=${BASH_REMATCH[1]}${BASH_REMATCH[2]} rest=${BASH_REMATCH[3]}
    done
    REPLY+=$rest
}

parse_uri() {
    local pair pairs value
    [[ $1 =~ ^[a-z]+://(([^:@/]*)(:([^@/]*))?@)?[^/?]*(/([^?]*))?(\?(.*))?$ ]] || return 0
    IFS='&' read -r -a pairs <<<"${BASH_REMATCH[8]}"
    for pair in "user=${BASH_REMATCH[2]}" "password=${BASH_REMATCH[4]}" "dbname=${BASH_REMATCH[6]}" "${pairs[@]}"; do
        value=${pair#*=}
        value=${value//\\/%5c}
        printf -v value %b "${value//%/\\x}"
        option[${pair%%=*}]=$value
    done
}

# parse_conninfo TEXT: fills `option`.
parse_conninfo() {
    local rest=$1 key
    local pair="^[[:space:]]*([a-z_]+)[[:space:]]*=[[:space:]]*('((\\\\.|[^'\\\\])*)'|((\\\\.|[^'[:space:]\\\\])(\\\\.|[^[:space:]\\\\])*))(.*)\$"
    option=()
    [[ ! $1 =~ ^postgres(ql)?:// ]] || parse_uri "$1"
    while [[ $rest =~ $pair ]]; do
        key=${BASH_REMATCH[1]} rest=${BASH_REMATCH[8]}
        unescape "${BASH_REMATCH[3]}${BASH_REMATCH[5]}"
        option[$key]=$REPLY
    done
}

format_conninfo() {
    local key value text=''
    for key in "${!option[@]}"; do
        value=${option[$key]//\\/\\\\}
        [[ $value ]] || continue
        [[ $value =~ ^[[:alnum:]/._:-]+$ ]] || value="'${value//\'/\\\'}'"
        text+=" $key=$value"
    done
    REPLY=${text# }
}

# to_primary CONNINFO: fills `option` with that login, directed at the primary.
to_primary() {
    parse_conninfo "$1"
    unset 'option[hostaddr]' 'option[replication]' 'option[target_session_attrs]'
    option[host]=${given[NEW_HOST]} option[port]=${given[NEW_PORT]}
    : "${option[dbname]:=postgres}"
}

# session_options MAJOR: options that make a session independent of the settings of its server, database and role, as
# replication/core/control_session.c does. The read-only default stays, because it shows a fence. MAJOR may be empty.
session_options() {
    local settings=({statement,lock,idle_in_transaction_session}_timeout=0 'default_transaction_isolation=read\ committed'
        synchronous_commit=local exit_on_error=off role=none search_path=pg_catalog row_security=on standard_conforming_strings=on
        array_nulls=on transform_null_equals=off 'DateStyle=ISO,MDY' IntervalStyle=postgres TimeZone=GMT extra_float_digits=1
        bytea_output=hex quote_all_identifiers=off client_min_messages=notice jit=off max_parallel_workers_per_gather=0)
    ((${1:-0} < 14)) || settings+=(idle_session_timeout=0)
    ((${1:-0} < 17)) || settings+=(transaction_timeout=0)
    REPLY=${settings[*]/#/-c }
}

# log_in CONNINFO [replication|writing]: sets `login` for a command line, and `secret` for PGPASSWORD.
log_in() {
    to_primary "$1"
    secret=${option[password]-}
    option+=([password]='' [application_name]=tanist [connect_timeout]=5 [keepalives_idle]=5 [keepalives_interval]=2 [keepalives_count]=5)
    session_options "${primary_major-}"
    # Names of files must arrive as they are, so nothing is converted.
    option+=([client_encoding]=SQL_ASCII [options]="${option[options]:-${PGOPTIONS-}} $REPLY")
    case ${2-} in
    replication) option+=([replication]=true [dbname]=replication) ;;
    writing) option[options]+=' -c default_transaction_read_only=off' ;;
    esac
    format_conninfo
    login=$REPLY
}

# query SQL CONNINFO [replication]
query() {
    log_in "${@:2}"
    PGPASSWORD=$secret LC_ALL=C "$bin/psql" -XAtqw -d "$login" -c "$1" || return
}

sql() { query "$1" "${given[SOURCE]-}"; }
