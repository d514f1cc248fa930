/* restore: brings a whole cluster back, with one command on each host.
 *
 * The first host decides everything that the members must agree on: the state, the revision at which the cluster goes
 * on, and the members. It prints that as a *plan*, and every other host reproduces the plan or refuses.
 *
 * The cluster's token, and so all ids, are derived from the plan. Members with different plans, and former members,
 * therefore never accept each other, whatever the operator types.
 */
#include "archive/restore/restore.h"
#include "base/crc32c.h"
#include "base/moment.h"
#include "base/shell_word.h"
#include "base/temporary.h"
#include "shell/base/progress.h"
#include "shell/base/time_flag.h"
#include "shell/offline/etcdutl.h"
#include "shell/offline/etcdutl_archive.h"
#include "shell/offline/restore_auth.h"
#include "shell/offline/restore_rules.h"
#include "shell/offline/restore_site.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#define TEXT(...) arena_printf(job->shell->arena, __VA_ARGS__)

#define NEWEST_PREFIX "newest."

/* What all hosts must agree on. Its text form, for --plan, is [newest.]POINT.REVISION.CHECK. */
struct plan {
    bool is_newest; /* the newest state was requested, so no host may have a later one */
    struct archive_point point;
    int64_t revision; /* the revision at which the restored cluster starts */
    uint32_t check;   /* a hash of that revision and the members' URLs */
};

struct job {
    struct shell *shell;
    const struct invocation *line;
    bool is_dry_run, is_first_host;
    struct restore_site site;
    struct stored_input input;
    struct archive_target target;
    const char *database;
    struct archive_restored state;
    struct plan plan;
    int64_t seen; /* the highest revision that is known to have existed */
    struct stored_members backup;
    struct restore_rules rules;
    const char *list;
    struct cluster_initial members;
    const struct cluster_initial_member *own; /* this host's member; NULL only in a dry run */
    const char *answering;                    /* a line for each member that still accepts connections */
};

static const char *option(const struct job *job, const char *name)
{
    return flag_string(&job->line->flags, name);
}

static bool has_backups(const struct job *job)
{
    return job->input.opened.kind == OPENED_BACKUPS;
}

static const char *urls_of(const struct job *job, const struct cluster_initial_member *member)
{
    struct buf urls = {0};
    cluster_urls_join(&urls, &member->peer_urls);
    return arena_take_text(job->shell->arena, &urls);
}

/* ---- the plan ---- */

static const char *plan_text(const struct job *job)
{
    return TEXT("%s%s.%" PRId64 ".%08" PRIx32, job->plan.is_newest ? NEWEST_PREFIX : "",
                point_text(job->plan.point).text, job->plan.revision, job->plan.check);
}

static bool parse_plan(struct job *job, const char *text)
{
    job->plan.is_newest = bytes_starts_with(bytes_from_string(text), BYTES_LITERAL(NEWEST_PREFIX));
    const char *point = job->plan.is_newest ? text + strlen(NEWEST_PREFIX) : text;
    const char *dot = strchr(point, '.');
    if (dot == NULL || !point_parse(TEXT("%.*s", (int)(dot - point), point), &job->plan.point)) return false;
    char *end;
    job->plan.revision = strtoll(dot + 1, &end, 10);
    if (*end == '.') job->plan.check = (uint32_t)strtoul(end + 1, NULL, 16);
    return job->plan.point.has_check && strcmp(plan_text(job), text) == 0;
}

/* Hashes the plan's revision and the members' peer URLs. Their names and order do not affect the hash. */
static uint32_t plan_checksum(const struct job *job)
{
    uint32_t sum = 0;
    for (size_t i = 0; i < job->members.count; i++) {
        const char *text = TEXT("%s %" PRId64, urls_of(job, &job->members.items[i]), job->plan.revision);
        sum += crc32c(0, text, strlen(text));
    }
    return sum;
}

static int64_t highest_revision_in(const char *directory)
{
    return directory[0] == '\0'
               ? 0
               : archive_measure(&(const struct archive_place){fs_real(), &directory, .count = 1}).revision;
}

/* Returns the highest revision in the source archive. For a snapshot file, it searches the file's directory,
 * which may hold newer backups. */
