-- A book is two tables of 40 rows. Its commit number n stores n in row n mod 40 of both, so that number determines every row.
-- The rows are wide, so that a few updates fill a page and the next visitor prunes it.
-- The policy names both custom settings, because a read of one that no code of the database names stays on the primary.
SET ROLE app;
SELECT format('CREATE TABLE %I (id int PRIMARY KEY, v int, expires timestamptz, pad char(350))', name),
       format($$INSERT INTO %I SELECT n, n, 'infinity', '' FROM generate_series(0, 39) n$$, name),
       format('ALTER TABLE %I ENABLE ROW LEVEL SECURITY', name),
       format($$CREATE POLICY tenant ON %I USING ('t' || mod(id, 3) = current_setting('app.tenant', true)
                                              AND current_setting('app.request', true) IS DISTINCT FROM 'refused')$$, name)
FROM unnest('{busy_debit, busy_credit, slow_debit, slow_credit, calm_debit, calm_credit}'::text[]) name \gexec

-- Each session writes only its own row.
CREATE TABLE own AS SELECT n AS id, 0 AS v, ''::char(350) AS pad FROM generate_series(0, 19) n;
ALTER TABLE own ADD PRIMARY KEY (id);

-- A join with this table makes a read expensive. It has 150 rows for each row of a book.
CREATE TABLE item AS SELECT mod(n, 40) AS id FROM generate_series(1, 6000) n;

-- A direct call would keep the read on the primary.
CREATE FUNCTION here() RETURNS int STABLE LANGUAGE sql AS 'SELECT inet_server_port()';
CREATE FUNCTION set_tenant(tenant text) RETURNS text LANGUAGE sql AS $$SELECT set_config('app.tenant', tenant, true)$$;
CREATE FUNCTION count_rows(name text) RETURNS int STABLE LANGUAGE plpgsql AS $$
DECLARE
    n int;
BEGIN
    EXECUTE format('SELECT count(*) FROM %I', name) INTO n;
    RETURN n;
END$$;
SELECT lo_from_bytea(5000, 'large');

GRANT SELECT ON LARGE OBJECT 5000 TO other;
GRANT SELECT, UPDATE ON ALL TABLES IN SCHEMA public TO other;
RESET ROLE;
VACUUM ANALYZE;
