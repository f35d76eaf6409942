-- Returns the role $1 and those that it is a member of. pg_has_role() would name all for a superuser.
WITH RECURSIVE roles(id) AS (SELECT oid FROM pg_roles WHERE rolname = $1
    UNION SELECT roleid FROM pg_auth_members JOIN roles ON member = id)
SELECT pg_get_userbyid(id) FROM roles
