/* A member's log since a given time, from all the places that a host has it in. */
#include "tools/host/member_log.h"

#include "base/duration.h"
#include "tests/unit/scratch_folder.h"
#include "tools/host/host_internal.h"
#include "tools/host/log_finder.h"
#include "tools/logs/log_reader.h"

/* Times are seconds after START. `records FIRST LAST`; `file NAME FIRST LAST [FILTER]`. */
#define START (INT64_C(1767000000) * SECOND)
#define TOOLS                                                                                                \
    "records() { seq $1 $2 | awk '{ printf "                                                                 \
    "\"{\\\"level\\\":\\\"info\\\",\\\"ts\\\":1767%06d,\\\"msg\\\":\\\"%d\\\"}\\n\", $1, $1 }'; };"          \
    "file() { records $2 $3 | ${4:-cat} >$1; touch -d @$((1767000000 + $3)) $1; };"                          \
    "printf '#!/bin/sh\\ncase \"$*\" in *--unit=*--since=@1767*) cat unit;; *=kernel*) cat kernel;; esac' "  \
    ">journalctl; chmod +x journalctl;"

static struct buf told, copy;
static uint64_t bytes_read;

static void on_line(void *context, const struct log_line *line)
{
    buf_printf(context, "%s,", line->message);
}

static void on_end(void *context, const struct log_summary *summary)
{
    if (summary->problem != NULL) buf_printf(context, "(%s)", summary->problem);
}

static bool on_progress(void *context, uint64_t done, uint64_t total)
{
    (void)context;
    (void)total;
    bytes_read = done;
    return true;
}

/* Frees the member. */
static void check(struct host_member member, int64_t since, const char *streamed, size_t limit,
                  const char *copied)
{
    const struct log_sink sink = {&told, on_line, on_end, .on_progress = on_progress};
    const struct host host = {.root = scratch_folder};
    member.user.id = geteuid();
    member_log_stream(&host, &member, START + since * SECOND, &sink);
    assert_string_equal(buf_string(&told), streamed);
    buf_deinit(&told);

    member_log_copy(&host, &member, START + since * SECOND, limit, &copy);
    assert_true(copy.size <= limit);
    struct log_reader *reader = log_reader_new("", 0, &sink);
    log_reader_feed(reader, buf_bytes(&copy));
    log_reader_finish(reader, NULL);
    assert_string_equal(buf_string(&told), copied);

    buf_deinit(&told);
    buf_deinit(&copy);
    arena_free(member.arena);
}

static struct host_member member_with_file(void)
{
    struct host_member member = launch_new_member("test");
    member.log_file = arena_printf(member.arena, "%s/etcd.log", scratch_folder);
    return member;
}

static void rotated_files_are_read_but_not_those_of_a_neighbour(void **state)
{
    (void)state;
    scratch_run(
        TOOLS
        "file etcd.log.2.gz 1 3 gzip; file etcd.log.1 4 4; file etcd-2026-01-02T03-04-05.000.log.gz 5 5 gzip;"
        "file etcd.log-20260102 6 6; file etcd.log 7 8; file etcd-2.log 9 9; file etcd.log.1.gz.tmp 4 4");
    check(member_with_file(), 3, "3,4,5,6,7,8,", 140, "6,7,8,");
}

static void assert_last_line(const char *message)
{
    struct member_log log = {0};
    struct host_member member = member_with_file();
    member.user.id = geteuid();
    member_log_read(&log, &(struct host){.root = scratch_folder}, &member);
    assert_true(log.count > 0);
    assert_string_equal(log.lines[log.count - 1].message, message);
    member_log_deinit(&log);
    arena_free(member.arena);
}

static void the_last_lines_are_found_after_any_rotation(void **state)
{
    (void)state;
    scratch_run(TOOLS "file etcd.log-20260102 1 2");
    assert_last_line("2");
    scratch_run(TOOLS "file etcd.log.2.gz 3 50000 gzip; touch etcd.log.1 etcd.log");
    assert_last_line("50000");
    scratch_run(TOOLS ": | gzip >etcd.log.1.gz");
    assert_last_line("50000");
    scratch_run(TOOLS "file etcd.log 50001 50002; touch etcd.log.2.gz");
    assert_last_line("50002");
}

static void a_large_file_is_entered_by_time(void **state)
{
    (void)state;
    scratch_run(TOOLS "file etcd.log.1 1 50000 gzip; file etcd.log 50001 200000");
    check(member_with_file(), 199999, "199999,200000,", 9999, "199999,200000,");
    assert_in_range(bytes_read, 1, 1200000);
}

static void the_journal_adds_what_the_file_lacks(void **state)
{
    (void)state;
    scratch_run(
        TOOLS "file etcd.log 2 3; records 1 3 >unit; echo '1767000004.0 h systemd[1]: http://a:pw@b' >>unit;"
              "printf '1767000002.5 h kernel: %s\\n' 'usb 1-1: reset' 'Killed process 7' >kernel");
    struct host_member member = member_with_file();
    member.unit = "etcd.service";
    check(member, 0, "2,3,1,http://a:pw@b,Killed process 7,", 9999, "1,2,Killed process 7,3,http://***@b,");
}

static void a_running_container_leads_to_those_before_it(void **state)
{
    (void)state;
    scratch_run(TOOLS "p=$0/var/log/pods/p/etcd; mkdir -p $p; ln -s $p/10.log var/log/etcd-id.log;"
                      "file $p/9.log 1 1; file $p/10.log.20260102-030405.gz 2 2 gzip; file $p/10.log 3 3");
    struct host_member member = launch_new_member("test");
    member.log_pattern = "/var/log/*-id.log";
    check(member, 0, "1,2,3,", 9999, "1,2,3,");
}

static void a_missing_log_is_a_problem(void **state)
{
    (void)state;
    scratch_run(TOOLS);
    check(launch_new_member("test"), 0, "(" HOST_NO_LOG ")", 9999, "");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        IN_SCRATCH_FOLDER(rotated_files_are_read_but_not_those_of_a_neighbour),
        IN_SCRATCH_FOLDER(the_last_lines_are_found_after_any_rotation),
        IN_SCRATCH_FOLDER(a_large_file_is_entered_by_time),
        IN_SCRATCH_FOLDER(the_journal_adds_what_the_file_lacks),
        IN_SCRATCH_FOLDER(a_running_container_leads_to_those_before_it),
        IN_SCRATCH_FOLDER(a_missing_log_is_a_problem),
    };
    setenv("PATH", ".:/usr/bin:/bin", 1);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
