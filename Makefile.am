# One non-recursive build. Each folder's module.am lists its library, its programs and its tests; this file holds what
# they share. Programs land in the build root.

ACLOCAL_AMFLAGS = -I m4
AM_CFLAGS = -std=gnu17 $(WARNING_CFLAGS) $(HARDENING_CFLAGS) $(SANITIZER_CFLAGS) -pthread
AM_CPPFLAGS = -D_GNU_SOURCE -I$(top_srcdir)/src -I$(top_srcdir) -I$(top_builddir) \
	$(UV_CFLAGS) $(NGHTTP2_CFLAGS) $(LLHTTP_CFLAGS) $(ZLIB_CFLAGS) $(PROTOBUF_C_CFLAGS) $(OPENSSL_CFLAGS) $(JANSSON_CFLAGS) $(CRYPT_CFLAGS) $(YAML_CFLAGS) \
	$(ZSTD_CFLAGS) $(LIBARCHIVE_CFLAGS) $(SODIUM_CFLAGS) $(SECCOMP_CFLAGS) $(JEMALLOC_CFLAGS) $(NCURSESW_CFLAGS) $(CMOCKA_CFLAGS)
AM_LDFLAGS = $(HARDENING_LDFLAGS) $(SANITIZER_CFLAGS) $(SANITIZER_LDFLAGS) -pthread

noinst_LIBRARIES =
bin_PROGRAMS =
BUILT_SOURCES =
CLEANFILES =
EXTRA_DIST = .clang-format quickstart .ci/run .ci/expected-skips .github/workflows/ci.yml COPYING README README.md
dist_man_MANS =
# Tests are programs (cmocka) and scripts that read the source. The tests that start processes are found by pytest.
EXTRA_LIBRARIES =
UNIT_TESTS =
SOURCE_TESTS =
# Programs that only pytest starts.
SCRIPT_HELPERS =
# Programs with known bugs. They take long to build, so only `make analyze` and `make check` do.
WITH_KNOWN_BUGS =
# Benches and tools, built by hand or by the target that uses them.
TOOLS =
# The parts of `make soak`.
SOAK_TARGETS =

# Link order: a library comes before those it uses.
BASE_LIBS = libbase.a
# Every program has libbase.a, which needs OpenSSL for base64.
LIBS += $(OPENSSL_LIBS)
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
include src/accounting/module.am
include src/rules/module.am
include src/lease/module.am
include src/auth/module.am
include src/cluster/module.am
include src/node/module.am
include src/member/module.am
include src/rescue/module.am
include src/password/module.am
include src/archive/module.am
include src/sim/module.am
include src/client/module.am
include src/flight/module.am
include src/tools/value/module.am
include src/tools/source/module.am
include src/tools/logs/module.am
include src/tools/triage/module.am
include src/tools/playback/module.am
include src/tools/incident/module.am
include src/tools/host/module.am
include server/module.am
include shell/module.am
include tui/lab/module.am
include tui/module.am
include tests/module.am
include doc/module.am
include packaging/module.am

# `make` builds the programs alone, and `make check TESTS=...` what those tests need.
EXTRA_PROGRAMS = $(UNIT_TESTS) $(SCRIPT_HELPERS) $(TOOLS)
CLEANFILES += $(EXTRA_PROGRAMS)

# `make format` runs clang-format. compile_commands.json gives the compiler flags to editors and clang-tidy.
.PHONY: format compile_commands.json
format:
	cd $(srcdir) && PATH=$$PWD/build-tools/bin:$$PATH && formatter=$$(command -v clang-format-14 || command -v clang-format) && \
	  find src server shell tui tests -name '*.[ch]' -exec $$formatter -i {} +
compile_commands.json:
	$(srcdir)/tests/source/compile_commands.py $(abs_srcdir) "$(COMPILE)" >$@
DISTCLEANFILES = compile_commands.json