static int64_t highest_revision_near_source(const struct job *job)
{
    if (has_backups(job)) return job->state.extent.revision;
    char *parent = fs_parent(job->input.opened.path);
    int64_t revision = highest_revision_in(parent);
    free(parent);
    return revision;
}

/* Makes the plan on the first host. */
static struct error *make_plan(struct job *job)
{
    const int64_t known[] = {job->state.revision, highest_revision_near_source(job), job->site.revision,
                             highest_revision_in(job->site.backups), flag_int(&job->line->flags, "above")};
    for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++)
        if (known[i] > job->seen) job->seen = known[i];

    job->plan.point = job->state.point;
    TRY(etcdutl_revision_above(job->seen, &job->plan.revision));
    job->plan.check = plan_checksum(job);
    return NULL;
}

/* Checks --plan against the members and this host's data directory. Revisions in the backups are ignored,
 * because hosts that have already started write higher ones there. */
static struct error *check_plan(const struct job *job)
{
    const struct restore_site *site = &job->site;
    if (job->plan.check != plan_checksum(job))
        return error_new(
            ERROR_INVALID,
            "this plan was not made for the members %s: give --plan and --members as the first host has "
            "printed them",
            job->list);
    if (site->revision < job->plan.revision || (site->revision == job->plan.revision && site->is_unused))
        return NULL;
    return error_new(ERROR_INVALID,
                     "%s has been used at revision %" PRId64 ", so this plan would repeat revisions.\n"
                     "Unless the restored cluster already works, stop all members, and begin again "
                     "on this host, without --plan%s",
                     site->data, site->revision,
                     has_backups(job) ? TEXT(" and with --point %s", point_text(job->plan.point).text) : "");
}

/* Whether `revision` is newer than the restored state. On later hosts, a revision at least ETCDUTL_REVISION_STEP
 * ahead does not count: it follows a restore, and may come from members that have already started. */
static bool is_later(const struct job *job, int64_t revision)
{
    return revision > job->state.revision &&
           (job->is_first_host || revision - job->state.revision < ETCDUTL_REVISION_STEP);
}

/* Fails if the newest state was requested, but this host has a later one. The source may be from a member
 * that stopped early, or a copy that lacks the last files. */
static struct error *check_is_newest(const struct job *job)
{
    const struct restore_site *site = &job->site;
    struct archive_restored own = {0};
    if (!job->plan.is_newest || job->answering[0] != '\0') return NULL;
    if (highest_revision_in(site->backups) > job->state.revision)
        error_free(archive_locate(&(const struct archive_place){fs_real(), &site->backups, .count = 1},
                                  (struct archive_target){0}, job->shell->arena, &own));

    bool is_archived = is_later(job, own.revision);
    if (!is_archived && (site->is_unused || !is_later(job, site->current))) return NULL;
    return error_new(ERROR_INVALID,
                     "this is not the newest state: %s has revision %" PRId64
                     ".\nTo keep the later changes, %s %s%s.\nTo drop them, use %s",
                     is_archived ? site->backups : site->data, is_archived ? own.revision : site->current,
                     job->is_first_host
                         ? "restore"
                         : TEXT("stop all members, and begin again on this host, with --above %" PRId64
                                " instead of --plan,",
                                job->plan.revision),
                     is_archived ? "from that directory" : "from a backup that has them",
                     is_archived ? ""
                                 : ". Or go on from this member's data (recovery.md, \"The quorum is lost\")",
                     job->is_first_host ? TEXT("--point %s", point_text(job->plan.point).text)
                                        : TEXT("--plan %s", plan_text(job) + strlen(NEWEST_PREFIX)));
}

/* ---- the members ---- */

static struct error *choose_members(struct job *job)
{
    TRY(restore_members_read(job->database, job->shell->arena, &job->backup));
    job->list = option(job, "members");
    if (job->list[0] == '\0') {
        if (job->is_first_host)
            TRY(restore_members_check(&job->backup, job->site.members.all, job->site.initial_cluster,
                                      restore_site_is_foreign(&job->site, &job->backup)));
        job->list = job->backup.all;
    }
    struct error *error = cluster_initial_parse(job->list, &job->members);
    if (error != NULL) return error_wrap(error, "--members takes NAME=PEER-URL,NAME=PEER-URL");

