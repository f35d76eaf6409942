-- The rows are the server, and the lines of pg_hba.conf and pg_ident.conf on its disk. In psql,
-- \set reads_files and maps to on or off. The views would need more rights than their functions.
WITH before_16 AS (SELECT NULL::text AS file_name),
rules AS (SELECT r.* FROM before_16,
    LATERAL (SELECT *, file_name AS file FROM pg_hba_file_rules() WITH ORDINALITY) r),
mapped AS (SELECT FROM rules, unnest(options) o WHERE starts_with(o, 'map=')),
\if :reads_files
texts AS (
    SELECT file, number, content FROM (SELECT DISTINCT file FROM rules) f,
    unnest(string_to_array(encode(pg_read_binary_file(coalesce(file, current_setting('hba_file'))),
        'escape'), chr(10))) WITH ORDINALITY t(content, number)),
-- A line belongs to the last rule that has begun in its file. A join, or a slice of an array for
-- each rule, could take quadratic time.
parts AS (
    SELECT *, max(number) FILTER (WHERE rule IS NOT NULL) OVER (PARTITION BY file ORDER BY number) AS start
    FROM (SELECT *, NULL::int8 AS rule FROM texts UNION ALL SELECT file, line_number, NULL, ordinality FROM rules) p),
-- This joins continued lines.
sources AS MATERIALIZED (
    SELECT unnest(array_agg(rule) FILTER (WHERE rule IS NOT NULL)) AS rule,
        regexp_replace(string_agg(content, chr(10) ORDER BY number), $$\\\\\r?\n$$, '', 'g') AS source
    FROM parts GROUP BY file, start),
-- Only the file has these two. The patterns skip quoted text and comments.
hidden(rule, option) AS MATERIALIZED (
    SELECT rule, option FROM sources JOIN (VALUES ('clientname=DN', '"?clientname"?="?DN'),
        ('quoted', '"(all"|same(user|role|group|host|net)"|replication"|[+])')) o(option, pattern)
    ON source ~ ($$^([^#"\n]|"[^"\n]*")*[ \t,]$$ || pattern) WHERE source ~ '"|clientname'),
\endif
lines(n, kind, file, line, v) AS (
    SELECT 0::int8, 'server', CASE WHEN inet_client_addr() IS NOT DISTINCT FROM inet_server_addr()
        THEN concat(host(inet_client_addr())) END, current_setting('server_version_num')::int, ARRAY[
        (date_part('epoch', pg_postmaster_start_time()) * 1e6)::int8::text, pg_backend_pid()::text,
        (date_part('epoch', pg_conf_load_time()) * 1e6)::int8::text, pg_is_in_recovery()::text, (false
\if :reads_files
            OR (pg_stat_file(current_setting('hba_file'), true)).modification > pg_conf_load_time()
            OR EXISTS (TABLE mapped)
            AND (pg_stat_file(current_setting('ident_file'), true)).modification > pg_conf_load_time()
\endif
        )::text, ARRAY(SELECT datname FROM pg_database
            WHERE datname IN ('all', 'sameuser', 'samerole', 'samegroup', 'replication'))::text,
        ARRAY(SELECT rolname FROM pg_roles WHERE rolname = 'all' OR starts_with(rolname, '+'))::text]
    UNION ALL SELECT ordinality, 'rule', file, line_number,
        ARRAY[type, database::text, user_name::text, address, netmask, auth_method,
        -- Options may hold passwords, so only two of them leave the server.
        (ARRAY(SELECT o FROM unnest(options) o WHERE split_part(o, '=', 1) IN ('map', 'clientcert'))
\if :reads_files
            -- These subqueries do not depend on the rule, so each runs once and is hashed.
            || CASE WHEN ordinality IN (SELECT rule FROM hidden WHERE option <> 'quoted') THEN ARRAY['clientname=DN'] END
            || CASE WHEN ordinality IN (SELECT rule FROM hidden WHERE option = 'quoted') THEN ARRAY['quoted'] END
\endif
        )::text] FROM rules
\if :maps
    -- PostgreSQL runs without pg_ident.conf, but the function fails. So it runs only if a rule needs it.
    UNION ALL SELECT m.* FROM before_16, LATERAL (
        SELECT ordinality, 'map', file_name, line_number, ARRAY[map_name, sys_name, pg_username]
        FROM pg_ident_file_mappings() WITH ORDINALITY WHERE EXISTS (TABLE mapped)) m
\endif
\if :reads_files
    UNION ALL SELECT 0, 'source', NULL, 0, NULL
\endif
    UNION ALL SELECT 1, 'crl', NULL, 0, NULL
    WHERE concat(current_setting('ssl_crl_file'), current_setting('ssl_crl_dir', true)) <> ''
        AND EXISTS (SELECT FROM rules WHERE options::text ~ 'clientcert='))
-- The files hold bytes in no particular encoding, so all values travel in hexadecimal.
SELECT h[1], h[2], h[3], h[4], h[5], h[6], h[7], h[8], h[9], h[10] FROM lines, LATERAL (
    SELECT pg_catalog.array_agg(encode(decode(replace(c, E'\\', E'\\\\'), 'escape'), 'hex') ORDER BY i) AS h
    FROM pg_catalog.unnest(pg_catalog.array_cat(ARRAY[kind, file, line::text], v))
        WITH ORDINALITY u(c, i)) hex
ORDER BY n, kind
