# tanist. `make help` lists the targets; tests, benchmarks and lints are in tests/tests.mk.
#
# Variables: CC=gcc|clang-22   WERROR=1   V=1   LTO=   SAN=address|thread   B=build folder   PREFIX, DESTDIR, SYSCONFDIR (for install)
SHELL := /bin/bash
.DEFAULT_GOAL := all
.DELETE_ON_ERROR:
MAKEFLAGS += --no-builtin-rules

VERSION := $(or $(shell sed -n 's/^\#define TANIST_VERSION "\(.*\)"/\1/p' proxy/core/version.h 2>/dev/null),0)

# The code is C23, for these compilers or later ones. Where gcc is older, as in Debian 12 and 13, Debian's Clang takes its place.
GCC_MIN := 16
CLANG_MIN := 22
CLANG := clang-$(CLANG_MIN)
COMPILER := $(shell v=$$(gcc -dumpversion 2>/dev/null); [ "0$${v%%.*}" -ge $(GCC_MIN) ] && echo gcc || echo $(CLANG))
ifeq ($(origin CC),default)
CC := $(COMPILER)
endif
ifeq ($(SAN),fuzz)
override CC := $(CLANG)
endif
B ?= build$(if $(SAN),-$(SAN))
PREFIX ?= /usr/local
SYSCONFDIR ?= /etc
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
# Constants of different enums are added and combined on purpose.
WARN += $(subst -W,-Wno-,$(call cc-option,-Wenum-enum-conversion -Wenum-float-conversion))
# A distribution's flags may ask for a higher level.
FORTIFY := $(if $(findstring _FORTIFY_SOURCE,$(CPPFLAGS) $(CFLAGS)),,-D_FORTIFY_SOURCE=2)
HARDEN := $(FORTIFY) -fstack-protector-strong $(call cc-option,-fstack-clash-protection) \
	$(call cc-option,-fcf-protection) -fPIE
LDHARDEN := -pie -Wl,-z,relro,-z,now

# The libraries, with the oldest versions that have all that the code calls. doc/install.md says what that is.
LIBRARIES := libuv=1.43 libpq=14 openssl=3.0 libmicrohttpd=0.9.74 jansson=2.5 libcurl=7.59 libpcre2-8=10.30 libidn=1.17
PKGS := $(foreach l,$(LIBRARIES),$(firstword $(subst =, ,$(l))))
PKG_CONFIG ?= pkg-config
PKG_CFLAGS := $(shell $(PKG_CONFIG) --cflags $(PKGS) 2>/dev/null)
PKG_LIBS := $(shell $(PKG_CONFIG) --libs $(PKGS) 2>/dev/null) -lunistring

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
# At its default limit on growth, gcc leaves many of them as calls. Objects also have plain code, from which the tests are linked quickly.
ifeq ($(SAN),)
LTO ?= $(call cc-option,-flto=auto -ffat-lto-objects -fno-plt) $(call cc-option,-finline-limit=160 --param=inline-unit-growth=200)
LTO := $(strip $(LTO))
endif

CFLAGS ?= -O2 -g
LANGUAGE_FLAGS := -std=c23 -D_GNU_SOURCE -iquote .
ALL_CFLAGS := $(LANGUAGE_FLAGS) $(CPPFLAGS) $(CFLAGS) $(WARN) $(if $(WERROR),-Werror) $(HARDEN) $(SANFLAGS) $(PKG_CFLAGS) -pthread
ALL_LDFLAGS := $(LDFLAGS) $(if $(LTO),-fno-lto) $(if $(SAN),,$(LDHARDEN)) $(SANFLAGS) -pthread

# V=1 shows the commands.
Q := $(if $(V),,@)
say = $(if $(V),,@printf '  %-5s %s\n' '$(1)' '$(2)')

# ---- Sources ---------------------------------------------------------------------------------------------------

# The files with the ending $(2) in the folders $(1) and below.
below = $(sort $(shell find $(1) -name '*.$(2)'))
PURE_SRC := $(call below,replication/base replication/core proxy/wire proxy/core proxy/setup/core,c)
SHELL_SRC := $(filter-out $(PURE_SRC),$(call below,replication proxy,c))

obj = $(patsubst %.c,$(B)/%.o,$(1))

all: $(B)/tanist ## build the binary (build/tanist)

# The list of the product's objects. A program that is older than this file lacks an edit.
$(B)/objects: $(call obj,$(SHELL_SRC) $(PURE_SRC))
	$(Q)printf '%s\n' $^ >$@

$(B)/tanist: $(B)/objects
	$(call say,LINK,$@)
	$(Q)$(CC) $(filter-out -fno-lto,$(ALL_LDFLAGS)) $(LTO) -o $@ @$< $(PKG_LIBS)

$(call obj,$(filter replication/base/% replication/publish/publish.c replication/core/topology.c proxy/daemon/worker.c \
	$(foreach d,client conf context core metadata net pool session wire,proxy/$(d)/%),$(PURE_SRC) $(SHELL_SRC))): ALL_CFLAGS += $(LTO)

