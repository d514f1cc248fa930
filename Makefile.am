# One non-recursive build. Each folder's module.am lists its library, its programs and its tests; this file holds what
# they share. Programs land in the build root.

ACLOCAL_AMFLAGS = -I m4
AM_CFLAGS = -std=gnu17 $(WARNING_CFLAGS) $(SANITIZER_CFLAGS) -pthread
AM_CPPFLAGS = -D_GNU_SOURCE -I$(top_srcdir)/src -I$(top_srcdir) -I$(top_builddir) \
	$(UV_CFLAGS) $(NGHTTP2_CFLAGS) $(LLHTTP_CFLAGS) $(ZLIB_CFLAGS) $(PROTOBUF_C_CFLAGS) $(OPENSSL_CFLAGS) $(JANSSON_CFLAGS) $(CRYPT_CFLAGS) $(YAML_CFLAGS) \
	$(JEMALLOC_CFLAGS) $(NCURSESW_CFLAGS) $(CMOCKA_CFLAGS)
AM_LDFLAGS = $(SANITIZER_CFLAGS) -pthread

noinst_LIBRARIES =
bin_PROGRAMS =
BUILT_SOURCES =
CLEANFILES =
EXTRA_DIST = .clang-format quickstart .ci/run COPYING README
dist_man_MANS =
# Tests are programs (cmocka), scripts that start real programs, and scripts that read the source.
UNIT_TESTS =
SCRIPT_TESTS =
SOURCE_TESTS =
# Programs that only the test scripts start.
SCRIPT_HELPERS =
# Programs with known bugs. They take long to build, so the few scripts that need one name it in a rule of their own.
WITH_KNOWN_BUGS =
# Benches and tools, built by hand or by the target that uses them.
TOOLS =

# Link order: a library comes before those it uses.
BASE_LIBS = libbase.a
# For main programs and tests of everything up to the node.
PROTO_LIBS = libproto.a $(PROTOBUF_C_LIBS)

include proto/module.am
include src/base/module.am
include src/api/module.am
include src/raft/module.am
include src/fs/module.am
include src/wal/module.am
include src/bolt/module.am
include src/backend/module.am
include src/net/module.am
include src/tls/module.am
include src/http/module.am
include src/grpc/module.am
include src/mvcc/module.am
include src/watch/module.am
include src/lease/module.am
include src/auth/module.am
include src/cluster/module.am
include src/node/module.am
include src/member/module.am
include src/sim/module.am
include src/client/module.am
include src/triage/module.am
include server/module.am
include shell/module.am
include tui/lab/module.am
include tui/module.am
include tests/module.am
include doc/module.am
include packaging/module.am

# `make` builds the programs alone, and `make check TESTS=...` what those tests need.
EXTRA_PROGRAMS = $(UNIT_TESTS) $(SCRIPT_HELPERS) $(TOOLS)
ALL_TESTS = $(SOURCE_TESTS) $(UNIT_TESTS) $(SCRIPT_TESTS)
TESTS = $(ALL_TESTS)
# These only compute and have no time limits, so quickstart runs them while the others wait.
BACKGROUND_TESTS = tests/source/lint.py tests/sim/test_sim_member tests/sim/test_sim_cluster
FOREGROUND_TESTS = $(filter-out $(BACKGROUND_TESTS),$(ALL_TESTS))
EXTRA_DIST += $(SOURCE_TESTS) $(SCRIPT_TESTS) tests/source/compile_commands.py
$(addsuffix .log,$(SCRIPT_TESTS)): $(SCRIPT_HELPERS)
# `make tests` builds all tests beforehand, because a compiler would disturb those that depend on timeouts.
.PHONY: tests test-programs
tests: all
	$(MAKE) $(AM_MAKEFLAGS) test-programs
test-programs: $(UNIT_TESTS) $(SCRIPT_HELPERS) $(WITH_KNOWN_BUGS)
CLEANFILES += $(EXTRA_PROGRAMS)

# `make format` runs clang-format. compile_commands.json gives the compiler flags to editors and clang-tidy.
.PHONY: format compile_commands.json
format:
	cd $(srcdir) && PATH=$$PATH:$$PWD/build-check/tools/only && formatter=$$(command -v clang-format-14 || command -v clang-format) && \
	  find src server shell tui tests -name '*.[ch]' -exec $$formatter -i {} +
compile_commands.json:
	$(srcdir)/tests/source/compile_commands.py $(abs_srcdir) "$(COMPILE)" >$@
