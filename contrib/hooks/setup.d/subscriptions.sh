# Subscriptions in a major upgrade. Before version 17, pg_upgrade forgets their tables and positions, and disables them. A subscription that
# is enabled without its tables discards all changes, and reports no error. So the upgrade saves and restores tables and positions, as later
# versions of pg_upgrade do.
# shellcheck shell=bash

readonly UNFINISHED_COPIES="
SELECT format('the subscription %I in the database %I is still copying %s. Wait for the end of that', subname, current_database(), min(srrelid::regclass::text))
    FROM pg_subscription_rel JOIN pg_subscription ON oid = srsubid WHERE srsubstate <> 'r' GROUP BY subname"

readonly OWN_SUBSCRIPTIONS='pg_subscription s WHERE subdbid = (SELECT oid FROM pg_database WHERE datname = current_database())'
readonly WITHOUT_TABLES='NOT EXISTS (SELECT FROM pg_subscription_rel WHERE srsubid = s.oid)'

# Prints idempotent statements that restore the subscriptions on the new server. Tables keep their OIDs, and subscriptions do not. ALTER
# SUBSCRIPTION REFRESH cannot replace the INSERT: it needs an enabled subscription, whose worker would discard changes before the refresh.
# A position takes one of the server's replication origins, so a subscription that has none gets none.
readonly SUBSCRIPTION_STATES="
SELECT format(\$\$SELECT pg_replication_origin_advance('pg_' || oid, %2\$L) FROM $OWN_SUBSCRIPTIONS AND subname = %1\$L AND NOT subenabled AND $WITHOUT_TABLES
        AND %2\$L <> '0/0';
    INSERT INTO pg_subscription_rel (srsubid, srrelid, srsubstate)
        SELECT oid, unnest(%3\$L::oid[]), 'r' FROM $OWN_SUBSCRIPTIONS AND subname = %1\$L AND $WITHOUT_TABLES;\$\$,
    subname, coalesce(pg_replication_origin_progress('pg_' || oid, false), '0/0'), ARRAY(SELECT srrelid FROM pg_subscription_rel WHERE srsubid = s.oid))
FROM $OWN_SUBSCRIPTIONS"

readonly DISABLED_SUBSCRIPTIONS="
SELECT format(CASE WHEN $WITHOUT_TABLES THEN 'DO NOT ENABLE the subscription %I, which has no tables and would discard all changes. Create it anew'
    ELSE 'ALTER SUBSCRIPTION %I ENABLE; -- unless you had disabled it' END, subname) FROM $OWN_SUBSCRIPTIONS AND NOT subenabled"

# Saves the subscriptions of `databases`. The files are named by the database's OID, which pg_upgrade preserves.
read_subscriptions() {
    local database text
    rm -f "$state"/subscriptions-* || return
    for database in "${databases[@]}"; do
        text=$(own_sql "$SUBSCRIPTION_STATES" "${database#* }") || return
        [[ ! $text ]] || write_file "$state/subscriptions-${database%% *}" <<<"$text" || return
    done
}

# The subscriptions' positions are final only after the stop, so the old server is started once more, without workers, to read them.
save_subscriptions() {
    local database text
    old_server_options
    LC_ALL=C "$bin/pg_ctl" start -s -t 3600 -D "$data" -l "$state/private.log" -o "-b -p ${given[PORT]} $REPLY" </dev/null >/dev/null 2>&1 && runs ||
        fail 1 "the old server on ${given[HOST]} does not start to show its subscriptions: $(tail -n 3 "$state/private.log")"
    list_databases
    for database in "${databases[@]}"; do
        text=$(own_sql "$UNFINISHED_COPIES" "${database#* }")
        [[ ! $text ]] || fail "$AGAIN" "${text%%$'\n'*}"
    done
    read_subscriptions
    halt INT
}

# Restores what read_subscriptions has saved of `databases`.
restore_subscriptions() {
    local database text
    for database in "${databases[@]}"; do
        [[ -f $state/subscriptions-${database%% *} ]] || continue
        text=$(<"$state/subscriptions-${database%% *}")
        own_sql "$text" "${database#* }" >/dev/null || return
    done
}

# Prints the line that gives the new version as many replication origins as the old one has. Before version 18, max_replication_slots
# limits them. A replica needs them too, for its replay.
origins_setting() {
    local origins
    ((old_major < 18 && new_major >= 18)) || return 0
    origins=$(use_old && setting max_replication_slots) || fail 1 "the old configuration on ${given[HOST]} cannot be read. Correct it"
    ((origins <= 10)) || echo "max_active_replication_origins = $origins"
}
