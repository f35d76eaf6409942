-- The backends of a node that run a statement, have a transaction, or block another backend.
-- Of a waiter's blockers, `nearest` follows one, if possible one that does not wait itself. That
-- makes trees, whose roots are those to blame. `blocks` counts the waiters in the tree of a root.
-- The process id 0 is a prepared transaction. Before version 14 a lock has no waitstart, and the
-- statement's start stands in for it.
WITH RECURSIVE backend AS MATERIALIZED (
    SELECT * FROM pg_catalog.pg_stat_activity WHERE pid <> pg_catalog.pg_backend_pid()
), lock_start AS MATERIALIZED (
    SELECT pid, pg_catalog.min((pg_catalog.to_jsonb(l) ->> 'waitstart')::pg_catalog.timestamptz) AS since
    FROM pg_catalog.pg_locks l WHERE NOT granted GROUP BY pid
), waiter AS MATERIALIZED (
    -- A full join is never a nested loop. The operator = would let the planner make it a left join.
    SELECT pid, pg_catalog.pg_blocking_pids(pid) AS blockers, COALESCE(since, query_start) AS since
    FROM backend FULL JOIN lock_start USING (pid) WHERE wait_event_type IS NOT DISTINCT FROM 'Lock'
), edge AS MATERIALIZED (
    -- In a queue, each waiter is blocked by all that are ahead. Only the four that are named go on.
    SELECT pid, blocker, place FROM waiter, pg_catalog.unnest(ARRAY(
        SELECT blocker FROM pg_catalog.unnest(blockers) blocker GROUP BY blocker
        ORDER BY blocker IN (SELECT pid FROM waiter), blocker LIMIT 4)) WITH ORDINALITY head(blocker, place)
), nearest AS (
    SELECT pid, blocker FROM edge WHERE place = 1
), tree(pid, root) AS (
    SELECT pid, blocker FROM nearest WHERE blocker NOT IN (SELECT pid FROM waiter)
    UNION
    SELECT nearest.pid, tree.root FROM nearest JOIN tree ON nearest.blocker = tree.pid
), blame AS (
    SELECT root AS pid, pg_catalog.count(*) AS blocks, pg_catalog.min(since) AS since
    FROM tree JOIN waiter USING (pid) GROUP BY root
), named AS (
    SELECT pid, pg_catalog.string_agg(blocker::pg_catalog.text, ' ' ORDER BY place) AS blockers
    FROM edge GROUP BY pid
), involved AS (
    SELECT pid FROM edge UNION SELECT pg_catalog.unnest(blockers) FROM waiter
)
SELECT pid, involved.pid IS NOT NULL,
    CASE WHEN state NOT LIKE 'idle%' THEN wait_event_type || ':' || wait_event END,
    named.blockers, COALESCE(blame.blocks, 0),
    (1000 * EXTRACT(epoch FROM pg_catalog.clock_timestamp() - blame.since))::pg_catalog.int8,
    datname, usename,
    CASE WHEN pid = 0 THEN 'prepared transaction' WHEN backend_type = 'client backend' THEN application_name ELSE backend_type END,
    CASE WHEN client_port = -1 THEN 'unix' ELSE pg_catalog.host(client_addr) END, NULLIF(client_port, -1), state,
    (1000 * EXTRACT(epoch FROM pg_catalog.clock_timestamp() - state_change))::pg_catalog.int8,
    (1000 * EXTRACT(epoch FROM pg_catalog.clock_timestamp() - xact_start))::pg_catalog.int8,
    query
FROM backend FULL JOIN involved USING (pid) LEFT JOIN named USING (pid) LEFT JOIN blame USING (pid)
WHERE involved.pid IS NOT NULL OR backend_type = 'client backend' AND state <> 'idle'
