-- These rows replace pg_authid in roles.sql if the monitor may not read it. They hide passwords.
SELECT oid, rolname, rolcanlogin, rolsuper, rolpassword, rolconnlimit, rolvaliduntil,
    concat_ws(' ', rolname, rolcanlogin, rolsuper, rolconnlimit, rolvaliduntil) AS xmin
FROM pg_roles