    /* Only the first host probes for running members. Later hosts would find members that are already
     * restored. */
    const char *everybody = job->list, *others[] = {job->backup.all, job->site.members.all};
    for (size_t i = 0; i < 2; i++)
        if (others[i][0] != '\0') everybody = TEXT("%s,%s", everybody, others[i]);
    job->answering = job->is_first_host ? restore_members_probe(everybody, job->shell->arena) : "";
    return NULL;
}

static struct error *find_own_member(struct job *job)
{
    const struct restore_site *site = &job->site;
    const char *remedy = job->is_first_host
                             ? "give all of them with --members NAME=PEER-URL,NAME=PEER-URL"
                             : "begin again without --plan, and give all of them with --members";
    if (site->data[0] == '\0') return NULL;
    const struct cluster_initial_member *own =
        restore_members_find(&job->members, site->name, site->peer_urls);
    if (own == NULL && site->name[0] == '\0')
        return error_new(ERROR_INVALID, "say with --name which of these members this is: %s", job->list);
    if (own == NULL)
        return error_new(
            ERROR_INVALID,
            "%s%s is not one of the members %s.\nChoose one with --name and --data-dir. If the members have "
            "changed, %s",
            site->name, site->origin[0] != '\0' ? TEXT(" (from %s)", site->origin) : "", job->list, remedy);

    /* Refuse a backup whose peer URLs differ from the configured ones, unless --members is given. In that
     * case trust --members: the configured URLs matter only at the first start, and may be out of date. */
    if (site->peer_urls[0] != '\0' && !restore_member_is_at(own, site->peer_urls) &&
        option(job, "members")[0] == '\0')
        return error_new(ERROR_INVALID,
                         "the backup has %s at %s, but %s has it at %s.\nTo say where the members are, %s",
                         own->name, urls_of(job, own), site->origin, site->peer_urls, remedy);
    job->own = own;
    return NULL;
}

/* ---- printing the plan and the next steps ---- */

static void show_plan(const struct job *job)
{
    const struct archive_restored *state = &job->state;
    struct shell *shell = job->shell;
    shell_print(shell,
                "State     revision %" PRId64 "%s: %" PRIu64 " keys, %" PRIu64 " leases, %" PRIu64 " users\n",
                state->revision, state->time != 0 ? TEXT(" of %s", moment_text(state->time).text) : "",
                state->keys, state->leases, state->users);
    if (state->series == NULL && state->base != NULL) shell_print(shell, "          from %s\n", state->base);
    if (state->agreed != 0)
        shell_print(shell, "          at revision %" PRId64 ", its hash is the cluster's\n", state->agreed);
    for (size_t i = 0; i < state->notes.count; i++)
        shell_print(shell, "          %s\n", state->notes.texts[i]);
    if (restore_site_is_foreign(&job->site, &job->backup))
        shell_print(shell, "Warning   " RESTORE_MEMBERS_FOREIGN "\n");

    shell_print(shell, "Revision  continues at %" PRId64 "%s\n", job->plan.revision,
                job->is_first_host ? TEXT("; the files show that clients have seen up to %" PRId64, job->seen)
                                   : "");
    for (size_t i = 0; i < job->members.count; i++) {
        const struct cluster_initial_member *member = &job->members.items[i];
        shell_print(shell, "%-10s%s at %s%s\n", i == 0 ? "Members" : "", member->name, urls_of(job, member),
                    member == job->own ? " (this host)" : "");
    }

    struct buf rules = {0};
    restore_rules_describe(&job->rules, shell->arena, &rules);
    shell_print(shell, "%s", arena_take_text(shell->arena, &rules));
    if (job->own != NULL)
        shell_print(shell, "Directory %s%s\n", job->site.data,
                    job->site.origin[0] != '\0' ? TEXT(", from %s", job->site.origin) : "");
    if (job->site.distribution_restore[0] != '\0')
        shell_print(
            shell,
            "Warning   prefer the distribution's own restore, which also restores its CAs (restore.md):\n"
            "          %sSNAPSHOT\n",
            job->site.distribution_restore);
}

/* Adapts a path or unit name for another host, by replacing the last occurrence of this member's name with
 * `name`. Hosts are usually set up alike otherwise. */
