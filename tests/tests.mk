# Tests, benchmarks and lints; a part of the Makefile. doc/testing.md says what each target proves.
#
# Variables: TESTS=tests/t/100_wire.t or a group of tests/schedule (for e2e)   E2E_JOBS=files at once
#            SIM_SEEDS=1000 or SEEDS=1..1000 (for sim)   T=seconds of each fuzz target   FUZZ="session etcd" (default: all)
#            PG_CONFIG=that of the server to test with (default: see contrib/demo/pg-bindir)
#            STRICT_SKIPS=1 (a skip that tests/skips does not list is a failure)

# ---- Test programs ---------------------------------------------------------------------------------------------

# Each of these folders of tests/ is one program.
PROGRAMS := sim consistency diff soak chaos store terms wal
UNIT_SRC := $(wildcard tests/unit/test_*.c)
UNIT_HELP_SRC := $(filter-out $(UNIT_SRC),$(wildcard tests/unit/*.c))
FUZZ_SRC := $(wildcard tests/fuzz/fuzz_*.c)
HEADERS := $(call below,replication proxy,h) $(wildcard tests/*/*.h)
C_FILES := $(PURE_SRC) $(SHELL_SRC) $(filter-out tests/bench/% tests/drivers/%,$(wildcard tests/*/*.c)) $(HEADERS)

PROGRAM_BIN := $(addprefix $(B)/,$(PROGRAMS))
UNIT_BIN := $(patsubst tests/unit/%.c,$(B)/unit/%.t,$(UNIT_SRC))
FUZZ ?= $(patsubst tests/fuzz/fuzz_%.c,%,$(FUZZ_SRC))
FUZZ_BIN := $(FUZZ:%=$(B)/fuzz/fuzz_%)
T ?= 20

# The whole product but main(). A test program gets the objects that it needs; a function that it defines itself replaces the product's,
# as long as it needs nothing else of that file.
LIB := $(B)/libtanist.a
$(LIB): $(B)/objects
	$(Q)rm -f $@ && ar rcsT $@ $$(grep -v '/proxy/main\.o$$' $<)

# An edit of the product links two hundred small programs again. gold does that faster than ld, lld and mold.
TEST_LINKER := $(if $(filter-out address,$(SAN)),,$(shell $(CC) -fuse-ld=gold -Wl,--version >/dev/null 2>&1 && echo -fuse-ld=gold))

# The targets that follow an edit use all cores, unless make was given -j.
ifeq ($(MAKELEVEL)$(filter-out build-tests unit sim e2e lint,$(or $(MAKECMDGOALS),all)),0)
MAKEFLAGS += $(JOBS)
endif

define link-test
@mkdir -p $(@D)
$(call say,LINK,$@)
$(Q)$(CC) $(TEST_LINKER) $(ALL_LDFLAGS) -o $@ $(filter %.o,$^) $(LIB) $(TEST_LIBS) $(PKG_LIBS)
endef

# The daemon from the same objects, but without the slow link of LTO. Tests run it while $(B)/tanist is outdated (tests/lib/TestEnv.pm).
QUICK := $(B)/quick/tanist
$(QUICK): $(call obj,proxy/main.c) $(LIB)
	$(link-test)

$(B)/unit/%.t: $(B)/tests/unit/%.o $(call obj,$(UNIT_HELP_SRC)) $(LIB)
	$(link-test)

$(B)/unit/bench_%: $(B)/tests/bench/bench_%.o $(LIB)
	$(link-test)

$(B)/bench_network: $(B)/tests/bench/bench_network.o $(LIB)
	$(link-test)

$(B)/fuzz/%: $(B)/tests/fuzz/%.o $(LIB)
	$(link-test)

$(PROGRAM_BIN) $(B)/classify_oracle: $(LIB)
	$(link-test)

# The daemon with the switches of proxy/context/test_switches.h. It is never installed.
$(B)/tanist-test: private TEST_LIBS += -Wl,--wrap=graph_add_row,--wrap=last_writes_announce,--wrap=last_writes_finish
$(B)/tanist-test: private TEST_LIBS += -Wl,--wrap=positions_after,--wrap=cutoff_check,--wrap=commit_effect_local,--wrap=gate_judge
$(B)/tanist-test: private TEST_LIBS += -Wl,--wrap=locked_relations_lock_sql,--wrap=txn_send_begin
$(B)/tanist-test: private TEST_LIBS += $(call wraps,tests/switches/routing_switches.c tests/switches/test_switches.c)
$(B)/tanist-test: $(call obj,proxy/main.c $(wildcard tests/switches/*.c)) $(LIB)
	$(link-test)

# The linker replaces each function that WRAP() names in the files $(1).
wraps = $(shell sed -n 's/^WRAP(\([a-z0-9_]*\)).*/-Wl,--wrap=\1/p' $(1))

# The simulator runs replication/cluster on models of all that lies below it (tests/sim/daemon.h).
$(B)/sim: private TEST_LIBS += $(call wraps,$(wildcard tests/sim/*.c))

# These run the daemon between fake clients and nodes (tests/fuzz/script.h).
FUZZ_DAEMON_SRC := $(filter-out $(FUZZ_SRC),$(wildcard tests/fuzz/*.c))
FUZZ_DAEMON_BIN := $(B)/fuzz/fuzz_session $(B)/fuzz/fuzz_takeover
$(FUZZ_DAEMON_BIN): private TEST_LIBS += $(call wraps,$(FUZZ_DAEMON_SRC))
$(FUZZ_DAEMON_BIN): $(call obj,$(FUZZ_DAEMON_SRC))

$(foreach p,$(PROGRAMS),$(eval $(B)/$(p): $(call obj,$(wildcard tests/$(p)/*.c))))
$(B)/classify_oracle: $(B)/tests/oracle/classify_oracle.o
$(B)/unit/test_history.t: $(B)/tests/consistency/history.o

$(UNIT_BIN): TEST_LIBS += -lcmocka
$(UNIT_BIN): private TEST_LIBS += $(call wraps,tests/unit/$(basename $(@F)).c)
$(FUZZ_BIN): TEST_LIBS += -fsanitize=fuzzer
# libpg_query is PostgreSQL's own grammar: the oracle for our classification, in tests only.
$(B)/unit/test_classify_oracle.t $(B)/classify_oracle: TEST_LIBS += -lpg_query

# ---- Tests -----------------------------------------------------------------------------------------------------

export TANIST_BUILD := $(abspath $(B))
# Files, or groups of tests/schedule. About E2E_JOBS of them run at once (default: one more than there are cores).
TESTS ?= all
RUN_E2E = tests/tools/run-e2e $(if $(E2E_JOBS),--jobs $(E2E_JOBS))
PROVE_SKIPS := PERL5LIB=tests/lib$${PERL5LIB:+:$$PERL5LIB} prove --harness SkipHarness
# SIM_SEEDS=1000 is short for SEEDS=1..1000. A fixed range gets tuned to, so long runs use sim-fresh.
SEEDS ?= 1..$(or $(SIM_SEEDS),1000)

# What a sanitizer finds must fail the test that met it.
export ASAN_OPTIONS ?= detect_leaks=1:abort_on_error=0:exitcode=99:detect_stack_use_after_return=1
export UBSAN_OPTIONS ?= print_stacktrace=1:exitcode=99
export TSAN_OPTIONS ?= exitcode=99:halt_on_error=0:second_deadlock_stack=1

check: deps-check ## build, unit tests, simulator, and end-to-end tests of the main job
	@$(MAKE) --no-print-directory $(JOBS) all build-tests
	@$(MAKE) --no-print-directory $(JOBS) -O sim unit lint-quick SIM_SEEDS=$(or $(SIM_SEEDS),200)
	@$(MAKE) --no-print-directory e2e TESTS=check

check-all: deps ## every end-to-end test but those of check-hosts, in parallel
	@$(MAKE) --no-print-directory $(JOBS) all build-tests
	@$(MAKE) --no-print-directory e2e TESTS=all

check-slow: ## the long end-to-end tests, and the simulator with its planted bugs (50 minutes)
check-hosts: ## hosts in containers, the package, the browser, real pgbouncer and Patroni (75 minutes)
check-tools: ## clang and its analyzer, the sanitizers, the fuzzers' inputs (20 minutes)
check-slow check-hosts check-tools: deps
	@tests/tools/slow-target $@

which-checks: ## name the slow targets that the changes since a commit call for (SINCE=the upstream branch)
	@$(QUEUES) tests/tools/which-checks '$(or $(SINCE),$(shell git merge-base '@{upstream}' HEAD 2>/dev/null))'

# The end-to-end runs of CI and of the slow targets, in the words of tests/tools/run-e2e. A queue has several parts, so that no core idles
# while one of them ends. lint-schedule proves that the four leave out nothing of QUEUE_ALL.
FIND_PG18 = newest=$$(tests/tools/server-version 18 $(SERVER_CACHE))
ON_PG18 = pg18: PG_CONFIG=$$newest LIVED_IN=1
QUEUE_QUICK = $(ON_PG18) versions ^slow rest: quick ^check ^versions
QUEUE_ASAN_QUICK = $(ON_ASAN) $(TESTS_ASAN_QUICK)
QUEUE_CI = check $(QUEUE_QUICK) $(QUEUE_ASAN_QUICK)
QUEUE_SLOW = $(ON_PG18) versions ^quick rest: slow ^versions
QUEUE_HOSTS = release
QUEUE_TOOLS = $(E2E_ASAN) $(addprefix ^,$(TESTS_ASAN_QUICK)) $(E2E_TSAN)
QUEUE_ALL = release $(E2E_ASAN) $(E2E_TSAN) $(ON_PG18) versions rest: all ^check ^versions
QUEUES = $(foreach q,CI SLOW HOSTS TOOLS ALL,QUEUE_$(q)='$(QUEUE_$(q))')

e2e-quick: all build-tests
	@$(FIND_PG18) && $(RUN_E2E) $(QUEUE_QUICK)

e2e-slow: all build-tests
	@$(FIND_PG18) && $(RUN_E2E) $(QUEUE_SLOW)

e2e-hosts: all build-tests deps-page
	@$(RUN_E2E) $(QUEUE_HOSTS)

e2e-tools: asan-build tsan-build
	@$(RUN_E2E) $(QUEUE_TOOLS)

# For a CI with an hour to spare: all runs that `make check` leaves, in one queue.
e2e-ci: all build-tests deps-page asan-build tsan-build
	@$(FIND_PG18) && $(RUN_E2E) $(QUEUE_ALL)

check-upgrade: all ## the last release, built from git, is taken over by this one
	tests/release/check-upgrade

check-musl: ## the daemon compiles and links with musl
	tests/release/check-musl

check-arm64: ## the daemon is cross-built for arm64, and the unit tests pass under qemu
	tests/release/check-arm64

# PostgreSQL 13 to 16 need micromamba.
check-release: deps deps-page deps-drivers ## package, browser, real pgbouncer and Patroni, other versions of PostgreSQL, drivers, long runs (hours)
	@$(MAKE) --no-print-directory $(JOBS) all build-tests $(B)/classify_oracle
	@tests/release/check-release

build-tests: $(QUICK) $(B)/tanist-test $(UNIT_BIN) $(PROGRAM_BIN) ## build all that tests run, without LTO

unit: $(UNIT_BIN) ## build and run the unit tests
	@$(PROVE_SKIPS) -j$$(nproc) --exec tests/tools/run-unit $(UNIT_BIN)

# Sanitizers learn nothing from planted bugs, and these take longest.
sim: $(B)/sim ## run the failover simulator over SEEDS (SIM_OPTIONS=--no-bugs: without the planted bugs)
	$(B)/sim $(if $(SAN),,--tap) --seeds $(SEEDS) $(SIM_OPTIONS)

sim-fresh: $(B)/sim ## the same for a long run, whose first seed is drawn anew (RUNS=20000)
	$(B)/sim --go-on --fresh $(or $(RUNS),20000)

# The files of the group release install the released binary.
e2e: $(QUICK) $(B)/tanist-test $(filter-out $(B)/sim,$(PROGRAM_BIN)) ## end-to-end tests on real servers (TESTS=... for some)
	@! $(RUN_E2E) --list $(TESTS) | grep -qFf <($(RUN_E2E) --list release) || $(MAKE) --no-print-directory all
	@$(RUN_E2E) $(TESTS)

schedule: TESTS = untimed
schedule: RUN_E2E += --record
schedule: e2e ## run the end-to-end tests that have no times, and write these into tests/schedule (TESTS=all renews all)

# Servers of other versions come from other releases of Debian and are kept outside the tree.
SERVER_CACHE ?= $(or $(XDG_CACHE_HOME),/var/tmp)/tanist-servers-$(shell id -un)

check-version: PG ?= 18
check-version: ## the end-to-end tests on another PostgreSQL (PG=18; TESTS=versions: failover and routing)
	@config=$$(tests/tools/server-version $(PG) $(SERVER_CACHE)) && \
	$(MAKE) --no-print-directory e2e TESTS="pg$(PG): PG_CONFIG=$$config $(TESTS)"

diff: $(QUICK) $(B)/tanist-test $(B)/diff ## the differential tester (DIFF_STATEMENTS=10000 DIFF_LAGGING=2500 DIFF_SEED=1 DIFF_OPTIONS='...' DIFF_SECONDS=n)
	TANIST_TEST_MAX=7200 prove -I tests/lib --timer -v tests/t/240_differential.t

diff-wrapped: $(QUICK) $(B)/tanist-test $(B)/diff ## the same with statements inside of functions, triggers and views (DIFF_STATEMENTS=50000, and as many with lag)
	DIFF_STATEMENTS=$(or $(DIFF_STATEMENTS),50000) TANIST_TEST_MAX=7200 prove -I tests/lib --timer -v tests/t/240_differential_wrapped.t

diff-shared: $(QUICK) $(B)/tanist-test $(B)/diff ## the same for many sessions at once, whose reads share connections (DIFF_SHARED=300000 DIFF_SEED=1)
	DIFF_SHARED=$(or $(DIFF_SHARED),300000) TANIST_TEST_MAX=7200 prove -I tests/lib --timer -v tests/t/243_differential_shared.t

diff-neighbours: $(QUICK) ## transactions of real drivers beside writers, vacuum, migrations and lag, and the state of sessions (TRANSACTIONS=100000 ROUNDS=200 SEED=1; DIRECT=1: without tanist)
	NEIGHBOURS_TRANSACTIONS=$(or $(TRANSACTIONS),100000) NEIGHBOURS_ROUNDS=$(or $(ROUNDS),200) NEIGHBOURS_SEED=$(SEED) NEIGHBOURS_DIRECT=$(DIRECT) \
	  TANIST_TEST_MAX=14400 prove -I tests/lib --timer -v tests/t/244_differential_neighbours.t tests/t/244_neighbours_state.t

check-consistency: $(QUICK) $(B)/tanist-test $(B)/consistency ## the consistency checker with a million reads through two tanists, and for each level (READS=... ONLY=332)
	TANIST_CONSISTENCY_READS=$(or $(READS),1000000) TANIST_TEST_MAX=7200 prove -I tests/lib --timer -v \
	  $(filter tests/t/$(ONLY)%,$(wildcard tests/t/332_history_*.t) tests/t/330_consistency.t tests/t/331_acknowledged_history.t)

soak: all $(B)/soak ## many clients on twenty servers (SOAK_SECONDS=600 SOAK_CLIENTS=1000)
	prove -I tests/lib --timer -v tests/soak/run :: $(or $(SOAK_SECONDS),600) $(or $(SOAK_CLIENTS),1000) $(SOAK_SEED)

chaos: all $(B)/chaos ## faults at random on real servers under load (FAULTS=200 SEED=1 NODES=3 MODE=quorum|async CHAOS_OPTIONS='...')
	TANIST_TEST_MAX=14400 prove -I tests/lib --timer -v tests/chaos/run :: --faults $(or $(FAULTS),200) --seed $(or $(SEED),1) \
	  --nodes $(or $(NODES),3) --mode $(or $(MODE),quorum) $(CHAOS_OPTIONS)

chaos-members: all $(B)/chaos ## the same with several tanists that agree by etcd (FAULTS=20 SEED=1 NODES=3 MODE=quorum|async CHAOS_OPTIONS='...')
	TANIST_TEST_MAX=14400 prove -I tests/lib --timer -v tests/chaos/members :: --faults $(or $(FAULTS),20) --seed $(or $(SEED),1) \
	  --nodes $(or $(NODES),3) --mode $(or $(MODE),quorum) $(CHAOS_OPTIONS)

chaos-power: $(QUICK) $(B)/chaos ## stories of power loss on three hosts; needs root (STORIES=16 SEED=1 TANIST_BUILD=... CHAOS_OPTIONS='...')
	prove --timer -v tests/chaos/power :: $(if $(STORIES),--stories $(STORIES)) --seed $(or $(SEED),1) $(CHAOS_OPTIONS)

check-hiccups: $(QUICK) $(B)/chaos ## every cell of the table of hiccups; check-slow plays one length of each hiccup
	prove -I tests/lib --timer -j2 tests/t/656_hiccups_*.t :: .

check-drivers: deps deps-drivers all ## programs of many drivers and ORMs, directly and through tanist (DRIVERS="jdbc php")
	$(PROVE_SKIPS) --timer tests/drivers/run $(if $(DRIVERS),:: $(DRIVERS))

# Sanitized builds are compiled for one run, which -O2 would not repay.
THREADED_UNITS := $(basename $(notdir $(shell grep -l 'pthread_create\|uv_thread_create\|loop_start' $(UNIT_SRC))))
# With calls in place of inline checks, ASan's build takes a third less time.
WITH_ASAN = SAN=address B=$(B)-address CFLAGS='-Og -g1 $(call cc-option,--param=asan-instrumentation-with-call-threshold=0)'
WITH_TSAN := SAN=thread B=$(B)-thread CFLAGS='-Og -g1' UNIT_BIN='$(THREADED_UNITS:%=$(B)-thread/unit/%.t)'
ON_ASAN = asan: TANIST_BUILD=$(TANIST_BUILD)-address $(SAN_DIFF)
E2E_ASAN = $(ON_ASAN) $(TESTS_SAN) $(TESTS_ASAN)
E2E_TSAN = tsan: TANIST_BUILD=$(TANIST_BUILD)-thread $(SAN_DIFF) $(TESTS_SAN) $(TESTS_TSAN)

asan-build:
	$(MAKE) $(JOBS) $(WITH_ASAN) all build-tests

asan-unit: asan-build
	$(MAKE) $(WITH_ASAN) unit sim SEEDS=1..100

asan: asan-unit ## unit tests and some end-to-end tests under address and undefined sanitizers
	@$(RUN_E2E) $(E2E_ASAN)

# CI's share of that.
asan-quick: asan-quick-unit asan-quick-e2e

asan-quick-unit: asan-build
	$(MAKE) $(WITH_ASAN) unit

asan-quick-e2e: asan-build
	@$(RUN_E2E) $(QUEUE_ASAN_QUICK)

tsan-build:
	$(MAKE) $(JOBS) $(WITH_TSAN) PROGRAMS='$(filter-out sim,$(PROGRAMS))' all build-tests

tsan-unit: tsan-build
	$(MAKE) $(WITH_TSAN) unit

tsan: tsan-unit ## the unit tests that have threads, and other end-to-end tests, under the thread sanitizer
	@$(RUN_E2E) $(E2E_TSAN)

memcheck: all ## the short end-to-end run under valgrind
	TANIST_WRAPPER="valgrind -q --leak-check=full --show-leak-kinds=definite --errors-for-leak-kinds=definite --error-exitcode=99" \
	$(MAKE) e2e TESTS="$(TESTS_SAN)"

# The short end-to-end test of the sanitizer runs: start-up, sessions, load, a switchover, a failover, malformed input.
TESTS_SAN ?= $(wildcard tests/t/000_build.t tests/t/002_smoke.t tests/t/100_wire.t)
# And what keeps most for a session: its settings, names, transactions that move between nodes, commits in doubt, random statements. Shared
# out, so that the runs stay short. Logins are there because they cross threads and outlive their clients.
TESTS_ASAN ?= $(patsubst %,tests/t/%.t,102_fake_node 115_server_password 118_cert_peer 212_session 153_last_requests 214_transaction_node 240_differential 291_failed_copy 338_acknowledged 340_session_settings 342_plain_sets 347_unconfirmed_reads 470_commit_resolution)
TESTS_TSAN ?= $(patsubst %,tests/t/%.t,115_server_password 117_server_hba 122_tls_renewal 123_guessing 212_session 214_names 240_differential 348_streamed_tables 361_rule_limits 470_commit_resolution)
TESTS_ASAN_QUICK = $(TESTS_SAN) tests/t/240_differential.t
SAN_DIFF := DIFF_STATEMENTS=$(or $(DIFF_STATEMENTS),750) DIFF_LAGGING=$(or $(DIFF_LAGGING),250)

fuzz: ## run each fuzz target for T seconds from its corpus (FUZZ="session etcd" for some)
	$(MAKE) $(JOBS) SAN=fuzz fuzz-build
	$(MAKE) SAN=fuzz fuzz-run

# With the daemon, so that check-tools has clang compile and link every file without a build of its own.
fuzz-build: all $(FUZZ_BIN)

# The entropic schedule of libFuzzer 14 would take two thirds of the time of a target as large as the daemon.
fuzz-run: $(FUZZ_BIN)
	@for f in $(FUZZ_BIN); do n=$${f##*/fuzz_}; mkdir -p $(B)/corpus/$$n $(B)/crash; \
	  echo "== $$n"; $$f -entropic=0 -max_total_time=$(T) -timeout=5 -rss_limit_mb=1024 -print_final_stats=1 \
	  $$(ls tests/fuzz/$$n.dict 2>/dev/null | sed 's/^/-dict=/') -artifact_prefix=$(B)/crash/$$n- $(B)/corpus/$$n $$(ls -d tests/fuzz/corpus/$$n 2>/dev/null) \
	  >$(B)/fuzz-$$n.log 2>&1 || { tail -40 $(B)/fuzz-$$n.log; exit 1; }; \
	  grep -E 'number_of_executed_units' $(B)/fuzz-$$n.log; done

# Regression of the seed corpora only, without new input.
WITH_SEEDS := SAN=fuzz B=$(B)-seeds CFLAGS='-O0 -g1'

fuzz-seeds-build:
	$(MAKE) $(JOBS) $(WITH_SEEDS) fuzz-build

fuzz-seeds: fuzz-seeds-build
	$(MAKE) $(WITH_SEEDS) fuzz-seeds-run

fuzz-seeds-run: $(FUZZ_BIN)
	@for f in $(FUZZ_BIN); do n=$${f##*/fuzz_}; echo "== $$n"; $$f -entropic=0 -runs=0 tests/fuzz/corpus/$$n 2>&1 | tail -1; \
	  test $${PIPESTATUS[0]} = 0 || exit 1; done

cov: ## branch coverage of the pure folders by the unit tests (gcov)
	$(MAKE) SAN=cov CC=gcc unit
	@for f in $(PURE_SRC); do gcov -b -n -o $(B)-cov/$$f $(B)-cov/$${f%.c}.o 2>/dev/null | \
	  awk -v f=$$f '/^File/ {on = index($$0, f)} /^$$/ {on = 0} on && /^(Lines|Branches) executed/ {printf "%s ", $$0} END {print f}'; done

# PostgreSQL's suites are fetched at test time and kept outside the tree. About four minutes on two idle cores.
REGRESS_CACHE ?= $(or $(XDG_CACHE_HOME),/var/tmp)/tanist-regress-$(shell id -un)
REGRESS_ARGS ?=

check-regress: all ## PostgreSQL's own regression and isolation suites through tanist (REGRESS_ARGS="--suite core", REGRESS_SERVER=installed)
	@dir=$$(tests/regress/fetch $(REGRESS_CACHE)) || exit 1; rc=0; \
	[ "$(REGRESS_SERVER)" = installed ] || export PG_CONFIG=$$dir/pg_config; \
	tests/regress/pipeline $$dir || rc=1; tests/regress/run $$dir $(REGRESS_ARGS) || rc=1; exit $$rc

# The long run takes 20 minutes and more: every statement of the regression suite, and a million made from them.
check-classify: $(B)/classify_oracle ## the classifier against PostgreSQL's grammar and catalog (ORACLE_ARGS="--mutants 1000 select")
	@dir=$$(tests/regress/fetch $(REGRESS_CACHE)) && tests/oracle/run $$dir $(or $(ORACLE_ARGS),--mutants 1000000)

# The options of tests/lib/BenchLineup.pm.
LINEUP = $(foreach v,MEMBERS SYNC PERCENT SECONDS TARGETS PGBOUNCER WITH,BENCH_$(v)='$($(v))') BENCH_ONLY='$(value ONLY)' BENCH_OLD='$(abspath $(OLD))' \
	TANIST_TEST_MAX=7200

bench: all $(B)/bench_network ## throughput, CPU and memory beside pgbouncer (MEMBERS=3 SYNC=quorum|off PERCENT=3 SECONDS=120 SCALE=20 ONLY=regexp TARGETS=names OLD=binary WITH=section.setting=value)
	$(LINEUP) BENCH_SCALE=$(SCALE) prove -I tests/lib --timer -v tests/bench/throughput.pl

bench-idle: all ## statements and the primary's CPU while tanists are idle (MEMBERS=3 SYNC=quorum|off MODE=follow ROUNDS=3 SECONDS=20 OLD=binary)
	BENCH_ROUNDS=$(ROUNDS) BENCH_SECONDS=$(SECONDS) BENCH_MEMBERS=$(MEMBERS) BENCH_SYNC=$(SYNC) BENCH_OLD='$(abspath $(OLD))' \
	  BENCH_MODE=$(MODE) TANIST_TEST_MAX=7200 prove -I tests/lib --timer -v tests/bench/idle.pl

bench-failover: all ## how long writes stand still (RUNS=10 KINDS=kill,stop,switchover SYNC=quorum|off; MEMBERS=3: several tanists)
	BENCH_MEMBERS=$(MEMBERS) BENCH_RUNS=$(RUNS) BENCH_KINDS=$(KINDS) BENCH_SYNC=$(SYNC) TANIST_TEST_MAX=7200 prove -I tests/lib --timer -v tests/bench/failover.pl

bench-upgrade: all ## how long a major upgrade holds the writes, on hosts in containers (TABLES=100 MEGABYTES=50 OBJECTS=0)
	prove --timer -v tests/bench/upgrade.pl :: $(or $(TABLES),100) $(or $(MEGABYTES),50) $(or $(OBJECTS),0)

bench-site: all ## reads and writes of a tanist that is 30 ms from the primary
	prove -I tests/lib --timer -v tests/bench/site.pl

bench-steady: all ## no false failover under load at defaults (SECONDS=3600 CLIENTS=16 RATE=200)
	BENCH_SECONDS=$(SECONDS) BENCH_CLIENTS=$(CLIENTS) BENCH_RATE=$(RATE) TANIST_TEST_MAX=7200 prove -I tests/lib --timer -v tests/bench/steady.pl

bench-quorum: all $(B)/bench_network ## what a quorum commit costs, with fsync and a round trip (ROUNDS=3 SECONDS=2)
	BENCH_ROUNDS=$(ROUNDS) BENCH_SECONDS=$(SECONDS) TANIST_TEST_MAX=7200 prove -I tests/lib --timer -v tests/bench/quorum.pl

bench-resolution: all ## what commit_resolution costs (ROUNDS=3 SECONDS=3 ONLY=regexp)
	BENCH_ROUNDS=$(ROUNDS) BENCH_SECONDS=$(SECONDS) BENCH_ONLY='$(ONLY)' TANIST_TEST_MAX=7200 prove -I tests/lib --timer -v tests/bench/resolution.pl

bench-routing: all ## what level session costs who writes, and freshness_wait gives who reads (ROUNDS=20 SECONDS=3 ONLY="quiet|writes|reads|lag")
	BENCH_ROUNDS=$(ROUNDS) BENCH_SECONDS=$(SECONDS) BENCH_ONLY='$(ONLY)' TANIST_TEST_MAX=7200 prove -I tests/lib --timer -v tests/bench/routing.pl

bench-applications: all ## wrong answers and reads on replicas of real programs at the defaults (ONLY="idle|wrong|reads|transactions|pgbench|memory|cpu" LEVEL=session TANISTS=2)
	@tests/drivers/install $(B)/drivers py-django py-sqlalchemy py-psycopg3 jdbc graphile-worker postgraphile
	BENCH_ONLY='$(ONLY)' BENCH_TANISTS=$(TANISTS) BENCH_LEVEL=$(LEVEL) BENCH_LAGS='$(LAGS)' BENCH_COUNT=$(COUNT) BENCH_ROUNDS=$(ROUNDS) BENCH_SECONDS=$(SECONDS) \
	  TANIST_TEST_MAX=7200 prove -I tests/lib --timer -v tests/bench/applications.pl

bench-pages: all $(B)/bench_network ## web pages beside pgbouncer, and the WAL stream's cost (ONLY="network|unlimited|stream|nodes|read-only|transactions", and as for bench)
	$(LINEUP) BENCH_MEGABYTES=$(MEGABYTES) tests/bench/with-cpu-groups prove -I tests/lib --timer -v tests/bench/pages.pl

bench-cpu: ONLY = ^select, 16|extended|prepared|TPC-B
bench-cpu: TARGETS = pgbouncer,defaults
bench-cpu: bench ## the rows of bench that compare CPU in each protocol

bench-rules: all ## CPU for a statement with one rule and with a thousand (ROUNDS=5 COUNT=20000)
	BENCH_ROUNDS=$(ROUNDS) BENCH_COUNT=$(COUNT) TANIST_TEST_MAX=7200 prove -I tests/lib --timer -v tests/bench/rules.pl

bench-catalog: all ## the first login to a small database, and the catalog of many tables with views (ROUNDS=5 COUNT=10000)
	BENCH_ROUNDS=$(ROUNDS) BENCH_COUNT=$(COUNT) TANIST_TEST_MAX=7200 prove -I tests/lib --timer -v tests/bench/catalog.pl

bench-logins: all ## CPU for a login without rules and with a thousand in auth_hba_file (ROUNDS=7 COUNT=1000 OLD=path of an older binary)
	BENCH_ROUNDS=$(ROUNDS) BENCH_COUNT=$(COUNT) BENCH_OLD='$(abspath $(OLD))' prove -I tests/lib --timer -v tests/bench/logins.pl

bench-bad-input: all ## p99 of a good client beside bad input, under a limit on memory (ROUNDS=3 SECONDS=3 RATE=1000)
	BENCH_ROUNDS=$(ROUNDS) BENCH_SECONDS=$(SECONDS) BENCH_RATE=$(RATE) prove -I tests/lib --timer -v tests/bench/bad_input.pl

bench-http: all ## what HTTP costs while nobody asks, and a request (SECONDS=60)
	BENCH_SECONDS=$(SECONDS) TANIST_TEST_MAX=7200 prove -I tests/lib --timer -v tests/bench/http.pl

bench-activity: all ## the list of what runs now, for many clients of three members (CLIENTS=10000)
	ulimit -n "$$(ulimit -Hn)"; BENCH_CLIENTS=$(CLIENTS) prove -I tests/lib --timer -v tests/bench/activity.pl

bench-features: all ## each feature at the usual size and at ten times that (ONLY="logins|resets|pins|notifications|activity|locks|statements|changes")
	ulimit -n "$$(ulimit -Hn)"; BENCH_ONLY='$(value ONLY)' prove -I tests/lib --timer -v tests/bench/features.pl

bench-behind-slow: all $(B)/tanist-test ## how long a slow read delays those that share its connection (ROUNDS=100)
	BENCH_ROUNDS=$(ROUNDS) prove -I tests/lib --timer -v tests/bench/behind_slow.pl

bench-workers: all ## CPU for a request with one worker and with many (WORKERS=16 CLIENTS=64 ROUNDS=3 COUNT=50000)
	BENCH_WORKERS=$(WORKERS) BENCH_CLIENTS=$(CLIENTS) BENCH_ROUNDS=$(ROUNDS) BENCH_COUNT=$(COUNT) TANIST_TEST_MAX=7200 \
	  prove -I tests/lib --timer -v tests/bench/workers.pl

bench-classify: ## nanoseconds per statement of the classifier
	$(MAKE) $(B)/unit/bench_classify && $(B)/unit/bench_classify

# ---- Lints -----------------------------------------------------------------------------------------------------

lint: lint-new lint-quick lint-source ## all lints

# `make check` has lint-quick. The other lints need further programs, but no build.
lint-quick: lint-calls lint-includes lint-owners lint-marks lint-shell lint-size lint-tokens lint-runbook lint-schedule lint-conf lint-reference
lint-source: lint-headers lint-format lint-page

lint-calls: $(B)/objects ## calls go down the folders of tests/folders, and circles are small
	@tests/tools/lint-calls $(B)

lint-includes: ## pure folders, adapters of libraries, spelling and direction of includes
	@tests/tools/lint-includes

lint-owners: ## one folder writes each part of a client, a worker and a cluster
	@tests/tools/lint-owners

lint-marks: ## planners ask the table of marks, and test no mark themselves
	@tests/tools/lint-marks

lint-shell: ## no script hides the failure of a command that a change depends on
	@tests/tools/lint-shell

lint-headers: ## every header compiles alone
	@CC="$(CC)" CFLAGS="$(LANGUAGE_FLAGS) $(WARN) $(PKG_CFLAGS)" tests/tools/lint-headers $(HEADERS)

lint-size: ## limits of files and functions
	@tests/tools/lint-size $(C_FILES)

lint-format: ## clang-format 14
	@tests/tools/lint-format $(C_FILES)

lint-new: ## clang-tidy, shellcheck and perlcritic for new files (ANALYZER=no: without clang's slow analyzer)
	@tests/tools/lint-new $(LANGUAGE_FLAGS) $(PKG_CFLAGS)

lint-conf: $(if $(SHELL_SRC),$(QUICK)) ## the committed sample file is the generated one
	@tests/tools/lint-conf $(QUICK)

lint-reference: $(QUICK) ## the tables of events, metrics and the console are complete and up to date
	@tests/tools/lint-reference $(QUICK)

lint-tokens: ## every log event is described once, with its levels and keys
	@tests/tools/lint-tokens

lint-runbook: ## the runbook has each alert and all that `tanist status` advises
	@tests/tools/lint-runbook

lint-schedule: ## every end-to-end test runs in CI or a slow target, and CI's are within its budget
	@$(QUEUES) tests/tools/lint-schedule

lint-page: ## types, size and vendored files of the page in the browser (typescript from npm)
	@if tests/page/install $(B)/page-lint typescript@7.1.2 prettier@3.10.3 uplot@1.6.32; then tests/page/lint $(B)/page-lint; \
	else tests/tools/skipped lint-page "its npm packages are missing"; fi

format: ## apply clang-format
	clang-format -i $(C_FILES)

check-install: all ## what 'make' and 'make install' do on a machine of one's own
	@tests/tools/check-install

compdb: ## write compile_commands.json
	@$(MAKE) -Bn V=1 CC=$(CC) all $(UNIT_BIN) | tests/tools/compdb >compile_commands.json

.PHONY: check-slow check-hosts check-tools which-checks e2e-quick e2e-slow e2e-hosts e2e-tools asan-quick asan-quick-unit asan-quick-e2e
.PHONY: lint-quick lint-source
.PHONY: check-upgrade check-musl check-arm64 check-all check-release e2e-ci asan-build asan-unit tsan-build tsan-unit fuzz-seeds-build
.PHONY: check build-tests unit sim sim-fresh e2e schedule check-version diff diff-wrapped diff-shared diff-neighbours check-consistency soak chaos chaos-members chaos-power check-hiccups check-drivers asan tsan \
	memcheck fuzz fuzz-build fuzz-run fuzz-seeds fuzz-seeds-run cov check-regress check-classify bench bench-idle bench-failover bench-site bench-upgrade bench-steady \
	bench-quorum bench-resolution bench-routing bench-applications bench-pages bench-cpu bench-rules bench-catalog bench-logins bench-bad-input bench-http bench-activity bench-features bench-behind-slow bench-workers bench-classify lint lint-calls lint-includes lint-owners lint-marks lint-shell lint-headers lint-size lint-format lint-new lint-conf \
	lint-reference lint-tokens lint-runbook lint-schedule lint-page format check-install compdb