$(B)/%.o: %.c | have-tools
	@mkdir -p $(@D)
	$(call say,CC,$<)
	$(Q)$(CC) $(ALL_CFLAGS) -MMD -MP -c -o $@ $<

# With musl, this header is what makes stderr escape control characters.
$(call obj,$(wildcard proxy/cli/*.c proxy/setup/*.c)): ALL_CFLAGS += -include proxy/cli/cli_text.h

# Its assembler code takes in the files of the page, as they are and compressed. A link with -flto would not find them.
PAGES := $(wildcard proxy/http/pages/*.* proxy/http/pages/vendor/*.*)
$(B)/proxy/http/pages.o: $(PAGES) $(patsubst proxy/http/%,$(B)/%.gz,$(PAGES))
$(B)/proxy/http/pages.o: ALL_CFLAGS += -fno-lto -Wa,-I$(B)/pages
$(B)/pages/%.gz: proxy/http/pages/%
	@mkdir -p $(@D)
	$(Q)gzip -9nc $< >$@

# A file that includes embed_sql.h takes in queries by assembler code, which neither link-time optimisation nor ccache would see.
define embed-sql
$(1): $(wildcard $(2)queries/*)
$(1): ALL_CFLAGS += -fno-lto -Wa,-I$(2)
$(1): export CCACHE_EXTRAFILES := $(subst $() ,:,$(wildcard $(2)queries/*))
endef
$(foreach c,$(shell grep -l 'embed_sql\.h"' $(PURE_SRC) $(SHELL_SRC)),$(eval $(call embed-sql,$(call obj,$(c)),$(dir $(c)))))

# The path of the configuration is compiled in. The stamp changes when SYSCONFDIR does.
SYSCONF_OBJ := $(call obj,$(shell grep -l 'system_paths\.h"' $(SHELL_SRC)))
$(SYSCONF_OBJ): $(B)/sysconfdir
$(SYSCONF_OBJ): ALL_CFLAGS += -DSYSCONFDIR='"$(SYSCONFDIR)"'
$(B)/sysconfdir: have-tools
	@mkdir -p $(@D)
	@[ "$$(cat $@ 2>/dev/null)" = '$(SYSCONFDIR)' ] || echo '$(SYSCONFDIR)' >$@

.SECONDARY:

# ---- Packages --------------------------------------------------------------------------------------------------

DEPS_BUILD := gcc $(filter-out gcc,$(COMPILER)) libc6-dev make pkgconf libuv1-dev libpq-dev libssl-dev libmicrohttpd-dev libjansson-dev libcurl4-openssl-dev libpcre2-dev libidn-dev libunistring-dev uthash-dev scdoc
DEPS_DEB := build-essential debhelper
# MAJOR is the version of the PostgreSQL that is installed, else of the distribution's (tests/tools/deps).
DEPS_SERVER := postgresql-MAJOR postgresql-client-MAJOR
DEPS_RUN := perl util-linux
# What `make check` needs, and what all other tests need.
DEPS_CHECK := $(DEPS_RUN) $(DEPS_SERVER) libipc-run-perl libio-socket-ssl-perl libcmocka-dev libpg-query-dev openssl libfaketime etcd-server etcd-client curl
DEPS_TEST := $(DEPS_RUN) haproxy curl postgresql-server-dev-MAJOR libipc-run-perl libcmocka-dev libpg-query-dev \
	$(CLANG) clang-format clang-tidy-$(CLANG_MIN) shellcheck libperl-critic-perl libclang-rt-$(CLANG_MIN)-dev valgrind git openssl bzip2 libfaketime locales
# The Debian package is built and installed by a test.
DEPS_TEST += $(DEPS_DEB) lintian mmdebstrap systemd iproute2 e2fsprogs mount
DEPS_TEST += openssh-client libwrap0 slapd
DEPS_TEST += libyaml-libyaml-perl
DEPS_TEST += default-jdk-headless libpostgresql-jdbc-java python3-psycopg python3-asyncpg
DEPS_TEST += check-postgres etcd-server etcd-client nftables dnsmasq-base
DEPS_TEST += patroni python3-etcd postgresql-MAJOR-repmgr pgbackrest
DEPS_TEST += postgresql-plperl-MAJOR postgresql-MAJOR-hypopg postgresql-MAJOR-set-user postgresql-MAJOR-postgis-3 postgresql-MAJOR-postgis-3-scripts
DEPS_TEST += postgresql-MAJOR-repack
# The tests run sshd without installing its package, whose libraries differ between releases. This needs apt's lists.
DEPS_SSHD = $$(LC_ALL=C apt-cache depends openssh-server 2>/dev/null | sed -n 's/^ *Depends: lib/lib/p')

# Before the first file is compiled: a clear word instead of a compiler's.
have-tools:
	@printf '\043include <uthash.h>\n\043include <uninorm.h>\n' | $(CC) -E - >/dev/null 2>&1 && $(PKG_CONFIG) --exists $(PKGS) 2>/dev/null || { \
	  echo "The compiler ($(CC)) or a library is missing. On Debian, 'make deps-build' installs what the build needs:" >&2; \
	  echo "  $(DEPS_BUILD)" >&2; echo "doc/install.md names the packages of other distributions." >&2; exit 1; }
	@printf '\043if __GNUC__ < $(GCC_MIN) && __clang_major__ < $(CLANG_MIN)\n\043error\n\043endif\n' | $(CC) -E - >/dev/null 2>&1 || { \
	  echo "$(CC) $$($(CC) -dumpversion) is too old. Set CC to GCC $(GCC_MIN), Clang $(CLANG_MIN) or a later one (doc/install.md)." >&2; exit 1; }
	@status=0; for l in $(LIBRARIES); do $(PKG_CONFIG) --atleast-version="$${l#*=}" "$${l%=*}" || { status=1; \
	  echo "$${l%=*} $$($(PKG_CONFIG) --modversion "$${l%=*}") is too old. Install version $${l#*=} or later (doc/install.md)." >&2; }; done; exit $$status

deps-build: ## install only what the build needs
	@tests/tools/deps $(DEPS_BUILD)

deps-check:
	@tests/tools/deps $(DEPS_BUILD) $(DEPS_CHECK)

deps: ## install the missing Debian packages (root or sudo)
	@tests/tools/deps $(DEPS_BUILD) $(DEPS_CHECK) $(DEPS_TEST)
	@tests/tools/deps $(DEPS_SSHD)
	@tests/tools/sshd >/dev/null || echo "sshd cannot be had: the tests do without it" >&2
	@tests/tools/promtool >/dev/null || echo "promtool cannot be had: the tests do without it" >&2

# Each driver's packages on their own: what cannot be had is named, and its driver is skipped by the tests.
deps-drivers:
	@tests/drivers/install $(B)/drivers $(DRIVERS)

# For the tests of the page: a browser, and what drives it. Without them they are skipped.
.PHONY: deps-page
deps-page:
	@tests/tools/deps chromium
	@tests/page/install $(B)/page playwright-core@1.66.1 axe-core@4.14.2 pg@8.23.1 || true

deps-demo:
	@tests/tools/deps $(DEPS_BUILD) $(DEPS_RUN) $$(contrib/demo/pg-bindir >/dev/null 2>&1 || echo $(DEPS_SERVER))

# ---- Demo ------------------------------------------------------------------------------------------------------

# The Makefile was read before the packages came, so the work is done by a second make.
demo: deps-demo ## a primary, two replicas and tanist under .demo/, and what to try
	@$(MAKE) --no-print-directory $(JOBS) all
	@contrib/demo/demo start $(B)/tanist

demo-kill: ## kill the demo's primary with -9 under load and show what clients saw
	@contrib/demo/demo kill $(B)/tanist

demo-stop: ## stop and remove what make demo made
	@contrib/demo/demo stop $(B)/tanist

# ---- The rest --------------------------------------------------------------------------------------------------

doc/tanist.conf.5.scd: doc/tanist.conf.5.head $(B)/tanist
	{ cat doc/tanist.conf.5.head; $(B)/tanist config man; } >$@.tmp && mv $@.tmp $@

doc/settings.md: tests/tools/settings-page $(B)/tanist
	tests/tools/settings-page $(B)/tanist >$@.tmp && mv $@.tmp $@

conf/tanist.conf.sample: $(B)/tanist
	$(B)/tanist config sample >$@.tmp && mv $@.tmp $@

sample: ## write the sample file, the settings man page, and the reference of settings, events, metrics and console
	rm -f conf/tanist.conf.sample doc/tanist.conf.5.scd doc/settings.md
	$(MAKE) conf/tanist.conf.sample doc/tanist.conf.5.scd doc/settings.md
	tests/tools/lint-reference --write $(B)/tanist

export DESTDIR PREFIX SYSCONFDIR UNITDIR

install: all ## install under DESTDIR and PREFIX (also: SYSCONFDIR, UNITDIR)
	@contrib/install install $(B)/tanist

deb: ## build Debian packages in build/deb (DEBFULLNAME, DEBEMAIL: who publishes them)
	@tests/tools/deps $(DEPS_BUILD) $(DEPS_DEB)
	@contrib/debian/build $(B)/deb $(VERSION) $(DEPS_BUILD)

uninstall: ## remove what install put there, but for a changed configuration
	@contrib/install uninstall $(B)/tanist

help: ## this list
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / {printf "  %-17s %s\n", $$1, $$2}' $(filter-out %.d,$(MAKEFILE_LIST))

clean: ## remove build output
	rm -rf build build-* tmp_check

.PHONY: all have-tools deps-build deps-check deps deps-drivers deps-demo demo demo-kill demo-stop sample install deb uninstall help clean

# The product builds without the folder tests.
-include tests/tests.mk
-include $(shell find $(B) -name 'release-*' -prune -o -type f -name '*.d' -print 2>/dev/null)
