# The lines of init in pg_hba.conf. Each ends in a comment that marks it. Those of version 0.3.0 stand in blocks below a comment.
# shellcheck shell=bash

readonly HBA_MARK=' # tanist init'

# Sets `hba`, the file.
find_hba() {
    hba=$(setting hba_file) || true
    [[ -r $hba ]] || fail "$REFUSED" "pg_hba.conf on ${given[HOST]} cannot be read. Check hba_file in $config"
}

# Fails if the running server would not load the file; REPLY then says why. A hostssl line on a server without TLS shows an error, but does
# not prevent loading. If the server does not let its owner in, the check passes, unless an earlier check was answered.
hba_loads() {
    runs || return 0
    if REPLY=$(own_sql "SELECT 'line ' || line_number || coalesce(': ' || error, '') FROM pg_hba_file_rules WHERE type IS NULL LIMIT 1"); then
        hba_was_checked=yes
    elif [[ ${hba_was_checked-} ]]; then
        REPLY='the failure of psql, which could not check the file'
    fi
    [[ ! $REPLY ]]
}

# replace_hba TEXT
replace_hba() {
    local before
    can_edit "$hba" || fail "$REFUSED" "$(id -un) may not change $hba on ${given[HOST]}. Change the lines of the plan yourself, and reload the server"
    hba_loads || fail "$REFUSED" "$hba on ${given[HOST]} has an error. Correct $REPLY"
    before=$(<"$hba")
    # The next look would take lines that were neither checked nor loaded for finished work.
    trap '' HUP INT TERM
    edit_file "$hba" "$1"
    if ! hba_loads; then
        (edit_file "$hba" "$before") || fail 1 "the server on ${given[HOST]} refuses a new line of $hba, which cannot be restored. Correct $REPLY"
        fail "$REFUSED" "the server on ${given[HOST]} refuses a new line of $hba, which stays as it was: $REPLY"
    fi
    if runs; then kill -HUP "$pid"; fi
}

# Each line of HBA has the number of the line before which it goes (0: the end), and the fields of a rule, between tabs. A line that the
# file has already moves there.
extend_hba() {
    local after
    find_hba
    after=$(RULES=${given[HBA]} MARK=$HBA_MARK awk '
        BEGIN {
            count = split(ENVIRON["RULES"], rules, "\n")
            for (i = 1; i <= count; i++) {
                line = rules[i]
                if (!sub(/^[0-9]+\t/, "", line)) continue
                sub(/\t$/, "", line)
                gsub(/\t/, " ", line)
                new[line ENVIRON["MARK"]]
                before[rules[i] + 0] = before[rules[i] + 0] line ENVIRON["MARK"] "\n"
            }
        }
        NR > 1 && (NR in before) && $1 !~ /host/ { exit 1 }
        NR in before { printf "%s", before[NR] }
        !($0 in new) { print }
        END { printf "%s%s", NR ? "" : before[1], before[0] }' "$hba") || fail "$AGAIN" "$hba on ${given[HOST]} has changed since the plan was made"
    replace_hba "$after"
}

add_hba_lines() {
    need_server
    extend_hba
}

# walk_hba PROGRAM: runs awk on the file. `own` is set in init's lines to the rule without its options. A block of 0.3.0 has lines of one
# form, and none that the file had before.
walk_hba() {
    TEXT=${given[TEXT]} MARK=$HBA_MARK FIRST=$hba.before-tanist awk '
        BEGIN { while ((getline line <ENVIRON["FIRST"]) > 0) first[line] }
        { own = ""; is_note = $0 == "# Added by tanist init." }
        $1 ~ /^host/ && $0 ~ ENVIRON["MARK"] "\r?$" && match($0, / [0-9a-fA-F.:]+\/[0-9]+ [a-z0-9-]+/) { own = substr($0, 1, RSTART + RLENGTH - 1) }
        (block == "new" || block == $3) && /^host (all,replication tanist|all all) [^ ]+ (md5|scram-sha-256)$/ && !($0 in first) { own = $0; block = $3 }
        own == "" { block = is_note ? "new" : "" }
        '"$1" "$hba"
}

# TEXT has addresses, or "all".
# shellcheck disable=SC2016 # awk expands it
list_own_hba_lines() {
    need_server
    find_hba
    walk_hba 'own != "" {
        address = words[split(own, words, " ") - 1]
        sub(address ~ /:/ ? "/128$" : "/32$", "", address)
        if (ENVIRON["TEXT"] == "all" || index(" " ENVIRON["TEXT"] " ", " " address " ")) print "tanist: text=" own }'
}

# shellcheck disable=SC2016 # awk expands it
remove_own_hba_lines() {
    local after
    need_server
    find_hba
    after=$(walk_hba '
        is_note { note = $0; next }
        own != "" && index("\n" ENVIRON["TEXT"] "\n", "\n" own "\n") { next }
        { if (own != "" && note != "") print note; note = ""; print }')
    replace_hba "$after"
}
