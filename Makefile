# tanist. `make help` lists the targets.
#
# Variables: CC=gcc|clang   WERROR=1   V=1   LTO=   SAN=address|thread   B=build folder   T=seconds of each fuzz target
#            TESTS=tests/t/100_wire.t (for e2e)   SIM_SEEDS=1000 or SEEDS=1..1000 (for sim)   PREFIX, DESTDIR, SYSCONFDIR (for install)
SHELL := /bin/bash
.DEFAULT_GOAL := all
.DELETE_ON_ERROR:

VERSION := $(or $(shell sed -n 's/^\#define TANIST_VERSION "\(.*\)"/\1/p' proxy/*.h 2>/dev/null),0)

ifeq ($(origin CC),default)
CC := gcc
endif
ifeq ($(SAN),fuzz)
override CC := clang
endif
B ?= build$(if $(SAN),-$(SAN))
PREFIX ?= /usr/local
T ?= 20
# How many compilers `make check`, asan, tsan and demo may run at once.
JOBS ?= -j$(shell nproc)

# ---- Compiler --------------------------------------------------------------------------------------------------

cc-option = $(shell echo 'int x;' | $(CC) -Werror $(1) -x c -c -o /dev/null - >/dev/null 2>&1 && echo '$(1)')

WARN := -Wall -Wextra -Wpedantic -Wshadow -Wconversion -Wsign-conversion -Wstrict-prototypes \
	-Wold-style-definition -Wmissing-prototypes -Wmissing-declarations -Wformat=2 -Wundef -Wvla \
	-Wpointer-arith -Wcast-align -Wcast-qual -Wwrite-strings -Wnull-dereference -Wswitch-enum \
	-Wdouble-promotion -fno-common -fno-omit-frame-pointer
WARN += $(foreach w,-Wimplicit-fallthrough=5 -Wlogical-op -Wduplicated-cond -Wduplicated-branches \
	-Wstringop-overflow=4 -Walloca -Wthread-safety -Wcomma -Wconditional-uninitialized,$(call cc-option,$(w)))
HARDEN := -D_FORTIFY_SOURCE=2 -fstack-protector-strong $(call cc-option,-fstack-clash-protection) \
	$(call cc-option,-fcf-protection) -fPIE
LDHARDEN := -pie -Wl,-z,relro,-z,now

PKGS := libuv libpq openssl inih libmicrohttpd jansson libcurl libsystemd
PKG_CFLAGS := $(shell pkg-config --cflags $(PKGS) 2>/dev/null)
PKG_LIBS := $(shell pkg-config --libs $(PKGS) 2>/dev/null)

ifeq ($(SAN),address)
SANFLAGS := -fsanitize=address,undefined -fno-sanitize-recover=all
HARDEN :=
endif
ifeq ($(SAN),thread)
SANFLAGS := -fsanitize=thread
HARDEN :=
endif
ifeq ($(SAN),fuzz)
SANFLAGS := -fsanitize=address,undefined,fuzzer-no-link -fno-sanitize-recover=all
HARDEN :=
endif
ifeq ($(SAN),cov)
SANFLAGS := --coverage -O0
HARDEN :=
endif

# The way of a request leads through many small functions in many files, so the daemon is optimised as a whole (LTO= does without).
# Objects also have plain code, from which the tests are linked quickly.
ifeq ($(SAN),)
LTO ?= $(call cc-option,-flto=auto -ffat-lto-objects -finline-limit=160 -fno-plt)
LTO := $(LTO)
endif

CFLAGS ?= -O2 -g
ALL_CFLAGS := -std=c11 -D_GNU_SOURCE $(CFLAGS) $(WARN) $(if $(WERROR),-Werror) $(HARDEN) $(SANFLAGS) $(PKG_CFLAGS) -pthread
ALL_LDFLAGS := $(LDFLAGS) $(if $(LTO),-fno-lto) $(if $(SAN),,$(LDHARDEN)) $(SANFLAGS) -pthread

# V=1 shows the commands.
Q := $(if $(V),,@)
say = $(if $(V),,@printf '  %-5s %s\n' '$(1)' '$(2)')

# ---- Sources ---------------------------------------------------------------------------------------------------

PURE_SRC := $(wildcard replication/base/*.c replication/core/*.c proxy/wire/*.c proxy/core/*.c)
SHELL_SRC := $(wildcard replication/*.c $(addprefix proxy/,*.c admin/*.c cli/*.c client/*.c conf/*.c http/*.c import/*.c net/*.c pool/*.c session/*.c))
UNIT_SRC := $(wildcard tests/unit/test_*.c)
UNIT_HELP_SRC := $(filter-out $(UNIT_SRC),$(wildcard tests/unit/*.c))
SIM_SRC := $(wildcard tests/sim/*.c)
DIFF_SRC := $(wildcard tests/diff/*.c)
CONSISTENCY_SRC := $(wildcard tests/consistency/*.c)
SOAK_SRC := $(wildcard tests/soak/*.c)
CHAOS_SRC := $(wildcard tests/chaos/*.c)
STORE_SRC := $(wildcard tests/store/*.c)
TERMS_SRC := $(wildcard tests/terms/*.c)
FUZZ_SRC := $(wildcard tests/fuzz/fuzz_*.c)
HEADERS := $(wildcard replication/*.h replication/*/*.h proxy/*.h proxy/*/*.h tests/*/*.h)
C_FILES := $(PURE_SRC) $(SHELL_SRC) $(UNIT_SRC) $(UNIT_HELP_SRC) $(SIM_SRC) $(CONSISTENCY_SRC) $(SOAK_SRC) $(CHAOS_SRC) $(STORE_SRC) $(TERMS_SRC) $(DIFF_SRC) $(FUZZ_SRC) $(wildcard tests/oracle/*.c) $(HEADERS)

obj = $(patsubst %.c,$(B)/%.o,$(1))
UNIT_BIN := $(patsubst tests/unit/%.c,$(B)/unit/%.t,$(UNIT_SRC))
FUZZ_BIN := $(patsubst tests/fuzz/%.c,$(B)/fuzz/%,$(FUZZ_SRC))

all: $(B)/tanist ## build the binary (build/tanist)

$(B)/tanist: $(call obj,$(SHELL_SRC) $(PURE_SRC))
	$(call say,LINK,$@)
	$(Q)$(CC) $(filter-out -fno-lto,$(ALL_LDFLAGS)) $(LTO) -o $@ $^ $(PKG_LIBS)

$(call obj,$(wildcard replication/base/*.c replication/publish.c replication/core/topology.c proxy/worker.c \
	$(addprefix proxy/,$(addsuffix /*.c,client conf core net pool session wire)))): ALL_CFLAGS += $(LTO)

$(B)/libpure.a: $(call obj,$(PURE_SRC))
	$(Q)rm -f $@ && ar rcs $@ $^

$(B)/%.o: %.c | have-tools
	@mkdir -p $(@D)
	$(call say,CC,$<)
	$(Q)$(CC) $(ALL_CFLAGS) -MMD -MP -c -o $@ $<

$(B)/unit/%.t: $(B)/tests/unit/%.o $(call obj,$(UNIT_HELP_SRC)) $(B)/libpure.a
	@mkdir -p $(@D)
	$(call say,LINK,$@)
	$(Q)$(CC) $(ALL_LDFLAGS) -o $@ $(filter %.o,$^) $(B)/libpure.a -lcmocka $(UNIT_LIBS) $(PKG_LIBS)

# Its assembler code takes in the files of the page, as they are and compressed.
PAGES := $(wildcard proxy/http/pages/*.* proxy/http/pages/vendor/*.*)
$(B)/proxy/http/pages.o: $(PAGES) $(patsubst proxy/http/%,$(B)/%.gz,$(PAGES))
$(B)/proxy/http/pages.o: ALL_CFLAGS += -Wa,-I$(B)/pages
$(B)/pages/%.gz: proxy/http/pages/%
	@mkdir -p $(@D)
	$(Q)gzip -9nc $< >$@

# Parts of the shell that can be tested without a daemon.
$(B)/unit/test_proxy_conf.t: $(call obj,$(wildcard proxy/conf/*.c replication/repl_conf*.c replication/pgconn*.c) replication/passfile.c)
$(B)/unit/test_console_parse.t: $(B)/proxy/admin/console_parse.o
$(B)/unit/test_store_text.t: $(B)/replication/store_text.o
$(B)/unit/test_journal.t: $(B)/replication/journal.o
$(B)/unit/test_publish.t: $(B)/replication/publish.o
$(B)/unit/test_repl_conf.t: $(call obj,$(wildcard replication/repl_conf*.c replication/pgconn*.c) replication/passfile.c)
$(B)/unit/test_passfile.t: $(B)/replication/passfile.o
$(B)/unit/test_actions_pg.t: $(call obj,$(wildcard replication/actions_*.c replication/pgconn*.c) $(addprefix replication/,hook.c office.c probe.c))
$(B)/unit/test_hook.t: $(B)/replication/hook.o
$(B)/unit/test_members.t: $(call obj,$(addprefix proxy/,members.c net/courier.c net/stream.c net/tls.c))
$(B)/unit/test_merge.t: $(B)/proxy/admin/merge.o $(B)/proxy/admin/averages.o
$(B)/unit/test_http_site.t: $(B)/proxy/http/site.o
$(B)/unit/test_http_exposition.t: $(addprefix $(B)/proxy/,http/exposition.o http/outbuf.o admin/merge.o)
$(B)/unit/test_http_checks.t: $(B)/proxy/http/checks.o
$(B)/unit/test_answer.t: $(B)/proxy/admin/answer.o
$(B)/unit/test_extended.t: $(B)/proxy/admin/extended.o
CLI_PRINT := $(addprefix $(B)/proxy/cli/,cli_print.o cli_colour.o)
$(B)/unit/test_cli_print.t: $(CLI_PRINT)
$(B)/unit/test_cli_status.t: $(B)/proxy/cli/cli_status.o $(CLI_PRINT)
$(B)/unit/test_cli_top_page.t: $(B)/proxy/cli/cli_top_page.o $(CLI_PRINT)
$(B)/unit/test_passage.t: $(B)/proxy/net/passage.o $(B)/proxy/net/inherited.o
$(B)/unit/test_forwarded.t: $(B)/proxy/net/forwarded.o
$(B)/unit/test_tls.t: $(B)/proxy/net/tls.o $(B)/proxy/net/stream.o
$(B)/unit/test_stream.t: $(B)/proxy/net/stream.o $(B)/proxy/net/tls.o
$(B)/unit/test_prepared.t: $(B)/proxy/pool/prepared.o
$(B)/unit/test_inbuf.t: $(B)/proxy/net/inbuf.o
$(B)/unit/test_limits.t: $(B)/proxy/pool/limits.o
$(B)/unit/test_gather.t: $(B)/proxy/net/gather.o
$(B)/unit/test_history.t: $(B)/tests/consistency/history.o

# libpg_query is PostgreSQL's own grammar: the oracle for our classification, in tests only.
$(B)/unit/test_classify_oracle.t: UNIT_LIBS := -lpg_query -ljansson

$(B)/sim: $(call obj,$(SIM_SRC)) $(B)/replication/journal.o $(B)/libpure.a
	$(call say,LINK,$@)
	$(Q)$(CC) $(ALL_LDFLAGS) -o $@ $^ $(PKG_LIBS)

$(B)/consistency: $(call obj,$(CONSISTENCY_SRC)) $(B)/libpure.a
	$(call say,LINK,$@)
	$(Q)$(CC) $(ALL_LDFLAGS) -o $@ $^ $(PKG_LIBS)

$(B)/diff: $(call obj,$(DIFF_SRC)) $(B)/libpure.a
	$(call say,LINK,$@)
	$(Q)$(CC) $(ALL_LDFLAGS) -o $@ $^ $(PKG_LIBS)

$(B)/soak: $(call obj,$(SOAK_SRC)) $(B)/libpure.a
	$(call say,LINK,$@)
	$(Q)$(CC) $(ALL_LDFLAGS) -o $@ $^ $(PKG_LIBS)

$(B)/chaos: $(call obj,$(CHAOS_SRC))
	$(call say,LINK,$@)
	$(Q)$(CC) $(ALL_LDFLAGS) -o $@ $^ $(PKG_LIBS)

$(B)/terms: $(call obj,$(TERMS_SRC) $(wildcard replication/actions_*.c replication/pgconn*.c) $(addprefix replication/,hook.c office.c probe.c)) $(B)/libpure.a
	$(call say,LINK,$@)
	$(Q)$(CC) $(ALL_LDFLAGS) -o $@ $^ $(PKG_LIBS)

$(B)/store: $(call obj,$(STORE_SRC) $(wildcard replication/store*.c) replication/repl_conf_coordination.c) $(B)/libpure.a
	$(call say,LINK,$@)
	$(Q)$(CC) $(ALL_LDFLAGS) -o $@ $^ $(PKG_LIBS)

$(B)/fuzz/%: $(B)/tests/fuzz/%.o $(B)/libpure.a
	@mkdir -p $(@D)
	$(call say,LINK,$@)
	$(Q)$(CC) $(ALL_LDFLAGS) -fsanitize=fuzzer -o $@ $(filter %.o,$^) $(B)/libpure.a $(PKG_LIBS)

$(B)/fuzz/fuzz_console_parse: $(B)/proxy/admin/console_parse.o
$(B)/fuzz/fuzz_import: $(call obj,$(wildcard proxy/import/*.c proxy/conf/*.c replication/repl_conf*.c replication/pgconn*.c) replication/passfile.c)

.SECONDARY:

# ---- Packages --------------------------------------------------------------------------------------------------

DEPS_BUILD := gcc libc6-dev make pkg-config libuv1-dev libpq-dev libssl-dev libinih-dev libmicrohttpd-dev libjansson-dev libcurl4-openssl-dev libsystemd-dev uthash-dev scdoc
DEPS_DEB := debhelper
DEPS_RUN := postgresql-15 postgresql-client-15 perl util-linux
DEPS_TEST := $(DEPS_RUN) haproxy curl postgresql-server-dev-15 libipc-run-perl libcmocka-dev libpg-query-dev \
	clang clang-format clang-tidy shellcheck libperl-critic-perl libclang-rt-14-dev valgrind git openssl bzip2 libfaketime locales
# The Debian package is built and installed by a test.
DEPS_TEST += $(DEPS_DEB) lintian mmdebstrap systemd iproute2
DEPS_TEST += check-postgres etcd-server etcd-client

# Before the first file is compiled: a clear word instead of a compiler's.
have-tools:
	@printf '\043include <uthash.h>\n' | $(CC) -E - >/dev/null 2>&1 && pkg-config --exists $(PKGS) 2>/dev/null || { \
	  echo "The compiler ($(CC)) or a library is missing. On Debian 12, 'make deps-build' installs what the build needs:" >&2; \
	  echo "  $(DEPS_BUILD)" >&2; exit 1; }

deps-build: ## install only what the build needs
	@tests/tools/deps $(DEPS_BUILD)

deps: ## install the missing Debian 12 packages (root or sudo)
	@tests/tools/deps $(DEPS_BUILD) $(DEPS_TEST)
	@tests/tools/promtool >/dev/null || echo "promtool cannot be had: the tests do without it" >&2

# Each driver's packages on their own: what cannot be had is named, and its driver is skipped by the tests.
deps-drivers:
	@tests/drivers/install $(B)/drivers $(DRIVERS)

# For the tests of the page: a browser, and what drives it. Without them they are skipped.
.PHONY: deps-page
deps-page:
	@tests/tools/deps chromium
	@tests/page/install $(B)/page playwright-core@1.66.1 axe-core@4.14.1 || true

deps-demo:
	@tests/tools/deps $(DEPS_BUILD) $(DEPS_RUN)

# ---- Demo ------------------------------------------------------------------------------------------------------

# The Makefile was read before the packages came, so the work is done by a second make.
demo: deps-demo ## a primary, two replicas and tanist under .demo/, and what to try
	@$(MAKE) --no-print-directory $(JOBS) all
	@contrib/demo/demo start $(B)/tanist

demo-kill: ## kill the demo's primary with -9 under load and show what clients saw
	@contrib/demo/demo kill $(B)/tanist

demo-stop: ## stop and remove what make demo made
	@contrib/demo/demo stop $(B)/tanist

# ---- Tests -----------------------------------------------------------------------------------------------------

# The oldest supported pg_config wins over a newer one in PATH: tests are written for PostgreSQL 15's Perl modules.
export PG_CONFIG ?= $(firstword $(wildcard /usr/lib/postgresql/15/bin/pg_config) pg_config)
export TANIST_BUILD := $(abspath $(B))
TESTS ?= $(sort $(wildcard tests/t/*.t))
# SIM_SEEDS=100000 is short for SEEDS=1..100000.
SEEDS ?= 1..$(or $(SIM_SEEDS),1000)

# What a sanitizer finds must fail the test that met it.
export ASAN_OPTIONS ?= detect_leaks=1:abort_on_error=0:exitcode=99:detect_stack_use_after_return=1
export UBSAN_OPTIONS ?= print_stacktrace=1:exitcode=99
export TSAN_OPTIONS ?= exitcode=99:halt_on_error=0:second_deadlock_stack=1

check: deps deps-page ## packages, build, unit tests, simulator, lints, end-to-end tests
	@$(MAKE) --no-print-directory $(JOBS) all build-tests
	@$(MAKE) --no-print-directory lint-includes lint-headers lint-size lint-tokens lint-runbook lint-conf check-install
	@$(MAKE) --no-print-directory unit
	@$(MAKE) --no-print-directory sim
	@$(MAKE) --no-print-directory e2e

build-tests: $(UNIT_BIN) $(if $(SIM_SRC),$(B)/sim) $(B)/consistency $(B)/soak $(B)/chaos $(B)/store $(B)/terms $(B)/diff

unit: $(UNIT_BIN) ## build and run the unit tests
	$(if $(UNIT_BIN),CMOCKA_MESSAGE_OUTPUT=TAP prove --exec '' $(UNIT_BIN))

# Sanitizers learn nothing from planted bugs, and these take longest.
sim: $(if $(SIM_SRC),$(B)/sim) ## run the failover simulator over SEEDS
	$(if $(SIM_SRC),$(B)/sim $(if $(SAN),,--tap) --seeds $(SEEDS),@:)

e2e: all $(B)/consistency $(B)/soak $(B)/chaos $(B)/store $(B)/terms $(B)/diff ## end-to-end tests on real servers (TESTS=... for some)
	prove -I tests/lib --timer $(TESTS)

# Servers of other versions come from other releases of Debian and are kept outside the tree.
SERVER_CACHE ?= $(or $(XDG_CACHE_HOME),/var/tmp)/tanist-servers-$(shell id -un)

check-version: ## the end-to-end tests on PostgreSQL 13, 17, 18 or 19 (PG=18 TESTS=... for some)
	@config=$$(tests/tools/server-version $(or $(PG),18) $(SERVER_CACHE)) && $(MAKE) --no-print-directory e2e PG_CONFIG="$$config"

diff: all $(B)/diff ## the differential tester (DIFF_STATEMENTS=10000 DIFF_LAGGING=2500 DIFF_SEED=1 DIFF_OPTIONS='...' DIFF_SECONDS=n)
	TANIST_TEST_MAX=7200 prove -I tests/lib --timer -v tests/t/240_differential.t

check-consistency: all $(B)/consistency ## the consistency checker with a million reads for each level (READS=...)
	TANIST_CONSISTENCY_READS=$(or $(READS),1000000) TANIST_TEST_MAX=7200 prove -I tests/lib --timer -v tests/t/330_consistency.t

soak: all $(B)/soak ## many clients on twenty servers (SOAK_SECONDS=600 SOAK_CLIENTS=1000)
	prove -I tests/lib --timer -v tests/soak/run :: $(or $(SOAK_SECONDS),600) $(or $(SOAK_CLIENTS),1000) $(SOAK_SEED)

chaos: all $(B)/chaos ## faults at random on real servers under load (FAULTS=200 SEED=1 NODES=3 MODE=quorum|async CHAOS_OPTIONS='...')
	TANIST_TEST_MAX=14400 prove -I tests/lib --timer -v tests/chaos/run :: --faults $(or $(FAULTS),200) --seed $(or $(SEED),1) \
	  --nodes $(or $(NODES),3) --mode $(or $(MODE),quorum) $(CHAOS_OPTIONS)

chaos-members: all $(B)/chaos ## the same with several tanists that agree by etcd (FAULTS=20 SEED=1 MODE=quorum|async CHAOS_OPTIONS='...')
	TANIST_TEST_MAX=14400 prove -I tests/lib --timer -v tests/chaos/members :: --faults $(or $(FAULTS),20) --seed $(or $(SEED),1) \
	  --mode $(or $(MODE),quorum) $(CHAOS_OPTIONS)

check-drivers: deps deps-drivers all ## programs of many drivers and ORMs, directly and through tanist (DRIVERS="jdbc php")
	prove -I tests/lib --timer tests/drivers/run $(if $(DRIVERS),:: $(DRIVERS))

asan: ## unit tests and some end-to-end tests under address and undefined sanitizers
	$(MAKE) $(JOBS) SAN=address all build-tests
	$(MAKE) SAN=address unit sim SEEDS=1..100
	$(SAN_DIFF) $(MAKE) SAN=address e2e TESTS="$(TESTS_SAN) $(TESTS_ASAN)"

tsan: ## the same under the thread sanitizer, with other end-to-end tests
	$(MAKE) $(JOBS) SAN=thread all build-tests
	$(MAKE) SAN=thread unit sim SEEDS=1..20
	$(SAN_DIFF) $(MAKE) SAN=thread e2e TESTS="$(TESTS_SAN) $(TESTS_TSAN)"

memcheck: all ## the short end-to-end run under valgrind
	TANIST_WRAPPER="valgrind -q --leak-check=full --show-leak-kinds=definite --errors-for-leak-kinds=definite --error-exitcode=99" \
	$(MAKE) e2e TESTS="$(TESTS_SAN)"

# The short end-to-end test of the sanitizer runs: start-up, sessions, load, a switchover, a failover, malformed input.
TESTS_SAN ?= $(wildcard tests/t/000_build.t tests/t/002_smoke.t tests/t/100_wire.t)
# And what keeps most for a session: its settings, names, transactions that move between nodes, commits in doubt, random statements. Shared
# out, so that CI stays within its hour.
TESTS_ASAN ?= $(patsubst %,tests/t/%.t,212_session 214_transaction_node 240_differential 340_session_settings 470_commit_resolution)
TESTS_TSAN ?= $(patsubst %,tests/t/%.t,212_session 214_names 240_differential 470_commit_resolution)
SAN_DIFF := DIFF_STATEMENTS=$(or $(DIFF_STATEMENTS),750) DIFF_LAGGING=$(or $(DIFF_LAGGING),250)

fuzz: ## run each fuzz target for T seconds from its corpus
	$(MAKE) $(JOBS) SAN=fuzz fuzz-build
	$(MAKE) SAN=fuzz fuzz-run

fuzz-build: $(FUZZ_BIN)

fuzz-run: $(FUZZ_BIN)
	@for f in $(FUZZ_BIN); do n=$${f##*/fuzz_}; mkdir -p $(B)/corpus/$$n $(B)/crash; \
	  echo "== $$n"; $$f -max_total_time=$(T) -timeout=5 -rss_limit_mb=1024 -print_final_stats=1 \
	  -artifact_prefix=$(B)/crash/$$n- $(B)/corpus/$$n $$(ls -d tests/fuzz/corpus/$$n 2>/dev/null) \
	  >$(B)/fuzz-$$n.log 2>&1 || { tail -40 $(B)/fuzz-$$n.log; exit 1; }; \
	  grep -E 'number_of_executed_units' $(B)/fuzz-$$n.log; done

# Regression of the seed corpora only, without new input: fast enough for CI.
fuzz-seeds:
	$(MAKE) $(JOBS) SAN=fuzz fuzz-build
	$(MAKE) SAN=fuzz fuzz-seeds-run

fuzz-seeds-run: $(FUZZ_BIN)
	@for f in $(FUZZ_BIN); do n=$${f##*/fuzz_}; echo "== $$n"; $$f -runs=0 tests/fuzz/corpus/$$n 2>&1 | tail -1; \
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

$(B)/classify_oracle: $(B)/tests/oracle/classify_oracle.o $(B)/libpure.a
	$(call say,LINK,$@)
	$(Q)$(CC) $(ALL_LDFLAGS) -o $@ $^ -lpg_query -ljansson $(PKG_LIBS)

bench-failover: all ## how long writes stand still (RUNS=10 KINDS=kill,stop,switchover SYNC=off|quorum; MEMBERS=3: several tanists)
	BENCH_MEMBERS=$(MEMBERS) BENCH_RUNS=$(RUNS) BENCH_KINDS=$(KINDS) BENCH_SYNC=$(SYNC) TANIST_TEST_MAX=7200 prove -I tests/lib --timer -v tests/bench/failover.pl

bench-steady: all ## no false failover under load at defaults (SECONDS=3600 CLIENTS=16 RATE=200)
	BENCH_SECONDS=$(SECONDS) BENCH_CLIENTS=$(CLIENTS) BENCH_RATE=$(RATE) TANIST_TEST_MAX=7200 prove -I tests/lib --timer -v tests/bench/steady.pl

bench-resolution: all ## what commit_resolution costs (ROUNDS=3 SECONDS=3 ONLY=regexp)
	BENCH_ROUNDS=$(ROUNDS) BENCH_SECONDS=$(SECONDS) BENCH_ONLY='$(ONLY)' TANIST_TEST_MAX=7200 prove -I tests/lib --timer -v tests/bench/resolution.pl

bench-routing: all ## what level session costs who writes, and freshness_wait gives who reads (ROUNDS=20 SECONDS=3 ONLY="writes|reads|lag")
	BENCH_ROUNDS=$(ROUNDS) BENCH_SECONDS=$(SECONDS) BENCH_ONLY='$(ONLY)' TANIST_TEST_MAX=7200 prove -I tests/lib --timer -v tests/bench/routing.pl

bench-http: all ## what HTTP costs while nobody asks, and a request (SECONDS=60)
	BENCH_SECONDS=$(SECONDS) TANIST_TEST_MAX=7200 prove -I tests/lib --timer -v tests/bench/http.pl

bench-classify: ## nanoseconds per statement of the classifier
	$(MAKE) $(B)/unit/bench_classify && $(B)/unit/bench_classify

$(B)/unit/bench_%: $(B)/tests/bench/bench_%.o $(B)/libpure.a
	@mkdir -p $(@D)
	$(call say,LINK,$@)
	$(Q)$(CC) $(ALL_LDFLAGS) -o $@ $^ $(PKG_LIBS)

# ---- Lints -----------------------------------------------------------------------------------------------------

lint: lint-includes lint-headers lint-size lint-format lint-conf lint-tokens lint-runbook lint-page lint-new ## all lints

lint-includes: ## the dependency law of the folders
	@tests/tools/lint-includes

lint-headers: ## every header compiles alone
	@CC="$(CC)" CFLAGS="-std=c11 -D_GNU_SOURCE $(WARN) $(PKG_CFLAGS)" tests/tools/lint-headers $(HEADERS)

lint-size: ## limits of files and functions
	@tests/tools/lint-size $(C_FILES)

lint-format: ## clang-format 14
	@tests/tools/lint-format $(C_FILES)

lint-new: ## clang-tidy, shellcheck and perlcritic for new files
	@tests/tools/lint-new -std=c11 -D_GNU_SOURCE $(PKG_CFLAGS)

lint-conf: $(if $(SHELL_SRC),$(B)/tanist) ## the committed sample file is the generated one
	@tests/tools/lint-conf $(B)/tanist

lint-tokens: ## every log event token is documented once
	@tests/tools/lint-tokens

lint-runbook: ## the runbook has each alert and all that `tanist status` advises
	@tests/tools/lint-runbook

.PHONY: lint-page
lint-page: ## types, size and vendored files of the page in the browser (typescript from npm)
	@if tests/page/install $(B)/page-lint typescript@7.1.2 prettier@3.10.3 uplot@1.6.32; then tests/page/lint $(B)/page-lint; \
	else echo "lint-page: skipped"; fi

format: ## apply clang-format
	clang-format -i $(C_FILES)

# ---- The rest --------------------------------------------------------------------------------------------------

doc/tanist.conf.5.scd: doc/tanist.conf.5.head $(B)/tanist
	{ cat doc/tanist.conf.5.head; $(B)/tanist config man; } >$@.tmp && mv $@.tmp $@

conf/tanist.conf.sample: $(B)/tanist
	$(B)/tanist config sample >$@.tmp && mv $@.tmp $@

sample: ## write conf/tanist.conf.sample and the settings man page from the settings table
	rm -f conf/tanist.conf.sample doc/tanist.conf.5.scd
	$(MAKE) conf/tanist.conf.sample doc/tanist.conf.5.scd

export DESTDIR PREFIX SYSCONFDIR UNITDIR

install: all ## install under DESTDIR and PREFIX (also: SYSCONFDIR, UNITDIR)
	@contrib/install install $(B)/tanist

deb: ## build Debian packages in build/deb (DEBFULLNAME, DEBEMAIL: who publishes them)
	@tests/tools/deps $(DEPS_BUILD) $(DEPS_DEB)
	@contrib/debian/build $(B)/deb $(VERSION) $(DEPS_BUILD)

check-install: all ## what 'make' and 'make install' do on a machine of one's own
	@tests/tools/check-install

uninstall: ## remove what install put there, but for a changed configuration
	@contrib/install uninstall $(B)/tanist

compdb: ## write compile_commands.json
	@$(MAKE) -Bn V=1 CC=$(CC) all $(UNIT_BIN) | tests/tools/compdb >compile_commands.json

help: ## this list
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / {printf "  %-15s %s\n", $$1, $$2}' Makefile

clean: ## remove build output
	rm -rf build build-* tmp_check

.PHONY: all chaos chaos-members check-install deps deps-build have-tools deps-drivers deps-demo demo demo-kill demo-stop check check-version check-consistency check-regress check-classify build-tests unit sim e2e soak check-drivers asan tsan memcheck fuzz fuzz-build fuzz-run fuzz-seeds \
	fuzz-seeds-run cov bench-classify bench-failover bench-http bench-resolution bench-routing bench-steady lint lint-includes lint-headers lint-size lint-format lint-conf lint-tokens lint-runbook lint-new \
	format sample install uninstall deb compdb help clean
-include $(shell find $(B) -name '*.d' 2>/dev/null)