static const char *adapt_to_member(const struct job *job, const char *text, const char *name)
{
    const char *own = job->site.name[0] != '\0' ? job->site.name : job->own->name, *last = NULL;
    if (strcmp(own, "etcd") == 0) return text;
    for (const char *at = text; (at = strstr(at, own)) != NULL; at++)
        if ((at == text || strchr("/@-_", at[-1]) != NULL) && strchr("/.", at[strlen(own)]) != NULL)
            last = at;
    return last == NULL ? text : TEXT("%.*s%s%s", (int)(last - text), text, name, last + strlen(own));
}

static void add_option(struct buf *out, const struct job *job, const char *name, const char *value)
{
    if (option(job, name)[0] == '\0') return;
    buf_printf(out, " --%s ", name);
    shell_word_append(out, value);
}

static void write_command(struct buf *out, const struct job *job, const char *name)
{
    const struct archive_place sources = etcdutl_source_directories(job->shell, job->line, 0);
    buf_append_string(out, "etcdutl restore");
    for (size_t i = 0; i < sources.count; i++) {
        char *whole = sources.directories[i][0] == '/' ? NULL : realpath(sources.directories[i], NULL);
        buf_append_byte(out, ' ');
        shell_word_append(out, whole != NULL ? whole : sources.directories[i]);
        free(whole);
    }
    buf_printf(out, " --plan %s", plan_text(job));
    add_option(out, job, "members", job->list);
    add_option(out, job, "name", name);
    add_option(out, job, "data-dir", adapt_to_member(job, job->site.data, name));
    add_option(out, job, "wal-dir", adapt_to_member(job, option(job, "wal-dir"), name));
    if (flag_bool(&job->line->flags, "skip-hash-check")) buf_append_string(out, " --skip-hash-check");
    buf_append_string(out, restore_auth_option(job->line));
}

static void write_start(struct buf *out, const char *command)
{
    buf_printf(out, "    %s\n", command[0] != '\0' ? command : "# start the member, with its usual options");
}

static void show_next_steps(const struct job *job)
{
    const struct restore_site *site = &job->site;
    struct buf out = {0};
    buf_printf(&out, "\nRestored %s.", job->own->name);
    if (site->aside[0] != '\0') buf_printf(&out, " Its old files are in %s.", site->aside);
    buf_append_string(&out, "\n\nOn this host:\n");
    write_start(&out, site->start);

    for (size_t i = 0; job->is_first_host && i < job->members.count; i++) {
        const char *name = job->members.items[i].name;
        if (&job->members.items[i] == job->own) continue;
        buf_printf(&out, "On %s, with the same backup%s:\n", name,
                   option(job, "data-dir")[0] != '\0' ? " and its own directory" : "");
        if (site->stop[0] != '\0')
            buf_printf(&out, "    %s  # unless it is stopped\n", adapt_to_member(job, site->stop, name));
        buf_append_string(&out, "    ");
        write_command(&out, job, name);
        buf_append_string(&out, site->start[0] != '\0' ? " &&\n" : "\n");
        write_start(&out, adapt_to_member(job, site->start, name));
    }
    buf_append_string(&out, "When all have started:\n    etcdctl diagnose\n");
    shell_print_bytes(job->shell, buf_bytes(&out));
    buf_deinit(&out);
}

/* ---- running the restore ---- */

static struct error *check_auth(const struct job *job)
{
    const struct restore_site *site = &job->site;
    const struct archive_place own = {fs_real(), &site->backups, .count = site->backups[0] != '\0'};
    const struct restore_present present = {restore_site_last_files(site), site->wal,
                                            has_backups(job) ? job->input.opened.place : own};
    return restore_auth_check(job->shell, job->line, job->database, &job->state, &present);
}

static struct error *restore_database_and_plan(struct job *job, const char *folder)
{
    job->database = TEXT("%s/db", folder);
    TRY(etcdutl_make_database(&job->input, job->line, job->target, job->database, &job->state));
    TRY(choose_members(job));
    TRY(find_own_member(job));
    TRY(job->is_first_host ? make_plan(job) : check_plan(job));
    restore_rules_find(&job->rules, restore_site_last_files(&job->site), &job->input.opened,
                       job->state.series, job->shell->arena);
    show_plan(job);
    TRY(check_is_newest(job));
    return check_auth(job);
}

