-- Returns temp_buffers if the backend takes only that value, '' if it takes any, and else NULL.
-- The handlers keep the refusals out of the server's log. In psql, run this within a transaction.
DO $$
DECLARE
  answer pg_catalog.refcursor := 'tanist_~buffers';
  size pg_catalog.text := '';
BEGIN
  BEGIN
    SET LOCAL temp_buffers = 100;
    SET LOCAL temp_buffers = 101;
  EXCEPTION WHEN invalid_parameter_value THEN
    BEGIN
      size := pg_catalog.set_config('temp_buffers', pg_catalog.current_setting('temp_buffers'), true);
    EXCEPTION WHEN invalid_parameter_value THEN
      size := NULL;
    END;
  END;
  OPEN answer FOR SELECT size;
END $$;
FETCH "tanist_~buffers"
