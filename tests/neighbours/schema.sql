-- A book is two tables of 40 rows. Its commit number n stores n in row n mod 40 of both, so that number determines every row.
-- The rows are wide, so that a few updates fill a page and the next visitor prunes it.
-- The policy names both custom settings, because a read of one that no code of the database names stays on the primary.
-- The tables of `slow` have an empty partition, and the policy of `calm` calls a function that reads an empty table.
-- Those of `wide` have 200 empty partitions above their rows.
-- Only a subscription writes `subscribed`, and only the direct writer `imported`.
-- The table indexed_debit has so many more rows below its 40 that a lookup uses an index.
SET ROLE app;
CREATE TABLE banned (tenant text);
CREATE FUNCTION my_tenant() RETURNS text STABLE SECURITY DEFINER LANGUAGE sql
    AS $$SELECT current_setting('app.tenant', true) EXCEPT SELECT tenant FROM banned$$;
SELECT format('CREATE TABLE %I (id int PRIMARY KEY, v int, expires timestamptz, pad char(350), since timestamptz)' ||
              CASE WHEN name ~ 'slow|wide' THEN ' PARTITION BY RANGE (id);
                  CREATE TABLE %1$s_old PARTITION OF %1$I FOR VALUES FROM (MINVALUE) TO (0);
                  CREATE TABLE %1$s_new PARTITION OF %1$I FOR VALUES FROM (0) TO (40)' ELSE '' END, name),
       format($$INSERT INTO %I SELECT n, n, 'infinity', '', '-infinity' FROM generate_series(0, 39) n$$, name),
       format('ALTER TABLE %I ENABLE ROW LEVEL SECURITY', name),
       format($$CREATE POLICY tenant ON %I USING ('t' || mod(id, 3) = %s
                                              AND current_setting('app.request', true) IS DISTINCT FROM 'refused')$$, name,
              CASE WHEN name ~ 'calm' THEN '(SELECT my_tenant())' ELSE $$current_setting('app.tenant', true)$$ END)
FROM unnest('{busy_debit, busy_credit, slow_debit, slow_credit, calm_debit, calm_credit, wide_debit, wide_credit,
    subscribed_debit, subscribed_credit, imported_debit, imported_credit, indexed_debit, indexed_credit}'::text[]) name \gexec
INSERT INTO indexed_debit SELECT n, n FROM generate_series(-3000, -1) n;
SELECT format('CREATE TABLE %s_p%s PARTITION OF %1$I FOR VALUES FROM (%2$s) TO (%s)', name, n, n + 1)
FROM unnest('{wide_debit, wide_credit}'::text[]) name, generate_series(100, 299) n \gexec

-- Each session writes only its own row.
CREATE TABLE own AS SELECT n AS id, 0 AS v, ''::char(350) AS pad FROM generate_series(0, 19) n;
ALTER TABLE own ADD PRIMARY KEY (id);

-- A loader empties this table and fills it anew.
CREATE TABLE stock AS SELECT 0 AS delivery FROM generate_series(1, 100);

-- A join with this table makes a read expensive. It has 150 rows for each row of a book.
CREATE TABLE item AS SELECT mod(n, 40) AS id FROM generate_series(1, 6000) n;

SELECT format($f$CREATE FUNCTION %s_total(left_out bigint, OUT n bigint, OUT debit bigint, OUT credit bigint, OUT expires timestamptz)
STABLE LANGUAGE plpgsql AS $$
BEGIN
    SELECT count(*), sum(d.v), 'infinity' INTO n, debit, expires FROM item JOIN %1$s_debit d USING (id) WHERE d.id <> left_out;
    SELECT sum(c.v) INTO credit FROM item JOIN %1$s_credit c USING (id) WHERE c.id <> left_out;
END$$$f$, book)
FROM unnest('{busy, slow, calm, wide, subscribed, imported, indexed}'::text[]) book \gexec

-- A direct call would keep the read on the primary.
CREATE FUNCTION here() RETURNS int STABLE LANGUAGE sql AS 'SELECT inet_server_port()';
CREATE FUNCTION takes(milliseconds bigint) RETURNS boolean STABLE LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(milliseconds / 1000.0); RETURN true; END';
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
