-- Returns a row if the backend $1 waits for its replicas, or for the flush that may precede that wait.
-- PostgreSQL keeps a cancel request that comes during the flush, and ends the wait with it.
SELECT FROM pg_catalog.pg_stat_get_activity($1::pg_catalog.int4)
WHERE pg_catalog.lower(wait_event) IN ('syncrep', 'walwrite', 'walsync')
