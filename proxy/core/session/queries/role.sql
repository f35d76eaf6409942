SELECT '?role',''
WHERE current_user OPERATOR(pg_catalog.<>)
    CASE WHEN pg_catalog.current_setting('role') OPERATOR(pg_catalog.=) 'none' THEN session_user
    ELSE pg_catalog.current_setting('role')::pg_catalog.name END
  OR session_user OPERATOR(pg_catalog.<>) pg_catalog.current_setting('session_authorization')::pg_catalog.name
