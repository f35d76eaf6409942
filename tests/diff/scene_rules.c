/* The scripts of scene.h. They assume a pool of two connections. Each ends its transactions and pins. */
#include "grammar.h"

/* clang-format off */
#define R(name, text) {name, 1, 0, 0, 0, text}
#define ITEMS "CREATE TABLE item (id serial, v int); INSERT INTO item (v) VALUES (1);"
#define PLPGSQL(head, body) "CREATE FUNCTION " head " LANGUAGE plpgsql AS $$BEGIN " body "; END$$;"

const struct rule scene_rules[] = {
R("item.write", "INSERT INTO item (v) VALUES (@#1-9@)"),
R("item.write", "UPDATE item SET v = v + @#1-9@"),
R("item.read", "SELECT count(*), sum(v) FROM item"),
R("scene.begin", "BEGIN"),
R("scene.begin", "BEGIN READ ONLY"),
R("scene.end", "COMMIT"),
R("scene.end", "ROLLBACK"),
R("scene.hint", ""),
R("scene.hint", "/* tanist: replica */"),
R("scene.node", ""),
R("scene.node", "/* tanist: primary */"),

/* -- More idle sessions are pinned than the pool has connections. -- */
R("pinned.setup", ITEMS),
R("pinned", "a @pinned.by@\nb @pinned.by@\nc @pinned.by@\nd @item.write@\ne @item.read@\n"
            "a @pinned.show@\nb @pinned.show@\nc @pinned.show@\nA DISCARD ALL\nb!login\nc!login\n"),
R("pinned.by", "CREATE TEMP TABLE staging AS TABLE item"),
R("pinned.by", "SELECT pg_advisory_lock_shared(@#1-9@)"),
R("pinned.by", "DECLARE held CURSOR WITH HOLD FOR SELECT @#1-9@"),
R("pinned.show", "SELECT to_regclass('staging'), (SELECT count(*) FROM pg_cursors WHERE is_holdable),"
                 " (SELECT objid FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid())"),

/* -- Functions that use their session are hinted, or are in read_functions: set_config() and listed_*(). -- */
#define VOUCHED(prefix) \
    PLPGSQL(prefix "_set(n text, v text, l bool) RETURNS text", "RETURN CASE n WHEN 'role' THEN set_config('role', v, l)" \
            " ELSE set_config('my.var', v, l) END") \
    PLPGSQL(prefix "_run(q text, OUT r text)", "EXECUTE 'SELECT ' || q INTO r") \
    PLPGSQL(prefix "_claim(k int) RETURNS bool", "RETURN pg_try_advisory_xact_lock(k)") \
    PLPGSQL(prefix "_open(c refcursor) RETURNS refcursor", "OPEN c FOR SELECT 1; RETURN c")
R("vouched.setup", VOUCHED("listed") VOUCHED("hinted")
    "CREATE TABLE note AS SELECT generate_series(1, 9) AS author; ALTER TABLE note ENABLE ROW LEVEL SECURITY;"
    "CREATE POLICY own ON note USING (author::text = current_setting('my.var'));"),
R("vouched", "a @scene.begin@\na SELECT @vouched.local@\na @vouched.show@\nb @vouched.show@\na @vouched.show@\n"
             "a @scene.end@\na @vouched.show@\n"),
R("vouched", "a SELECT @vouched.lasting@\nb @vouched.show@\na @vouched.show@\nA DISCARD ALL\n"),
R("vouched", "a @scene.begin@\na SELECT @vouched.lock@\nb SELECT @vouched.lock@\na @scene.end@\nb SELECT @vouched.lock@\n"),
R("vouched", "a @scene.begin@\na SELECT @vouched.by@_open('c')\na FETCH c\na @scene.end@\n"),
R("vouched.by", "listed"),
R("vouched.by", "/* tanist: replica */ hinted"),
R("vouched.what", "'role', 'r1'"),
R("vouched.what", "'my.var', '@#1-9@'"),
R("vouched.local", "@scene.hint@ set_config(p->>0, p->>1, true)"
                   " FROM json_array_elements('[[\"role\", \"r1\"], [\"my.var\", \"@#1-9@\"]]') p"),
R("vouched.local", "@vouched.by@_set(@vouched.what@, true)"),
R("vouched.local", "@vouched.by@_run('set_' || $$config(@vouched.what@, true)$$)"),
R("vouched.lasting", "@scene.hint@ set_config(@vouched.what@, false)"),
R("vouched.lasting", "@vouched.by@_set(@vouched.what@, false)"),
R("vouched.lasting", "@vouched.by@_run($$set_config(@vouched.what@, false)$$)"),
R("vouched.lasting", "@vouched.by@_run('set_' || $$config('work_mem', '@#5-9@MB', false)$$)"),
R("vouched.lock", "@scene.hint@ pg_try_advisory_xact_lock(1)"),
R("vouched.lock", "@vouched.by@_claim(1)"),
R("vouched.lock", "@vouched.by@_run('pg_try_advisory_xact_lock(1)')"),
R("vouched.show", "SELECT @scene.node@ current_user, current_setting('my.var'), sum(author) FROM app.note"),
R("vouched.show", "SELECT current_setting('work_mem'), sum(author) FROM app.note"),

/* -- The parser or the planner has a notice for a lone write. -- */
R("notices.setup", ITEMS PLPGSQL("folded(i int) RETURNS int IMMUTABLE", "RAISE NOTICE 'folded %', i; RETURN i")),
R("notices", "A INSERT INTO item (v) VALUES (@notices.value@)\n"),
R("notices", "A UPDATE item SET v = @notices.value@ WHERE id = 1 RETURNING v\n"),
R("notices", "a DELETE FROM item WHERE id = @notices.value@\n"),
R("notices.value", "folded(@#1-9@)"),
R("notices.value", "numnode(to_tsquery('english', 'the'))"),
R("notices.value", "(SELECT @#1-9@ AS a_name_that_is_longer_than_the_sixty_three_bytes_which_a_name_can_have)"),

/* -- A deferred trigger asks for the running query. -- */
R("audited.setup", ITEMS "CREATE TABLE audit (n serial, query text@audited.code@); RETURN NULL; END$$;"
    "CREATE CONSTRAINT TRIGGER audit AFTER INSERT OR UPDATE ON item INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION audit();"),
R("audited.code", "@audited.head@current_query()"),
R("audited.code", " DEFAULT current_query()@audited.head@DEFAULT"),
R("audited.head", "); CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN INSERT INTO audit (query) VALUES ("),
R("audited", "A @item.write@\nb TABLE audit ORDER BY n\n"),
R("audited", "a BEGIN\na @item.write@\nA COMMIT\nb TABLE audit ORDER BY n\n"),

/* -- A session sets temp_buffers after others have used temporary tables on both connections. -- */
R("buffers.setup", ITEMS),
R("buffers", "@buffers.spoil@a!login\na @buffers.set@\n@buffers.spoil@a @buffers.show@\n"),
R("buffers", "@buffers.spoil@a!login -c temp_buffers=@#1-7@MB\na @buffers.show@\n"),
R("buffers.spoil", "b BEGIN\nb @buffers.use@\nc @buffers.use@\nb COMMIT\n"),
R("buffers.use", "CREATE TEMP TABLE scratch ON COMMIT DROP AS SELECT 1"),
R("buffers.set", "SET temp_buffers = '@#1-7@MB'"),
R("buffers.set", "SELECT set_config('temp_buffers', '@#1-7@MB', false)"),
R("buffers.show", "UPDATE item SET v = 1 WHERE id = 1 RETURNING current_setting('temp_buffers')"),

/* -- A query is stopped by the process id that its session got at the login. -- */
R("signals.setup", ITEMS),
R("signals", "a!cancel @signals.sleep@\na @item.read@\n"),
R("signals", "a @scene.begin@\na!cancel SELECT @scene.node@ pg_sleep(600)\na @item.read@\na @scene.end@\n"),
R("signals", "b @scene.begin@\na!cancel @signals.sleep@\nb @scene.end@\n"),
R("signals", "a!terminate @signals.sleep@\na!login\na @item.read@\n"),
R("signals.sleep", "SELECT @scene.node@ pg_sleep(600)"),
R("signals.sleep", "UPDATE item SET v = 2 FROM pg_sleep(600)"),

/* -- Replicas have all of a transaction with DDL but its commit. -- */
R("migration.setup", ITEMS),
R("migration", "a @item.write@\na BEGIN\na @migration.ddl@\n!settle\n!pause\na COMMIT\nb @migration.show@\na @migration.show@\n"),
R("migration.ddl", "CREATE INDEX ON item (v)"),
R("migration.ddl", "ANALYZE item"),
R("migration.ddl", "COMMENT ON TABLE item IS '@#1-999@'"),
R("migration.show", "SELECT count(*), obj_description('item'::regclass, 'pg_class'),"
    " (SELECT array_agg(histogram_bounds::text ORDER BY attname) FROM pg_stats WHERE tablename = 'item')"
    " FROM pg_indexes WHERE tablename = 'item'"),

/* -- Stored text is not UTF-8. The database's encoding must allow that. !settle fails if replicas get no reads. -- */
R("bytes.setup", ITEMS "@bytes.define@; CREATE VIEW \"v@bytes.odd@\" AS TABLE item;"),
R("bytes", "a @bytes.define@\n!settle\n!pause\na @item.write@\nb SELECT odd()\n"),
R("bytes.define", "CREATE OR REPLACE FUNCTION odd() RETURNS text STABLE LANGUAGE sql AS"
                  " $$SELECT '@bytes.odd@' || sum(v) /* @bytes.odd@ */ FROM app.item$$"),
R("bytes.odd", "\x81"),
R("bytes.odd", "\xe4"),
R("bytes.odd", "\xff\xfe"),

/* -- An extension reads a table of its own, which no catalog shows. unpack() stands in for its C code. -- */
R("extension.setup", ITEMS "RESET ROLE; CREATE EXTENSION tablefunc SCHEMA app; ALTER EXTENSION tablefunc ADD TABLE app.item;"
    "CREATE FUNCTION app.unpack(text) RETURNS SETOF record IMMUTABLE STRICT LANGUAGE c AS '$libdir/tablefunc', 'crosstab';"
    "SET LOCAL ROLE app; CREATE TABLE front AS SELECT 1;"
    "CREATE VIEW series AS SELECT total FROM front, unpack('SELECT 1, 1, sum(v) FROM item') AS (one int, total int8);"),
R("extension", "!settle\n!pause\na @item.write@\na TABLE series\nb TABLE series\n"),

/* -- Others write before a session asks for its number. The pool must have room for them all. -- */
R("numbers.setup", ITEMS),
R("numbers", "@numbers.drawn@b @numbers.draw@\nc @item.write@\na @numbers.ask@\nb @numbers.ask@\nc @numbers.ask@\n"
             "a!login\nb!login\nC DISCARD ALL\n"),
R("numbers.drawn", "a @numbers.draw@\n"),
R("numbers.drawn", "a BEGIN\na @numbers.draw@\na @scene.end@\n"),
R("numbers.draw", "INSERT INTO item (v) VALUES (@#1-9@)"),
R("numbers.draw", "SELECT nextval('item_id_seq')"),
R("numbers.ask", "SELECT lastval()"),
R("numbers.ask", "SELECT currval('item_id_seq')"),

/* -- Code resets or empties what a session has from its login. -- */
#define RESETS(n) PLPGSQL("code" n "() RETURNS void", "@resets.step@; @resets.step@")
R("resets.setup", RESETS("1") RESETS("2") RESETS("3") RESETS("4") RESETS("5") RESETS("6")),
R("resets", "@resets.start@a @resets.run@\na @resets.show@\nb @resets.show@\n"),
R("resets", "@resets.start@a BEGIN\na @resets.run@\na @resets.show@\na @scene.end@\nb @resets.show@\na @resets.show@\n"),
R("resets.start", "a!login -c my.var=t@#1-3@\na SET my.var = ''\n"),
R("resets.start", "a!login -c my.var=t@#1-3@ -c role=r1\n"),
R("resets.run", "SELECT app.code@#1-6@()"),
R("resets.run", "DO $$BEGIN @resets.step@; @resets.step@; END$$"),
R("resets.step", "RESET @resets.name@"),
R("resets.step", "IF false THEN RESET @resets.name@; END IF"),
R("resets.step", "SET my.var = ''"),
R("resets.step", "PERFORM set_config('my.var', NULL, false)"),
R("resets.name", "ALL"),
R("resets.name", "ROLE"),
R("resets.name", "my.var"),
R("resets.name", "my.list"),
R("resets.show", "SELECT @scene.node@ current_user, current_setting('my.var')"),

/* -- As "buffers", but the transaction already has its backend. -- */
R("late_buffers.setup", ITEMS),
R("late_buffers", "a!login\n@buffers.spoil@"
                  "a BEGIN\na @late_buffers.first@\na @late_buffers.set@\na @buffers.show@\n"
                  "a @scene.end@\na @buffers.show@\n"),
R("late_buffers.first", "@item.read@"),
R("late_buffers.first", "@item.write@"),
R("late_buffers.set", "@buffers.set@"),
R("late_buffers.set", "SET LOCAL temp_buffers = '@#1-7@MB'"),

{0}};
/* clang-format on */
