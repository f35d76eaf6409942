-- The one row says how a new password is stored. scram_iterations is NULL before PostgreSQL 16.
SELECT current_setting('password_encryption'), current_setting('scram_iterations', true)
