#include "member/member.h"
#include "tools/host/survey_internal.h"

#include "base/arena_text.h"
#include "base/array.h"
#include "base/cstring.h"
#include "base/duration.h"
#include "net/loop.h"
#include "tools/host/log_report.h"
#include "tools/host/run_end.h"
#include "tools/triage/collect/collect.h"

#include <stdlib.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

bool survey_is_alone(const struct survey *survey)
{
    size_t listed = 0;
    for (size_t i = 0; i < survey->row_count; i++) listed += survey->rows[i].peer_url[0] != 0;
    return listed == 1 && !survey->subject->is_silent && survey->subject->peer_url[0] != 0;
}

/* ---- The log and the process ---- */

static void survey_log(const struct survey *survey)
{
    int64_t now = clock_wall();
    Cetcdpb__Report *report = log_report_of(&survey->log, !survey->subject->is_silent, now, survey->arena);
    /* Leave out the warnings and slow calls of a member that is gone, because its postmortem explains it. */
    if (survey->subject->is_refused) report->n_conditions = report->n_slow_calls = 0;
    host_report_write_log(survey->out, now, report);
}

/* Notes a process that started before its certificates were renewed. If the log does not show the start, it uses the
 * modification time of /proc/PID, which is set on first access and so is never too early. */
static void survey_start(const struct survey *survey)
{
    const struct member_log *log = &survey->log;
    size_t run = run_first_line(log, log->count);
    struct stat process;
    int64_t started = INT64_MAX;

    if (run < log->count && log->lines[run].wall != 0 && log->lines[run].event.kind == EVENT_STARTS)
        started = log->lines[run].wall;
    else if (stat(TEXT("%s/proc/%d", survey->host->root, survey->member->pid), &process) == 0)
        started = (process.st_mtime + 1) * SECOND;
    if (started < survey->renewed) ADD_FACT(HOST_STARTED, .value = (double)started / 1e9);
}

/* Adds the process's peer URLs and, if it is silent, its limit and count of open files. Our members report
 * these themselves. The original etcd does not, and serves no metrics once it has run out of descriptors. */
static void survey_process(const struct survey *survey)
{
    static const char label[] = "Max open files";
    const struct host_member *member = survey->member;
    const char *path = host_path(survey->host, survey->arena, TEXT("/proc/%d/limits", member->pid));
    const char *row = strstr(host_read_text(survey->arena, path), label);
    if (row == NULL) return;

    ADD_FACT(HOST_PEER_FLAG, .text = member->settings[HOST_ADVERTISE_PEER_URLS]);
    ADD_FACT(HOST_PEER_LISTENERS, .text = member->settings[HOST_PEER_URLS]);
    if (!survey->subject->is_silent) return;
    ADD_FACT(HOST_FILE_LIMIT, .value = strtod(row + strlen(label), NULL));
    ADD_FACT(HOST_OPEN_FILES,
             .value =
                 (double)host_glob(survey->host, survey->arena, TEXT("/proc/%d/fd/*", member->pid)).count);
}

/* ---- Detecting a sync that hangs ---- */

/* Returns the thread's counts of context switches if it waits for a disk, else NULL. Only root sees its system call. */
static const char *switches_if_waiting(const struct survey *survey, const char *thread)
{
    const char *status = host_read_text(survey->arena, TEXT("%s/status", thread));
    long call = strtol(host_read_text(survey->arena, TEXT("%s/syscall", thread)), NULL, 10);
    bool waits = call == SYS_fdatasync || call == SYS_fsync || strstr(status, "\nState:\tD") != NULL;
    return waits ? strstr(status, "\nvoluntary_ctxt_switches") : NULL;
}

/* Reports a thread that stays blocked on a disk, because the original etcd reports a sync only after it has
 * ended. This only watches the member's threads in /proc, and does no I/O on that disk. */
static void survey_threads(const struct survey *survey)
{
    enum { SAMPLES = 30, PAUSE_US = 50000 };
    const struct words threads =
        host_glob(survey->host, survey->arena, TEXT("/proc/%d/task/*", survey->member->pid));
    for (size_t i = 0; i < threads.count && !survey->member->is_frozen; i++) {
        const char *first = switches_if_waiting(survey, word_string(&threads, i)), *now = first;
        for (int look = 0; now != NULL && strcmp(now, first) == 0; look++) {
            if (look == SAMPLES) {
                ADD_FACT(HOST_SYNC_STUCK, .value = SAMPLES * PAUSE_US / 1e6);
                return;
            }
            usleep(PAUSE_US);
            now = switches_if_waiting(survey, word_string(&threads, i));
        }
    }
}

/* ---- Running the survey ---- */

static bool is_client_of(const struct survey *survey, const struct host_api_server *server)
{
    for (size_t i = 0; i < server->endpoints.count; i++)
        if (host_member_at(survey->host, word_string(&server->endpoints, i), "", "") == survey->member)
            return true;
    return false;
}

static void read_log(struct survey *survey)
{
    if (survey->subject->is_silent && !survey->subject->lacks_login) {
        member_log_read(&survey->log, survey->host, survey->member);
        return;
    }

    int64_t begun = clock_monotonic(), *budget = &survey->options->log_budget;
    member_log_read_within(&survey->log, survey->host, survey->member, *budget);
    *budget -= MIN(*budget, clock_monotonic() - begun);
    if (survey->log.is_cut)
        ADD_FACT(HOST_LOG_CUT, .text = "the newest lines of the log on this host, since journalctl is slow");
}

