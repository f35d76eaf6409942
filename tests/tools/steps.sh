#!/bin/bash
# The steps of .ci/run and of the slow targets; source this in the top folder. A run goes on after a failure, so that it shows them all.
# A warning of the compiler is a failure, and so is a skip that tests/skips does not list.
export WERROR=${WERROR-1} STRICT_SKIPS=${STRICT_SKIPS-1} GNUMAKEFLAGS=--no-print-directory

failed=()
durations=()
log=$(mktemp)
aside_log=$(mktemp)
aside=
trap 'rm -f "$log" "$aside_log"; [ -z "$aside" ] || kill -- "-$aside"' EXIT

# Runs a command, and notes its result and its time.
step() {
    local t0=$SECONDS
    echo "==== $*"
    if "$@" 2> >(tee -a "$log" >&2); then
        echo "==== ok: $* ($((SECONDS - t0)) s)"
    else
        echo "==== FAILED: $* ($((SECONDS - t0)) s)"
        failed+=("$*")
    fi
    durations+=("$(printf '%6d s  %s' $((SECONDS - t0)) "$*")")
}

# Starts a command that takes the CPU time which the next steps leave while they wait. Where Linux shares the CPU between sessions
# (autogroup), nice alone would not yield to the servers.
start_aside() {
    setsid bash -c 'echo 19 2>/dev/null >/proc/self/autogroup; exec nice -n 19 "$@"' - "$@" >"$aside_log" 2>&1 &
    aside=$!
}

# Waits for that command. The arguments only name the step.
finish() {
    wait "$aside"
    local rc=$?
    aside=
    cat "$aside_log"
    return $rc
}

# Prints the times, and fails if a step has failed.
summarize() {
    echo "The steps, $SECONDS s in all:"
    printf '%s\n' "${durations[@]}" | sort -rn
    [ ${#failed[@]} -gt 0 ] || return 0
    # Once more at the end, which may be all that is kept of a long log.
    grep -E -A6 '^ *#   Failed test|^ *# died|^# .*: skipped, ' "$log" | cut -c1-200 | head -16
    printf 'FAILED: %s\n' "${failed[@]}"
    return 1
}