static struct error *dry_run(struct job *job)
{
    const char *folder;
    TRY(temporary_make_scratch(job->shell->arena, &folder));
    struct error *error = restore_database_and_plan(job, folder);
    error_free(fs_remove_tree(fs_real(), folder));
    if (error != NULL) return temporary_explain(error);

    if (job->answering[0] != '\0')
        shell_print(job->shell, "\nStop all members first%s%s\n%s", job->site.stop[0] != '\0' ? ": " : ".",
                    job->site.stop, job->answering);
    shell_print(job->shell, "\nNothing was changed.%s\n",
                has_backups(job)
                    ? TEXT(" For exactly this state, use --point %s", point_text(job->plan.point).text)
                    : "");
    return NULL;
}

static struct error *move_database(void *context, const char *path)
{
    return fs_rename(fs_real(), ((const struct job *)context)->database, path);
}

static const char *cluster_token(const struct job *job)
{
    return TEXT("restored-%" PRId64 "-%08" PRIx32 "-%08" PRIx32, job->state.revision, job->plan.point.check,
                job->plan.check);
}

static struct error *make_member(struct job *job)
{
    return member_restore(&(const struct restore_options){
        .snapshot = job->database,
        .make_database = move_database,
        .context = job,
        .name = job->own->name,
        .data_directory = job->site.new_data,
        .wal_directory = job->site.new_wal,
        .initial_cluster = job->list,
        .initial_cluster_token = cluster_token(job),
        .initial_advertise_peer_urls = urls_of(job, job->own),
        .first_revision = job->plan.revision,
        .drops_alarms = true,
        .fs = fs_real(),
        .logger = &log_discard,
        .sha1 = etcdutl_sha1,
    });
}

static struct error *restore(struct job *job)
{
    struct restore_site *site = &job->site;
    TRY(restore_site_check_stopped(site));
    TRY(restore_site_prepare(site));
    TRY(restore_database_and_plan(job, site->scratch));
    if (job->answering[0] != '\0' && !flag_bool(&job->line->flags, "ignore-running"))
        return error_new(
            ERROR_UNAVAILABLE,
            "former members would go on serving clients:\n%sStop them first%s%s\nIf only some members are "
            "broken, `etcdctl member replace` loses nothing. To make a copy beside a cluster that runs, "
            "add --ignore-running.",
            job->answering, site->stop[0] != '\0' ? ": " : ".", site->stop);
    if (!shell_confirm(job->shell, "Restore this?")) return error_new(ERROR_CANCELED, "nothing was changed");

    TRY(make_member(job));
    const struct restored_member member = {site->new_data, job->list, cluster_token(job), job->backup,
                                           site->members};
    TRY(restore_rules_save(&job->rules, &member, job->shell->arena));
    TRY(restore_site_install(site, job->plan.revision, &job->backup));
    show_next_steps(job);
    return NULL;
}

static struct error *advise(const struct job *job, struct error *error)
{
    const struct restore_site *site = &job->site;
    if (error != NULL && error->system == EACCES) return error_wrap(error, "run this as root");
    if (!error_is(error, ERROR_NO_SPACE)) return error;
    const char *way_out =
        site->revision == 0
            ? ""
            : TEXT(", or move %s/member to another one%s", site->data,
                   job->is_first_host ? TEXT(" and add --above %" PRId64, site->revision) : "");
    struct error *advised = error_new(ERROR_NO_SPACE, "%s\nMake room on that volume%s", error->text, way_out);
    error_free(error);
    return advised;
}

static int read_target_options(struct job *job)
{
    const struct flag_set *flags = &job->line->flags;
    bool names_state =
        flag_changed(flags, "at") || flag_changed(flags, "rev") || flag_changed(flags, "point");
    job->plan.is_newest = has_backups(job) && !names_state;
    job->target.reports_other_histories = true;
    if (job->is_first_host)
        return etcdutl_read_target(job->shell, job->line, &job->input.opened, &job->target);

    if (names_state || flag_changed(flags, "above"))
        return shell_fail(job->shell, SHELL_BAD_ARGUMENTS,
                          "--plan takes the place of --at, --rev, --point and --above");
    if (!parse_plan(job, option(job, "plan")))
        return shell_fail(job->shell, SHELL_BAD_ARGUMENTS,
                          "that is not a whole plan: copy it from the first host's output");
    job->target.point = job->plan.point;
    return SHELL_OK;
}