/* Adds the commands that replace this member. k3s and RKE2 get none, since they manage their members themselves. */
static void survey_replacement(const struct survey *survey)
{
    const struct host_member *member = survey->member;
    if (member->distribution != HOST_BY_HAND || host_setting_is_lost(member, HOST_NAME)) return;

    const char *name = arena_shell_word(survey->arena, member->settings[HOST_NAME]);
    ADD_FACT(HOST_NAME, .text = member->settings[HOST_NAME]);
    ADD_FACT(HOST_REPLACE, .text = TEXT("etcdctl --local member replace %s", name));

    /* Name a pod's manifest by its path in HOST_PARKED_MANIFESTS, because it is edited while the pod is stopped. */
    struct host_member stopped = *member;
    if (member->is_pod)
        stopped.origin = host_path(survey->host, survey->arena,
                                   TEXT(HOST_PARKED_MANIFESTS "/%s", path_base_name(member->origin)));
    if (installer_of(member) != HOST_BY_HAND)
        ADD_FACT(HOST_SETTINGS_IN,
                 .text = installer_step(survey->host, &stopped, INSTALLER_SETTINGS, survey->arena));
    ADD_FACT(HOST_SET_ASIDE, .text = installer_set_aside(survey->host, member, survey->arena));
    ADD_FACT(HOST_START, .text = STEP(START));
}

/* Finds a second row for a silent member: an endpoint such as 127.0.0.1, which the member list does not have. Only this
 * host can tell that both are the same. */
static void survey_duplicate(const struct survey *survey)
{
    if (!survey->subject->is_silent || survey->subject->peer_url[0] == 0) return;
    EACH_OF (row, survey->rows, survey->row_count) {
        bool is_unclaimed = row->is_silent && row->peer_url[0] == 0;
        if (is_unclaimed && host_member_at(survey->host, row->endpoint, "", "") == survey->member)
            host_report_write_duplicate(survey->out, row->serial);
    }
}

static void survey_member(struct survey *survey)
{
    survey->facts = facts_new(survey->arena);
    host_report_write_member(survey->out, survey->subject->serial);
    survey_duplicate(survey);

    ADD_FACT(HOST_INSTALLER, .text = STEP(NAME));
    if (!installer_is_parked(survey->host, survey->member)) ADD_FACT(HOST_STOP, .text = STEP(STOP));
    ADD_FACT(HOST_RESTART, .text = STEP(RESTART));
    ADD_FACT(HOST_CHANGE_FLAG, .text = STEP(CHANGE_FLAG));
    ADD_FACT(HOST_READ_LOG, .text = STEP(READ_LOG));
    if (STEP(RENEW)[0] != 0) ADD_FACT(HOST_RENEW_ALL, .text = STEP(RENEW));
    const char *const *settings = survey->member->settings;
    if (strspn(settings[HOST_FORCE_NEW_CLUSTER], "tT1") > 0 &&
        !member_would_ignore_force(fs_real(), settings[HOST_DATA_DIR], settings[HOST_WAL_DIR]))
        ADD_FACT(HOST_FORCED, .degree = !survey_is_alone(survey));
    survey_replacement(survey);

    read_log(survey);
    survey_log(survey);
    survey_certificates(survey);
    ADD_FACT(HOST_RENEWED, .value = (double)survey->renewed / 1e9);
    survey_peers(survey);
    survey_start(survey);
    survey_process(survey);
    if (!survey->member->is_stopped || survey->member->tracer > 0) survey_threads(survey);

    member_log_deinit(&survey->log);
    facts_write(survey->facts, survey->out);
}

void survey_write(struct host *host, const struct postmortem_subject *subjects, size_t count,
                  struct survey_options *options, struct buf *out)
{
    /* The model may list a silent member twice: by the endpoint that the user gave, and from the member list. Prefer
     * the row from the member list. */
    const struct postmortem_subject *own[HOST_MEMBERS_MAX] = {NULL};
    for (const struct postmortem_subject *row = subjects; row < subjects + count; row++) {
        const struct host_member *member = host_member_at(host, row->endpoint, row->name, row->peer_url);
        if (member == NULL || member->is_untrusted || member->denied[0] != 0) continue;
        if (own[member - host->members] == NULL || row->peer_url[0] != 0) own[member - host->members] = row;
    }

    for (size_t i = 0; i < host->count; i++) {
        if (own[i] == NULL) continue;
        struct survey survey = {.host = host,
                                .member = &host->members[i],
                                .subject = own[i],
                                .rows = subjects,
                                .row_count = count,
                                .options = options,
                                .arena = arena_new(),
                                .out = out};
        const struct host_api_server server = host_find_api_server(host, survey.arena);
        if (is_client_of(&survey, &server)) survey.api_server = server;
        survey_member(&survey);
        arena_free(survey.arena);
    }
}

/* If the local member answers, its peers are asked with short timeouts. Peers that it does not list were probably
 * removed, and their hosts may be gone. */
struct survey_options survey_options_of(const struct model *model)
{
    int64_t dial = collect_dial_timeout(&model->intent), delay = model->own_delay;
    return (struct survey_options){.timeout_if_silent = dial + delay,
                                   .timeout_if_alone =
                                       (model->intent.dial_timeout > 0 ? dial : MIN(dial, SECOND)) + delay,
                                   .timeout_in_cluster = MIN(dial, SECOND / 3) + delay,
                                   .log_budget = HOST_JOURNAL_TIMEOUT,
                                   .login = model->login};
}

uint64_t survey_fingerprint(const struct model *model)
{
    uint64_t hash = 1;
    EACH_ROW (member, model) {
        bool is_silent = member->status.asked && !member->status.good;
        if (member->status.good && !model->member_list.asked) return 0;
        hash = hash * 1000003 + 4 * member->serial + (member->listed ? 2 : 0) + is_silent;
    }
    return model_waits_for_endpoints(model) ? 0 : hash;
}
