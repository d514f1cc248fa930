AC_PREREQ([2.69])
dnl Programs, manual pages and packages take name and version from here. A test compares README and NEWS with them.
AC_INIT([cetcd], [0.9.0], [], [cetcd])
AC_CONFIG_SRCDIR([src/base/bytes.h])
AC_CONFIG_AUX_DIR([build-aux])
AC_CONFIG_MACRO_DIR([m4])
AC_CONFIG_HEADERS([config.h])
dnl The build needs GNU make (proto/module.am).
AM_INIT_AUTOMAKE([1.16 foreign subdir-objects no-dist-gzip dist-xz tar-pax -Wall -Wno-portability])
AM_SILENT_RULES([yes])

AC_USE_SYSTEM_EXTENSIONS
AC_PROG_CC

dnl REQUIRE_HOST(CONDITION, MESSAGE): refuses a target for which this condition of the preprocessor is false.
AC_DEFUN([REQUIRE_HOST], [AC_COMPILE_IFELSE([AC_LANG_PROGRAM([[#include <limits.h>
#if !($1)
#error
#endif]])], [], [AC_MSG_ERROR([$2])])])
REQUIRE_HOST([defined __linux__],
  [only Linux is supported. Use a Linux virtual machine; the laboratory that './quickstart lab' builds there runs in any browser.])
REQUIRE_HOST([__SIZEOF_POINTER__ == 8],
  [32-bit systems are not supported. Use a 64-bit one; the laboratory that './quickstart lab' builds there runs in any browser.])
dnl The database is in the byte order of the machine that wrote it, and src/bolt reads it as little-endian.
REQUIRE_HOST([__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__],
  [big-endian machines are not supported: the programs would mistake etcd's database for a damaged one. Use etcd itself here.])
REQUIRE_HOST([__GLIBC__ * 100 + __GLIBC_MINOR__ >= 231],
  [the C library must be glibc 2.31 or later, not musl. The static etcdtop and etcdctl that './quickstart portable' builds on Debian run here.])

AC_PROG_SED
AC_PROG_RANLIB
dnl Without the "u" of automake's default, which ar ignores with a warning when it writes deterministic archives.
AC_SUBST([ARFLAGS], [cr])
AM_PROG_AR
m4_ifndef([PKG_PROG_PKG_CONFIG], [m4_fatal([the macros of pkg-config are missing (Debian: pkg-config)])])
m4_ifndef([AX_CHECK_COMPILE_FLAG], [m4_fatal([the Autoconf Archive is missing (Debian: autoconf-archive)])])
PKG_PROG_PKG_CONFIG
AS_IF([test -z "$PKG_CONFIG"], [AC_MSG_ERROR([pkg-config is missing (Debian: pkg-config)])])
AX_CHECK_COMPILE_FLAG([-Wshadow], [], [AC_MSG_ERROR([a GCC- or Clang-compatible compiler is needed])])

dnl The level of behaviour that clients and peers see; the package's own release is PACKAGE_VERSION.
AC_DEFINE([ETCD_API_LEVEL], ["3.6"], [etcd minor version whose behaviour this is])
AC_DEFINE([ETCD_VERSION], ["3.6.14"], [etcd version reported to clients and peers])
AC_DEFINE([ETCD_LATER_VERSION], ["3.7.1"], [the same in a cluster whose version is above ETCD_API_LEVEL])

AC_MSG_CHECKING([whether $CC evaluates the unused branch of some conditional expressions])
AS_IF([bash "$srcdir/packaging/miscompiled.sh" --probe $CC],
  [AC_MSG_RESULT([yes; the source avoids them, and 'make check-compiler' verifies that])], [AC_MSG_RESULT([no])])

AC_ARG_ENABLE([server], [AS_HELP_STRING([--disable-server], [build only the tools: etcdctl, etcdutl and etcdtop])])
AM_CONDITIONAL([SERVER], [test "x$enable_server" != xno])

dnl MISSING(WHAT, DEBIAN-PACKAGE, RPM-PACKAGE) adds to the lists for one message, which follows the last check.
missing= missing_debs= missing_rpms= too_old= llhttp_advice=
AC_DEFUN([MISSING], [missing="${missing:+$missing, }$1" missing_debs="$missing_debs $2" missing_rpms="$missing_rpms $3"])

AC_CHECK_PROGS([PROTOC_C], [protoc-c])
AS_IF([test -z "$PROTOC_C"], [MISSING([protoc-c], [protobuf-c-compiler], [protobuf-c-compiler])])

dnl NEED_LIBRARY(PREFIX, MODULE, DEBIAN-PACKAGE, RPM-PACKAGE)
AC_DEFUN([NEED_LIBRARY], [PKG_CHECK_MODULES([$1], [$2], [], [
  module="$2"
  AS_IF([found=`$PKG_CONFIG --modversion "${module%% *}" 2>/dev/null` && $PKG_CONFIG --exists "${module%% *}"],
    [too_old="${too_old:+$too_old, }$2 (found $found)"], [MISSING([$2], [$3], [$4])])])])
NEED_LIBRARY([UV], [libuv >= 1.40], [libuv1-dev], [libuv-devel])
NEED_LIBRARY([NGHTTP2], [libnghttp2 >= 1.43], [libnghttp2-dev], [libnghttp2-devel])
NEED_LIBRARY([ZLIB], [zlib], [zlib1g-dev], [zlib-devel])
NEED_LIBRARY([ZSTD], [libzstd >= 1.4], [libzstd-dev], [libzstd-devel])
NEED_LIBRARY([LIBARCHIVE], [libarchive >= 3.3], [libarchive-dev], [libarchive-devel])
NEED_LIBRARY([SODIUM], [libsodium >= 1.0.16], [libsodium-dev], [libsodium-devel])
AS_IF([test "x$enable_server" != xno], [NEED_LIBRARY([SECCOMP], [libseccomp >= 2.5], [libseccomp-dev], [libseccomp-devel])])
NEED_LIBRARY([PROTOBUF_C], [libprotobuf-c >= 1.3], [libprotobuf-c-dev], [protobuf-c-devel])
NEED_LIBRARY([OPENSSL], [openssl >= 3.0], [libssl-dev], [openssl-devel])
NEED_LIBRARY([JANSSON], [jansson >= 2.13], [libjansson-dev], [jansson-devel])
NEED_LIBRARY([CRYPT], [libxcrypt], [libcrypt-dev], [libxcrypt-devel])
NEED_LIBRARY([YAML], [yaml-0.1], [libyaml-dev], [libyaml-devel])
NEED_LIBRARY([NCURSESW], [ncursesw], [libncurses-dev], [ncurses-devel])
PKG_CHECK_MODULES([TINFO], [tinfo], [], [TINFO_LIBS=$NCURSESW_LIBS])
AC_CHECK_PROGS([INFOCMP], [infocmp])
AS_IF([test -z "$INFOCMP"], [MISSING([infocmp], [ncurses-bin], [ncurses])])
NEED_LIBRARY([READLINE], [readline], [libreadline-dev], [readline-devel])
PKG_CHECK_MODULES([CMOCKA], [cmocka], [],
  [AC_MSG_WARN([cmocka is missing (libcmocka-dev or libcmocka-devel): the programs can be built, the tests cannot])])
AC_CHECK_HEADERS([uthash.h], [], [MISSING([uthash.h], [uthash-dev], [uthash-devel])])

dnl llhttp is a library of its own where the system has it (Debian: libllhttp-dev). Older systems have its sources in node-llhttp, and
dnl they are compiled in (src/http/llhttp_api.c).
AC_ARG_WITH([llhttp-source], [AS_HELP_STRING([--with-llhttp-source=DIR], [folder of llhttp.c, api.c and http.c (default /usr/share/llhttp)])],
  [llhttp_source=$withval], [llhttp_source=/usr/share/llhttp])
AC_CHECK_LIB([llhttp], [llhttp_init], [LLHTTP_LIBS=-lllhttp],
  [AS_IF([test ! -f "$llhttp_source/llhttp.c"], [MISSING([llhttp], [libllhttp-dev], [llhttp-devel])
    llhttp_advice="
Debian 12 and Ubuntu 24.04 call libllhttp-dev node-llhttp. Without a package, unpack a release of llhttp (a tag release/vX.Y.Z of
https://github.com/nodejs/llhttp) and pass --with-llhttp-source=DIR/src."])
  llhttp_headers=$llhttp_source/../include
  test -f "$llhttp_headers/llhttp.h" || llhttp_headers=/usr/share/include/llhttp
  LLHTTP_CFLAGS="-isystem $llhttp_source -isystem $llhttp_headers"])
AC_SUBST([LLHTTP_LIBS])
AC_SUBST([LLHTTP_CFLAGS])
AM_CONDITIONAL([COMPILE_LLHTTP], [test -n "$LLHTTP_CFLAGS"])

AC_ARG_ENABLE([sanitizers],
  [AS_HELP_STRING([--enable-sanitizers@<:@=LIST@:>@], [compile with sanitizers (default list: address,undefined)])],
  [AS_CASE([$enableval], [yes], [SANITIZERS=address,undefined], [no], [SANITIZERS=], [SANITIZERS=$enableval])], [SANITIZERS=])
AS_IF([test -n "$SANITIZERS"], [
  SANITIZER_CFLAGS="-fsanitize=$SANITIZERS -fno-omit-frame-pointer -fno-sanitize-recover=all"
])
dnl The tests start thousands of processes. Without the relocation of the sanitizers' tables, a start takes a third less time.
AS_CASE([$SANITIZERS], [*address*], [
  AX_APPEND_LINK_FLAGS([-no-pie -static-libasan -static-libubsan], [SANITIZER_LDFLAGS], [$SANITIZER_CFLAGS])
  dnl gold links the hundreds of test programs in less than half the time, but warns of clang's runtime. lld would not do: its --wrap
  dnl also redirects calls within a file.
  AX_APPEND_LINK_FLAGS([-fuse-ld=gold], [SANITIZER_LDFLAGS], [$SANITIZER_CFLAGS -Wl,--fatal-warnings])
])
AC_SUBST([SANITIZER_CFLAGS])
AC_SUBST([SANITIZER_LDFLAGS])

dnl What the compiler offers of OpenSSF's "Compiler Options Hardening Guide for C and C++". Sanitizers check more, and the fortified
dnl functions would hide accesses from them. CFLAGS and LDFLAGS come later on the command line, so they can override each of these.
dnl -fno-delete-null-pointer-checks is left out: with it gcc ignores returns_nonnull, and warns of paths that do not exist.
AC_ARG_ENABLE([hardening], [AS_HELP_STRING([--disable-hardening], [compile without stack protector, FORTIFY_SOURCE and the like])])
AS_IF([test "x$enable_hardening" != xno && test -z "$SANITIZERS"], [
  AX_APPEND_COMPILE_FLAGS([-fPIE -fstack-protector-strong -fstack-clash-protection -fcf-protection=full -mbranch-protection=standard \
    -ftrivial-auto-var-init=zero -fstrict-flex-arrays=3 -fno-strict-overflow -fno-strict-aliasing \
    -Wformat-security -Wtrampolines], [HARDENING_CFLAGS], [-Wall -Werror])
  dnl A packager's own level stands. Without optimization, or with an old compiler, glibc warns of a level that it cannot give.
  AS_CASE(["$CPPFLAGS $CFLAGS"], [*_FORTIFY_SOURCE*], [], [
    for level in 3 2; do
      AX_CHECK_COMPILE_FLAG([-U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=$level],
        [HARDENING_CFLAGS="$HARDENING_CFLAGS -U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=$level"; break], [], [-Werror],
        [AC_LANG_PROGRAM([[#include <string.h>]])])
    done])
  dnl With -z now, the stubs of the procedure linkage table would only cost a jump for each call of a library.
  AX_APPEND_COMPILE_FLAGS([-fno-plt], [HARDENING_CFLAGS], [-Wall -Werror])
  AX_APPEND_LINK_FLAGS([-pie -Wl,-z,relro -Wl,-z,now -Wl,-z,noexecstack -Wl,-z,separate-code -Wl,--as-needed], [HARDENING_LDFLAGS], [-fPIE])
])
AC_SUBST([HARDENING_CFLAGS])
AC_SUBST([HARDENING_LDFLAGS])

dnl server/process/allocator.h gives the reason for jemalloc. Sanitizers bring their own allocator.
AC_ARG_WITH([jemalloc], [AS_HELP_STRING([--without-jemalloc], [let the server use the malloc of glibc, which is slower])])
AS_IF([test "x$with_jemalloc" != xno && test "x$enable_server" != xno && test -z "$SANITIZERS"],
  [PKG_CHECK_MODULES([JEMALLOC], [jemalloc >= 5.2], [],
    [AS_IF([test "x$with_jemalloc" = xyes], [MISSING([jemalloc], [libjemalloc-dev], [jemalloc-devel])],
      [AC_MSG_WARN([jemalloc is missing (libjemalloc-dev or jemalloc-devel): the server will be slower])])])])
AM_CONDITIONAL([JEMALLOC], [test -n "$JEMALLOC_LIBS"])

AS_IF([test -n "$too_old"], [AC_MSG_ERROR([this system's libraries are too old: the build needs $too_old${missing:+, and lacks $missing}. \
Add newer ones to PKG_CONFIG_PATH, or run 'make release' on Debian: that archive runs here.])])
AS_IF([test -n "$missing"], [AC_MSG_ERROR([missing: $missing. Install with
    apt-get install$missing_debs    (Debian, Ubuntu)
    dnf install$missing_rpms    (Fedora; RHEL with the CRB and EPEL repositories)$llhttp_advice])])

dnl A shared libarchive is not linked, but loaded by the name that the linker would record. src/tools/logs/libarchive.h says why.
AC_MSG_CHECKING([for the name of the shared libarchive])
other_libs=$LIBS LIBS="$LIBARCHIVE_LIBS $LIBS" libarchive_soname=
AC_LINK_IFELSE([AC_LANG_CALL([], [archive_read_new])], [libarchive_soname=`grep -aom1 'libarchive\.so[[.0-9]]*' conftest$EXEEXT`])
LIBS=$other_libs
AC_MSG_RESULT([${libarchive_soname:-none}])
AS_IF([test -n "$libarchive_soname"], [LIBARCHIVE_LIBS=-ldl])
AC_SUBST([LIBARCHIVE_SONAME], [$libarchive_soname])

dnl The warnings of a newer compiler or library must not stop a user's build.
AC_ARG_ENABLE([werror], [AS_HELP_STRING([--enable-werror], [turn warnings into errors, as CI does])])
WARNING_CFLAGS="-Wall -Wextra -Wshadow -Wconversion -Wsign-conversion -Wstrict-prototypes -Wmissing-prototypes -Wold-style-definition -Wvla -Wundef"
AS_IF([test "x$enable_werror" = xyes], [WARNING_CFLAGS="$WARNING_CFLAGS -Werror"])
AM_CONDITIONAL([WERROR], [test "x$enable_werror" = xyes])
AC_SUBST([WARNING_CFLAGS])

dnl The programs print their own completion scripts and the laboratory's page, so the build has to run them.
AC_ARG_VAR([EMULATOR], [command that runs cross-compiled programs, such as qemu-aarch64])
AS_IF([test "x$cross_compiling" != xyes || test -n "$EMULATOR"], [can_run_programs=yes], [can_run_programs=no])
AM_CONDITIONAL([CAN_RUN_PROGRAMS], [test $can_run_programs = yes])

dnl The laboratory for a browser is optional.
AC_ARG_VAR([WASM_CC], [C compiler for wasm32-wasi, with its options])
AC_ARG_WITH([wasm], [AS_HELP_STRING([--without-wasm], [do not build the laboratory for a browser])])
AS_CASE([$CC], [ccache\ *], [wasm_cache="ccache "], [wasm_cache=])
: "${WASM_CC:=${wasm_cache}clang --target=wasm32-wasi}"
AC_MSG_CHECKING([whether $WASM_CC builds WebAssembly])
has_wasm=no
echo 'int main(void) { return 0; }' >conftest.c
AS_IF([test "x$with_wasm" != xno && test $can_run_programs = yes &&
       $WASM_CC -o conftest.wasm conftest.c >&AS_MESSAGE_LOG_FD 2>&1], [has_wasm=yes])
rm -f conftest.c conftest.wasm
AC_MSG_RESULT([$has_wasm])
AS_IF([test "x$with_wasm$has_wasm" = xyesno],
      [AC_MSG_ERROR([--with-wasm needs Debian's clang, lld, wasi-libc and libclang-rt-dev-wasm32])])
AM_CONDITIONAL([WASM], [test "x$has_wasm" = xyes])
AS_IF([test "x$cross_compiling" = xyes], [native_cc=cc], [native_cc=$CC])
AC_SUBST([WASM_HOST_ARCH], [`$native_cc -print-multiarch 2>/dev/null`])

dnl Assertions are part of the product's safety: they stay on in every build.
AC_CHECK_DECL([NDEBUG], [AC_MSG_WARN([NDEBUG is ignored: the assertions stay on])
  CFLAGS="$CFLAGS -UNDEBUG"])

AC_CONFIG_FILES([Makefile])
AC_OUTPUT
