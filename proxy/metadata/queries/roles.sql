-- $1 and $2 pair the names of databases and users, in hexadecimal. seen is roles_fingerprint.sql.
-- Each row has that fingerprint, a pair, and its struct identity.
SELECT fingerprint, p.d, p.u, coalesce(r.oid, 0),
    CASE WHEN r.oid IS NULL THEN 1 WHEN NOT r.rolcanlogin THEN 2 WHEN NOT may THEN 3 ELSE 0 END,
    -- A CONNECTION LIMIT above 0 decides no login. It bounds the pool.
    hashtextextended(concat_ws(' ', r.rolcanlogin, r.rolpassword, r.rolvaliduntil < now(), may,
        NOT r.rolsuper AND (r.rolconnlimit = 0 OR b.datconnlimit = 0), b.datallowconn,
        pg_conf_load_time()), 0),
    hashtextextended(concat_ws(' ', b.oid, s1.setconfig, '/', s2.setconfig, '/', s3.setconfig, '/',
        s4.setconfig, '/',
        -- A backend may have logged in between a change and its reversal.
        s1.xmin, s2.xmin, s3.xmin, s4.xmin, '/',
        -- The server's isolation level. If this session's role or database hides it, any reload
        -- may have changed it.
        (SELECT CASE WHEN EXISTS (SELECT FROM pg_db_role_setting, unnest(setconfig) v
                WHERE starts_with(v, name || '=')
                    AND setrole IN (0, quote_ident(session_user)::regrole::oid)
                    AND setdatabase IN (0, (SELECT oid FROM pg_database WHERE datname = current_database())))
            THEN pg_conf_load_time()::text ELSE reset_val END
        FROM pg_settings WHERE name = 'default_transaction_isolation')), 0),
    CASE WHEN r.rolsuper THEN -1 ELSE coalesce(r.rolconnlimit, -1) END,
    CASE WHEN r.rolsuper THEN -1 ELSE coalesce(b.datconnlimit, -1) END
FROM seen LEFT JOIN (unnest($1::text[], $2::text[]) AS p(d, u)
    LEFT JOIN pg_authid r ON p.u = pg_catalog.encode(pg_catalog.decode(
        pg_catalog.replace(r.rolname::text, E'\\', E'\\\\'), 'escape'), 'hex')
    LEFT JOIN pg_database b ON p.d = pg_catalog.encode(pg_catalog.decode(
        pg_catalog.replace(b.datname::text, E'\\', E'\\\\'), 'escape'), 'hex')
    LEFT JOIN pg_db_role_setting s1 ON s1.setdatabase = 0 AND s1.setrole = 0
    LEFT JOIN pg_db_role_setting s2 ON s2.setdatabase = b.oid AND s2.setrole = 0
    LEFT JOIN pg_db_role_setting s3 ON s3.setdatabase = 0 AND s3.setrole = r.oid
    LEFT JOIN pg_db_role_setting s4 ON s4.setdatabase = b.oid AND s4.setrole = r.oid
    CROSS JOIN LATERAL (SELECT has_database_privilege(r.oid, b.oid, 'CONNECT') AS may OFFSET 0) m
) ON true