static int run_restore(struct shell *shell, const struct invocation *line)
{
    struct job job = {shell, line, flag_bool(&line->flags, "dry-run"),
                      .is_first_host = !flag_changed(&line->flags, "plan")};
    if (line->words.count == 0 && !flag_changed(&line->flags, "from"))
        return etcdutl_misuse(shell, line, "name a snapshot file, or directories of backups");
    if (job.is_first_host && !flag_bool(&line->flags, "yes")) shell_confirm_on_terminal(shell);

    struct error *error = restore_site_find(&job.site, option(&job, "name"), option(&job, "data-dir"),
                                            option(&job, "wal-dir"), shell->arena);
    if (job.is_dry_run && job.site.data[0] == '\0') { /* allow a dry run on a host without a member */
        error_free(error);
        error = NULL;
    }
    stored_input_init(&job.input, shell, job.is_dry_run || error != NULL ? NULL : job.site.data);
    int status = etcdutl_open(&job.input, line, "");
    if (status == SHELL_OK) status = read_target_options(&job);
    if (status == SHELL_OK && error == NULL)
        error = job.is_dry_run ? dry_run(&job) : advise(&job, restore(&job));

    restore_site_clean(&job.site);
    restore_rules_deinit(&job.rules);
    cluster_initial_deinit(&job.members);
    stored_input_deinit(&job.input);
    if (status == SHELL_OK && error != NULL) return etcdutl_fail(shell, SHELL_FAILED, error);
    error_free(error);
    return status;
}

static const struct flag flags[] = {
    {"dry-run", 0, FLAG_BOOL, "false", "Only show the plan; the members may still run", NULL},
    AT_FLAG("at", "The point in time to restore from an archive"),
    {"rev", 0, FLAG_INT, "0", "The revision to restore from an archive (0: the latest)", NULL},
    ETCDUTL_POINT_FLAG,
    {"yes", 'y', FLAG_BOOL, "false", "Do not ask for confirmation on a terminal", NULL},
    {"name", 0, FLAG_STRING, "", "Which member this is (empty: from its unit, manifest or configuration)",
     NULL},
    {"data-dir", 0, FLAG_STRING, "",
     "This member's data directory (empty: from its unit, manifest or configuration)", NULL},
    {"wal-dir", 0, FLAG_STRING, "", "This member's separate directory for the log (empty: as for --data-dir)",
     NULL},
    {"members", 0, FLAG_STRING, "",
     "All members, as NAME=PEER-URL,NAME=PEER-URL (empty: those in the backup)", NULL},
    {"plan", 0, FLAG_STRING, "", "Restore what the first host has restored; it prints this option", NULL},
    {"above", 0, FLAG_INT, "0",
     "A revision that clients have seen, if neither the backup nor the data directory shows it", NULL},
    RESTORE_AUTH_FLAG,
    ETCDUTL_ARCHIVE_FLAG,
    {"ignore-running", 0, FLAG_BOOL, "false", "Go on although former members on other hosts still answer",
     NULL},
    PROGRESS_FLAG,
    {"skip-hash-check", 0, FLAG_BOOL, "false",
     "Accept a file without its SHA-256, or an archive whose hash is not the cluster's", NULL},
    {0},
};

const struct command etcdutl_restore = {
    .name = "restore",
    .topic = TOPIC_RESTORE,
    .usage = "<snapshot or backup directory>... [options]",
    .summary = "Restores a whole cluster, with one command on each host",
    .examples = "restore backup.db --dry-run\n"
                "# Go back to a moment in a --backup-dir\n"
                "restore backups --at 14:32",
    .description = "Stop all members, and run this on one host. It takes the members from the backup, and "
                   "this member's name, directory and user from its unit, manifest or configuration. It sets "
                   "the old files aside, keeps the rules and live settings, continues above every known "
                   "revision, and prints the command for "
                   "each other host. If the backup leaves a doubt, it changes nothing and lists the choices.",
    .flags = flags,
    .run = run_restore,
};
