-- The objects of States.pm. The databases app and twin both have them.
CREATE SCHEMA acme;
CREATE SCHEMA whole;
GRANT USAGE ON SCHEMA acme, whole TO PUBLIC;
ALTER DEFAULT PRIVILEGES GRANT ALL ON TABLES TO PUBLIC;
ALTER DEFAULT PRIVILEGES GRANT ALL ON SEQUENCES TO PUBLIC;

CREATE TABLE visits (n int);
CREATE TABLE orders (round int);
CREATE TABLE letters AS SELECT 'public' AS owner;
CREATE TABLE acme.letters AS SELECT 'acme' AS owner;
CREATE TABLE whole.letters AS SELECT 'whole' AS owner;
CREATE SEQUENCE ids CACHE 50;

CREATE TABLE commands (name, text) AS VALUES ('seed', 'setseed(0.5)'), ('note', $$set_config('stored.note', 'kept', false)$$);
CREATE FUNCTION run_whole(text) RETURNS void LANGUAGE plpgsql AS $$
BEGIN EXECUTE (SELECT concat('SEL', 'ECT ', text) FROM commands WHERE name = $1); END$$;
CREATE FUNCTION run_rest(text) RETURNS void LANGUAGE plpgsql AS $$
DECLARE rest text;
BEGIN EXECUTE 'SELECT text FROM commands WHERE name = $1' INTO rest USING $1; EXECUTE 'SELECT ' || rest; END$$;
CREATE FUNCTION run_joined() RETURNS void LANGUAGE plpgsql AS $$BEGIN EXECUTE 'SELECT set' || 'seed(0.25)'; END$$;

CREATE FUNCTION load_mode(text) RETURNS text SECURITY DEFINER LANGUAGE sql AS $$SELECT set_config('session_replication_role', $1, false)$$;
CREATE FUNCTION shop() RETURNS text STABLE LANGUAGE sql AS $$SELECT current_setting('app.shop', true)$$;

CREATE TABLE bills AS SELECT 19.99 AS amount;
CREATE TABLE acme.bills AS SELECT 4.5::float8 AS amount;
CREATE TABLE whole.bills AS SELECT 7 AS amount;
CREATE TABLE prices (amount int);
CREATE FUNCTION due() RETURNS text LANGUAGE plpgsql AS $$DECLARE b bills%ROWTYPE; BEGIN SELECT * INTO b FROM bills; RETURN b.amount; END$$;
CREATE FUNCTION price(numeric) RETURNS text STABLE LANGUAGE plpgsql AS $$DECLARE p public.prices.amount%TYPE := $1; BEGIN RETURN p; END$$;

CREATE DOMAIN checked AS int;
CREATE VIEW profile AS SELECT text 'harmless' AS note;
CREATE TABLE triggered (n int);
CREATE TABLE defaulted (note text);
CREATE FUNCTION on_insert() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END';
CREATE TRIGGER on_insert BEFORE INSERT ON triggered FOR EACH ROW EXECUTE FUNCTION on_insert();
