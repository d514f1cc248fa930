/* member grow, replace and move: one procedure that brings in a new member as a learner, and removes an old one.
 *
 * It keeps no state. The list of members tells which step is next, so it can be run again after any interruption:
 *
 *     the old member is to be replaced, or is down   ─▶ remove it
 *     no member has the new peer URLs                ─▶ add a learner
 *     a learner without a name has them              ─▶ print how to start it, and wait
 *     a learner with a name has them                 ─▶ promote it
 *     the old member is still there                  ─▶ have it stopped, and remove it
 */
#include "api/response.h"
#include "base/arena_text.h"
#include "base/duration.h"
#include "base/text.h"
#include "shell/base/environment.h"
#include "shell/base/members.h"
#include "shell/base/shell.h"
#include "shell/commands/inspection.h"
#include "shell/commands/member.h"
#include "shell/offline/cert_setup.h"
#include "tools/host/joining.h"

#include <inttypes.h>
#include <unistd.h>

#include "conditions.pb-c.h"

#define POLL_INTERVAL (500 * MILLISECOND)
/* How long to retry a refused membership change. The server counts a peer as healthy only after it has been
 * connected for 5 s. */
#define RETRY_DURATION (20 * SECOND)
/* A running member sends the other members a report every second. After this long without a sign of life, it
 * counts as lost. */
#define REPORT_OVERDUE (3 * SECOND)
/* How long to wait for a leader that can tell whether a member works. */
#define LEADER_WAIT_MAX (8 * SECOND)

enum step { STEP_REMOVE, STEP_ADD, STEP_START, STEP_PROMOTE, STEPS };

/* What distinguishes the three commands. */
struct job {
    enum step steps[STEPS];
    size_t step_count;
    const char *result;
};
static const struct job growing = {{STEP_ADD, STEP_START, STEP_PROMOTE}, 3, "has joined"};
static const struct job replacing = {{STEP_REMOVE, STEP_ADD, STEP_START, STEP_PROMOTE}, 4, "is replaced"};
static const struct job moving = {{STEP_ADD, STEP_START, STEP_PROMOTE, STEP_REMOVE}, 4, "has moved"};

static const char *const settings_form_names[JOINING_FORMS] = {"flags", "env", "yaml", "manifest"};

struct replacement {
    const struct job *job;
    struct shell *shell;
    const struct invocation *line;
    const char *word;        /* the command's argument as typed: a member's name or id */
    const char *name;        /* the name of the new member */
    const char *peer_urls;   /* the new member's peer URLs, comma separated; "" while unknown */
    const char *client_urls; /* the old member's client URLs; "" if unknown */
    const Etcdserverpb__MemberListResponse *list;
    const char *endpoint; /* a working voter, which gets the requests */
    /* Set by check_quorum and check_others_can_store: the cluster has no quorum without the member that they leave
     * out. */
    bool needs_subject;
    struct member_peer_urls urls;    /* the URLs given in --peer-urls */
    const Etcdserverpb__Member *old; /* the member to remove, or NULL */
    uint64_t id;                     /* the new member's id; 0 until it has been added */
    const char *certificates;        /* the folder of `etcdutl cert`, or "" */
    enum joining_form form;
    const char
        *settings_location; /* where the member on this host keeps its settings, shown as a hint; or "" */
    enum step step;         /* the current step */
};

static const char *quoted(struct shell *shell, const char *text)
{
    return arena_shell_word(shell->arena, text);
}

/* ---- looking at the cluster ---- */

/* Reads the member list. Once a working voter is known, the request goes to that voter: --endpoints may
 * include the member being replaced, and a learner refuses the call. */
static int read_members(struct replacement *replacement)
{
    struct shell *shell = replacement->shell;
    struct client_error *error = members_call(shell, replacement->endpoint, &replacement->list);
    if (error == NULL) return SHELL_OK;

    shell_fail_call(shell, SHELL_FAILED, error);
    shell_print_error(shell,
                      "This command must reach a voter that works, not the member to be replaced: run it "
                      "with --local on another member's host, or give that member as --endpoints.\n"
                      "`etcdctl diagnose` shows which members work. If it finds the quorum lost for good, "
                      "`etcdutl doctor` on the remaining data directories shows what to do.\n");
    return SHELL_FAILED;
}

/* Checks that a majority of the voters other than `subject` (may be NULL) respond. Sets replacement->endpoint
 * to one of the responding voters. */
static int check_quorum(struct replacement *replacement, const Etcdserverpb__Member *subject)
{
    struct shell *shell = replacement->shell;
    const Etcdserverpb__MemberListResponse *list = replacement->list;
    const char *silent = "";
    size_t others = 0, answering = 0;
    for (size_t i = 0; i < list->n_members; i++) {
        const Etcdserverpb__Member *member = list->members[i];
        if (member->islearner || (subject != NULL && member->id == subject->id)) continue;
        const char *endpoint = members_endpoint(shell, member);
        others++;
        answering += endpoint != NULL;
        if (endpoint != NULL)
            replacement->endpoint = endpoint;
        else
            silent = arena_printf(shell->arena, "%s%s%s", silent, silent[0] != 0 ? ", " : "",
                                  members_title(shell, member));
    }

    replacement->needs_subject = answering <= (others + 1) / 2;
    if (others == 0)
        return shell_fail(shell, SHELL_FAILED,
                          "%s is the only voting member, so no other member has a copy of its data. `etcdutl "
                          "doctor` on its data directory shows what can be done",
                          quoted(shell, replacement->word));
    if (answering > others / 2) return SHELL_OK;
    return shell_fail(shell, SHELL_FAILED,
                      "only %zu of the %zu other voting members answer, which is not a quorum: bring back "
                      "%s, or add it to --endpoints, and run this command again",
                      answering, others, silent);
}

/* Returns the bit set (facts_bit) of the voters other than the old member. */
static uint64_t other_voters(const struct replacement *replacement, const struct inspection *inspection)
{
    uint64_t voters = 0;
    EACH_LISTED (member, replacement->list, members)
        if (!member->islearner && member->id != replacement->old->id)
            voters |= inspection_member_bit(inspection, member->id);
    return voters;
}

/* Polls until all the `others` are seen to store a test entry, or their time is up. Returns how many are. */
static size_t count_storing(const struct replacement *replacement, struct inspection *inspection,
                            size_t others)
{
    const struct model *model = examine_model(inspection->examination);
    for (;;) {
        examine_round(inspection->examination);
        uint64_t voters = other_voters(replacement, inspection);
        bool are_all_known = (size_t)mask_count(voters) == others;
        bool is_awaited = !are_all_known || (voters & facts_having(model->facts, F_STORE_AWAITED)) != 0;
        if (!is_awaited || !inspection_may_wait(inspection))
            return (size_t)mask_count(voters & facts_having(model->facts, F_STORES));
    }
}

/* Checks that a majority of the other voters can store a test entry, which a voter with a hung disk cannot.
 * Call it before removing a working voter. */
static int check_others_can_store(struct replacement *replacement)
{
    struct shell *shell = replacement->shell;
    size_t others = 0;
    EACH_LISTED (member, replacement->list, members)
        others += !member->islearner && member->id != replacement->old->id;

    struct inspection inspection;
    int status = inspection_open_testing_disks(&inspection, shell, replacement->line);
    if (status != SHELL_OK) return status;
    model_add_endpoint(examine_model(inspection.examination), replacement->endpoint);
    size_t storing = count_storing(replacement, &inspection, others);
    inspection_close(&inspection);
    if (shell->interrupted) return shell_fail(shell, SHELL_INTERRUPTED, "context canceled");

    replacement->needs_subject = storing <= (others + 1) / 2;
    if (storing > others / 2) return SHELL_OK;
    return shell_fail(
        shell, SHELL_FAILED,
        "only %zu of the %zu other voting members have stored a test entry, which is not a quorum. "
        "A disk may hang: see `etcdctl diagnose`, and run this command again",
        storing, others);
}

enum condition { CONDITION_UNKNOWN, CONDITION_WORKS, CONDITION_LOST };

/* Judges member `id` from the leader's response. The member counts as working only if the leader has heard
 * from it within the last `waited` nanoseconds. */
static enum condition condition_in(const Cetcdpb__ConditionsResponse *response, uint64_t id, int64_t waited)
{
    const Cetcdpb__Link *link = NULL;
    for (size_t i = 0; response->report != NULL && i < response->report->n_links; i++)
        if (response->report->links[i]->peer == id) link = response->report->links[i];
    const Cetcdpb__Report *report = response->n_others > 0 ? response->others[0] : NULL;

    int64_t silence;
    if (report != NULL && report->age * MILLISECOND < REPORT_OVERDUE) {
        if (!report->is_serving || report->is_stopping || report->last_words[0] != 0) return CONDITION_LOST;
        if (report->is_fenced || report->fitness != CETCDPB__REPORT__FITNESS__FIT) return CONDITION_LOST;
        silence = report->age * MILLISECOND;
        /* an upstream etcd member sends no reports, so judge by the leader's link to it */
    } else if (link != NULL) {
        if (link->dial_error[0] != 0 && link->send_error[0] != 0) return CONDITION_LOST;
        silence = link->silence * MILLISECOND;
    } else {
        return CONDITION_UNKNOWN;
    }
    if (silence >= REPORT_OVERDUE) return CONDITION_LOST;
    return silence < waited ? CONDITION_WORKS : CONDITION_UNKNOWN;
}

static enum condition ask_leader(struct replacement *replacement, uint64_t id, int64_t waited)
{
    struct shell *shell = replacement->shell;
    const char *endpoint = members_leader_endpoint(shell, replacement->endpoint);
    const Etcdserverpb__StatusResponse *status;
    struct client_error *error =
        shell_call(shell, CLIENT_STATUS, EMPTY_REQUEST, SHELL_BOUNDED, endpoint, &status);
    bool is_leader = error == NULL && status->leader == response_header(&status->base)->member_id;
    client_error_free(error);
    if (!is_leader) return CONDITION_UNKNOWN;

    Cetcdpb__ConditionsRequest request = CETCDPB__CONDITIONS_REQUEST__INIT;
    const Cetcdpb__ConditionsResponse *response;
    request.others = &id;
    request.n_others = 1;
    error = shell_call(shell, CLIENT_CONDITIONS, &request.base, SHELL_BOUNDED, endpoint, &response);
    if (error == NULL) return condition_in(response, id, waited);

    /* An upstream etcd leader lacks this call. Then the member counts as lost, since it has not answered this
     * client. */
    bool is_etcd = error->code == GRPC_UNIMPLEMENTED;
    client_error_free(error);
    return is_etcd ? CONDITION_LOST : CONDITION_UNKNOWN;
}

/* Finds out whether the member works or is lost. If it does not answer here, the leader decides: a broken
 * link may hide the member from this host or from a follower, but it cannot serve clients without the
 * leader. */
static enum condition condition_of(struct replacement *replacement, const Etcdserverpb__Member *member)
{
    if (members_endpoint(replacement->shell, member) != NULL) return CONDITION_WORKS;
    for (int64_t asked = client_now();;) {
        int64_t waited = client_now() - asked;
        enum condition condition = ask_leader(replacement, member->id, waited);
        if (condition != CONDITION_UNKNOWN || waited >= LEADER_WAIT_MAX) return condition;
        if (!shell_sleep(replacement->shell, POLL_INTERVAL)) return condition;
    }
}

/* Whether the member has exactly the --peer-urls, in any order. Without that flag, any will do. */
static bool has_new_urls(const struct replacement *replacement, const Etcdserverpb__Member *member)
{
    const struct member_peer_urls *urls = &replacement->urls;
    for (size_t i = 0; i < urls->count; i++)
        if (member->n_peerurls != urls->count || !members_has_url(member, urls->items[i])) return false;
    return true;
}

/* Sets *found to the member to replace, or to the learner that an earlier run added for it, or to NULL. */
static int find_subject(struct replacement *replacement, const Etcdserverpb__Member **found)
{
    struct shell *shell = replacement->shell;
    const Etcdserverpb__MemberListResponse *list = replacement->list;
    const Etcdserverpb__Member *waiting = NULL;
    size_t named = members_match(list, replacement->word, true, found), unstarted = 0;
    for (size_t i = 0; i < list->n_members; i++) {
        const Etcdserverpb__Member *member = list->members[i];
        bool has_urls = has_new_urls(replacement, member);
        if (member->islearner && member->name[0] == 0 && has_urls && unstarted++ == 0) waiting = member;
    }

    if (named > 1)
        return shell_fail(shell, SHELL_BAD_ARGUMENTS, "%zu members are named %s: use the id", named,
                          quoted(shell, replacement->word));
    if (*found == NULL && unstarted == 1) {
        *found = waiting;
        shell_print(shell,
                    "No member is named %s, so continuing with the learner at %s, which has not started.\n",
                    quoted(shell, replacement->word), quoted(shell, members_peer_urls(shell, waiting)));
    }
    if (*found != NULL || replacement->peer_urls[0] != 0) return SHELL_OK;

    return shell_fail(
        shell, SHELL_BAD_ARGUMENTS,
        "there is no member %s; the members are %s. If it has already been removed, give its --peer-urls",
        quoted(shell, replacement->word), members_titles(shell, list));
}

/* ---- the steps ---- */

static size_t position_of(const struct job *job, enum step step)
{
    size_t position = 0;
    while (job->steps[position] != step) position++;
    return position;
}

/* Returns the step's position for display, such as "2/4". */
static const char *step_number_text(const struct replacement *replacement, enum step step)
{
    return arena_printf(replacement->shell->arena, "%zu/%zu", position_of(replacement->job, step) + 1,
                        replacement->job->step_count);
}

/* Makes `step` the current step, and shows the list of steps. `detail` and `settings` are as in struct
 * shell_steps. */
static void show_step(struct replacement *replacement, enum step step, const char *detail,
                      const char *settings)
{
    struct shell *shell = replacement->shell;
    const struct job *job = replacement->job;
    const char *name = quoted(shell, replacement->name);
    const char *const all[STEPS] = {
        [STEP_REMOVE] = arena_printf(shell->arena, "remove the old %s", name),
        [STEP_ADD] = arena_printf(shell->arena, "add a learner at %s", quoted(shell, replacement->peer_urls)),
        [STEP_START] = arena_printf(shell->arena, "start the new %s", name),
        [STEP_PROMOTE] = "make it a voter, once it has caught up",
    };
    const char *titles[STEPS];
    for (size_t i = 0; i < job->step_count; i++) titles[i] = all[job->steps[i]];

    replacement->step = step;
    shell_show_steps(shell, &(struct shell_steps){titles, job->step_count, position_of(job, step), detail,
                                                  settings});
}

static const char *command_to_resume(const struct replacement *replacement, bool with_urls)
{
    struct shell *shell = replacement->shell;
    struct buf command = {0};
    buf_printf(&command, "etcdctl member %s %s", replacement->line->command->name,
               quoted(shell, replacement->name));
    if (with_urls) buf_printf(&command, " --peer-urls %s", quoted(shell, replacement->peer_urls));
    if (replacement->certificates[0] != 0)
        buf_printf(&command, " --certificates %s", quoted(shell, replacement->certificates));
    return arena_take_text(shell->arena, &command);
}

static bool is_transient(const struct client_error *error)
{
    return client_error_is(error, API_ERROR_UNHEALTHY) ||
           client_error_is(error, API_ERROR_MEMBER_NOT_ENOUGH_STARTED) ||
           client_error_is(error, API_ERROR_NO_LEADER) || client_error_is(error, API_ERROR_LEADER_CHANGED);
}

static int fail_with_resume_hint(struct replacement *replacement, struct client_error *error)
{
    struct shell *shell = replacement->shell;
    const char *remedy =
        client_error_is(error, API_ERROR_TOO_MANY_LEARNERS) ? "Promote or remove the other learner first.\n"
        : client_error_is(error, API_ERROR_UNHEALTHY)
            ? "If another member is down, start it, or remove it with `etcdctl member remove`.\n"
            : "";
    shell_fail_call(shell, SHELL_FAILED, error);
    shell_print_error(shell, "%s", remedy);
    shell_print_error(shell, "To continue: %s\n", command_to_resume(replacement, true));
    return SHELL_FAILED;
}

/* Makes a membership change, and retries after transient refusals. It waits without limit for a learner to catch up. */
static int change_membership(struct replacement *replacement, enum client_rpc rpc,
                             const ProtobufCMessage *request, void *response)
{
    struct shell *shell = replacement->shell;
    int64_t deadline = client_deadline_after(RETRY_DURATION);
    for (bool has_printed = false;; has_printed = true) {
        /* Only the leader promotes, and a follower cannot pass the caller's certificate on to it. */
        const char *endpoint = rpc == CLIENT_MEMBER_PROMOTE
                                   ? members_leader_endpoint(shell, replacement->endpoint)
                                   : replacement->endpoint;
        struct client_error *error = shell_call(shell, rpc, request, SHELL_BOUNDED, endpoint, response);
        if (error == NULL) return SHELL_OK;
        bool is_behind = client_error_is(error, API_ERROR_LEARNER_NOT_READY);
        if (!is_behind && (!is_transient(error) || client_now() > deadline))
            return fail_with_resume_hint(replacement, error);
        if (!has_printed) {
            const char *reason = arena_printf(shell->arena, "waiting: %s",
                                              is_behind ? "it has not caught up yet" : error->message);
            shell_print(shell, "    %s\n", reason);
            show_step(replacement, replacement->step, reason, NULL);
        }
        client_error_free(error);
        if (!shell_sleep(shell, POLL_INTERVAL))
            return fail_with_resume_hint(replacement, client_error_canceled());
    }
}

/* Checks that a working member may be removed: --force must be given, and there must be no other learner. By
 * default a cluster allows only one learner, so the replacement could not be added. */
static int check_may_remove_live(struct replacement *replacement, const Etcdserverpb__Member *member,
                                 enum condition condition)
{
    struct shell *shell = replacement->shell;
    bool is_forced = flag_bool(&replacement->line->flags, "force");
    if (!is_forced && condition == CONDITION_UNKNOWN)
        return shell_fail(
            shell, SHELL_FAILED,
            "%s does not answer here, but the leader could not be asked whether it is lost. Add "
            "the leader to --endpoints, or use --force",
            members_title(shell, member));
    if (!is_forced)
        return shell_fail(shell, SHELL_FAILED,
                          "%s is a voting member and is responding, so either it is healthy or it has "
                          "already been replaced. To replace it anyway, stop it or use --force, which fails "
                          "the writes that it has in flight. `member move` takes it to another address, and "
                          "keeps it voting meanwhile",
                          members_title(shell, member));
    for (size_t i = 0; i < replacement->list->n_members; i++) {
        const Etcdserverpb__Member *other = replacement->list->members[i];
        if (other->islearner && other != member)
            return shell_fail(
                shell, SHELL_FAILED,
                "%s is still a learner, and there may be no room for a second one: promote or remove it "
                "first. If --max-learners allows more, stop %s and run this command again",
                members_title(shell, other), members_title(shell, member));
    }
    return SHELL_OK;
}

static int remove_old(struct replacement *replacement, const char *number)
{
    struct shell *shell = replacement->shell;
    const Etcdserverpb__Member *old = replacement->old;
    Etcdserverpb__MemberRemoveRequest request = ETCDSERVERPB__MEMBER_REMOVE_REQUEST__INIT;
    shell_print(shell, "%s Removing %s (id %" PRIx64 ", at %s).\n", number, members_title(shell, old),
                old->id, quoted(shell, members_peer_urls(shell, old)));
    request.id = old->id;
    replacement->old = NULL;
    return change_membership(replacement, CLIENT_MEMBER_REMOVE, &request.base, NULL);
}

/* Checks that the old member may be removed, and asks the user. Sets *goes_first if it is to be removed
 * before the new member joins. Only a live member that is being moved keeps voting until then; a member that
 * is down would just raise the quorum. */
static int confirm_removal(struct replacement *replacement, bool *goes_first)
{
    struct shell *shell = replacement->shell;
    const Etcdserverpb__Member *old = replacement->old;
    enum condition condition = condition_of(replacement, old);
    bool is_live = condition != CONDITION_LOST;
    if (replacement->job == &moving && is_live)
        return shell_confirm(shell, "Add a new member, and then remove %s from the cluster?",
                             members_title(shell, old))
                   ? SHELL_OK
                   : SHELL_FAILED;
    if (replacement->job == &moving && replacement->id == 0)
        return shell_fail(shell, SHELL_FAILED,
                          "%s does not answer. If it takes its data to the new address, use `member update`; "
                          "if it is lost, `member replace`",
                          members_title(shell, old));

    int status = check_quorum(replacement, old);
    if (status == SHELL_OK && is_live) status = check_may_remove_live(replacement, old, condition);
    if (status == SHELL_OK && is_live) status = check_others_can_store(replacement);
    if (status != SHELL_OK) return status;
    *goes_first = shell_confirm(shell, "Remove member %s from the cluster, and add it again?",
                                members_title(shell, old));
    return *goes_first ? SHELL_OK : SHELL_FAILED;
}

/* Asks the user to stop the old member, and waits until it is down, unless the quorum needs it. A member that
 * is stopped finishes its clients' requests, while one that is removed as it runs cannot. With --no-wait,
 * *may_remove may be false. */
static int wait_for_stop(struct replacement *replacement, bool *may_remove)
{
    struct shell *shell = replacement->shell;
    for (bool has_printed = false;; has_printed = true) {
        *may_remove =
            replacement->needs_subject || condition_of(replacement, replacement->old) == CONDITION_LOST;
        if (*may_remove) return SHELL_OK;
        if (!has_printed) {
            const char *request =
                arena_printf(shell->arena,
                             "Now stop the old member at %s, so that its clients move without an error.",
                             quoted(shell, members_peer_urls(shell, replacement->old)));
            shell_print(shell, "    %s\n", request);
            show_step(replacement, STEP_REMOVE, request, NULL);
        }
        if (flag_bool(&replacement->line->flags, "no-wait")) {
            shell_print(shell, "    Then continue with: %s\n", command_to_resume(replacement, true));
            return SHELL_OK;
        }
        if (!shell_sleep(shell, POLL_INTERVAL))
            return fail_with_resume_hint(replacement, client_error_canceled());
    }
}

/* Removes the old member after the new one has become a voter. */
static int retire(struct replacement *replacement)
{
    struct shell *shell = replacement->shell;
    show_step(replacement, STEP_REMOVE, NULL, NULL);
    int status = read_members(replacement);
    if (status == SHELL_OK) status = check_quorum(replacement, replacement->old);
    if (status == SHELL_OK) status = check_others_can_store(replacement);
    if (status != SHELL_OK) return status;
    const Etcdserverpb__Member *successor = members_with_id(replacement->list, replacement->id);
    if (successor == NULL || members_endpoint(shell, successor) == NULL)
        return shell_fail(shell, SHELL_FAILED,
                          "the new member does not answer at its client URL, so the old one stays. Start it, "
                          "or add it to --endpoints, and run this command again");

    bool may_remove;
    status = wait_for_stop(replacement, &may_remove);
    if (!may_remove) return status;

    /* If the old member leads, move the leadership first, because removing etcd's leader causes an election.
     * Ignore errors: a failure costs only that election. */
    Etcdserverpb__MoveLeaderRequest request = ETCDSERVERPB__MOVE_LEADER_REQUEST__INIT;
    const char *old = replacement->needs_subject ? members_endpoint(shell, replacement->old) : NULL;
    const Etcdserverpb__StatusResponse *state =
        old == NULL ? NULL : blocking_status(shell->client, old, SECOND, shell->arena);
    request.targetid = replacement->id;
    if (state != NULL && state->leader == replacement->old->id)
        client_error_free(shell_call(shell, CLIENT_MOVE_LEADER, &request.base, SHELL_BOUNDED, old, NULL));
    return remove_old(replacement, step_number_text(replacement, STEP_REMOVE));
}

static int add_learner(struct replacement *replacement)
{
    struct shell *shell = replacement->shell;
    Etcdserverpb__MemberAddRequest request = ETCDSERVERPB__MEMBER_ADD_REQUEST__INIT;
    const Etcdserverpb__MemberAddResponse *added;
    struct member_peer_urls urls;
    int status = member_read_peer_urls(shell, replacement->peer_urls, &urls);
    if (status != SHELL_OK) return status;
    show_step(replacement, STEP_ADD, NULL, NULL);
    shell_print(shell, "%s Adding a learner at %s.\n", step_number_text(replacement, STEP_ADD),
                quoted(shell, replacement->peer_urls));
    request.n_peerurls = urls.count;
    request.peerurls = urls.items;
    request.islearner = true;
    status = change_membership(replacement, CLIENT_MEMBER_ADD, &request.base, &added);
    if (status == SHELL_OK && added->member != NULL) replacement->id = added->member->id;
    return status;
}

static const char *initial_cluster(const struct replacement *replacement)
{
    struct shell *shell = replacement->shell;
    struct buf members = {0};
    for (size_t i = 0; i < replacement->list->n_members; i++) {
        const Etcdserverpb__Member *member = replacement->list->members[i];
        /* Use the id as the name of a member that has none, or has the new member's name: entries with the
         * same name would count as one member. For the other members, only the URLs matter. */
        bool is_distinct = member->name[0] != 0 && strcmp(member->name, replacement->name) != 0;
        const char *name = member->id == replacement->id ? replacement->name
                           : is_distinct                 ? member->name
                                                         : arena_printf(shell->arena, "%" PRIx64, member->id);
        for (size_t k = 0; k < member->n_peerurls; k++)
            buf_printf(&members, "%s%s=%s", members.size > 0 ? "," : "", name, member->peerurls[k]);
    }
    return arena_take_text(shell->arena, &members);
}

static int report_certificates(struct shell *shell, struct error *error)
{
    return error == NULL ? SHELL_OK
                         : shell_fail_error(shell, SHELL_FAILED, error_wrap(error, "--certificates"));
}

static const char *script_path(const struct replacement *replacement)
{
    return cert_setup_joiner_path(replacement->certificates, replacement->name, replacement->shell->arena);
}

static int write_script(struct replacement *replacement)
{
    struct shell *shell = replacement->shell;
    struct error *error = cert_setup_joiner(replacement->certificates, replacement->name,
                                            initial_cluster(replacement), shell->arena);
    if (error != NULL) return report_certificates(shell, error);

    const char *request = "Set up its host, and start it:";
    const char *command = arena_printf(shell->arena, "ssh root@HOST 'sh && systemctl restart etcd' <%s\n",
                                       quoted(shell, script_path(replacement)));
    show_step(replacement, STEP_START, request, command);
    shell_print(shell, "%s %s\n\n    %s\n", step_number_text(replacement, STEP_START), request, command);
    return SHELL_OK;
}

static void print_settings(struct replacement *replacement)
{
    struct shell *shell = replacement->shell;
    const struct joining_settings settings = {replacement->name, replacement->peer_urls,
                                              initial_cluster(replacement), replacement->client_urls};
    bool is_replaced = replacement->job == &replacing;
    const char *preparation =
        is_replaced ? "stop the old process and move its data directory (and its --wal-dir) aside"
                    : "see that the data directory is empty";
    show_step(replacement, STEP_START,
              arena_printf(shell->arena,
                           "On its host, %s. Then start it with its usual settings, and these:", preparation),
              joining_write(&settings, replacement->form, shell->arena));

    shell_print(shell,
                "%s On its host, %s. Then\n"
                "    start it with these options, and its usual ones for directories, client URLs, listening "
                "and TLS:\n\n",
                step_number_text(replacement, STEP_START), preparation);
    shell_print(shell, "%s\n", joining_write(&settings, replacement->form, shell->arena));
    bool is_form_known = flag_string(&replacement->line->flags, "settings-as")[0] != 0 ||
                         replacement->settings_location[0] != 0;
    if (!is_form_known && replacement->form == JOINING_FLAGS)
        shell_print(shell, "    Or, if it is configured by variables, as under systemd:\n\n%s\n",
                    joining_write(&settings, JOINING_ENVIRONMENT, shell->arena));
    if (replacement->settings_location[0] != 0)
        shell_print(shell, "    On this host, such settings are in %s.\n", replacement->settings_location);
}

/* Prints how to start the learner, and waits for it. With --no-wait, *has_started may stay false. */
static int wait_for_start(struct replacement *replacement, bool *has_started)
{
    struct shell *shell = replacement->shell;
    bool has_script = replacement->certificates[0] != 0;
    for (bool has_printed = false;; has_printed = true) {
        int status = read_members(replacement);
        if (status != SHELL_OK) return status;
        const Etcdserverpb__Member *learner = members_with_id(replacement->list, replacement->id);
        if (learner == NULL) return shell_fail(shell, SHELL_FAILED, "someone has removed the new member");
        *has_started = learner->name[0] != 0;
        /* Delete the setup script once the member has started: it contains a private key, and would soon be
         * out of date. */
        if (*has_started && has_script) (void)unlink(script_path(replacement));
        if (*has_started) return SHELL_OK;

        if (!has_printed && has_script && write_script(replacement) != SHELL_OK) return SHELL_FAILED;
        if (!has_printed && !has_script) print_settings(replacement);
        if (flag_bool(&replacement->line->flags, "no-wait")) {
            shell_print(shell, "    Once it is running, continue with: %s\n",
                        command_to_resume(replacement, replacement->job != &replacing));
            return SHELL_OK;
        }
        if (!has_printed)
            shell_print(shell, "    waiting for it to start; you may interrupt this and run it again\n");
        if (!shell_sleep(shell, POLL_INTERVAL))
            return fail_with_resume_hint(replacement, client_error_canceled());
    }
}

static int promote(struct replacement *replacement)
{
    Etcdserverpb__MemberPromoteRequest request = ETCDSERVERPB__MEMBER_PROMOTE_REQUEST__INIT;
    show_step(replacement, STEP_PROMOTE, NULL, NULL);
    int status = check_quorum(replacement, NULL);
    if (status != SHELL_OK) return status;
    shell_print(replacement->shell, "%s Promoting it.\n", step_number_text(replacement, STEP_PROMOTE));
    request.id = replacement->id;
    return change_membership(replacement, CLIENT_MEMBER_PROMOTE, &request.base, NULL);
}

/* Takes all steps that remain. */
static int proceed(struct replacement *replacement)
{
    bool has_started = false, old_goes_first = false;
    int status = replacement->old != NULL ? confirm_removal(replacement, &old_goes_first) : SHELL_OK;
    if (status != SHELL_OK) return status;

    /* Show the steps only now that the user has agreed, because a step that is shown looks as if it had
     * begun. */
    bool is_removal_step = old_goes_first && replacement->job == &replacing;
    show_step(replacement,
              is_removal_step        ? STEP_REMOVE
              : replacement->id == 0 ? STEP_ADD
                                     : STEP_START,
              NULL, NULL);
    if (old_goes_first)
        status = remove_old(replacement,
                            is_removal_step ? step_number_text(replacement, STEP_REMOVE) : "It is down.");
    if (status == SHELL_OK) status = read_members(replacement);
    if (status == SHELL_OK) status = check_quorum(replacement, NULL);
    if (status == SHELL_OK && replacement->id == 0) status = add_learner(replacement);
    if (status == SHELL_OK) status = wait_for_start(replacement, &has_started);
    if (status != SHELL_OK || !has_started) return status;

    const Etcdserverpb__Member *member = members_with_id(replacement->list, replacement->id);
    if (member->islearner) status = promote(replacement);
    if (status == SHELL_OK && replacement->old != NULL) status = retire(replacement);
    if (status == SHELL_OK && replacement->old == NULL)
        shell_print(replacement->shell, "Member %s %s; its id is %" PRIx64 ".\n",
                    members_title(replacement->shell, member), replacement->job->result, member->id);
    return status;
}

/* ---- finding the old and the new member ---- */

/* Whether the member is the learner that an earlier run added. A learner that started but no longer answers must be
 * replaced again. */
static bool is_successor(struct replacement *replacement, const Etcdserverpb__Member *member)
{
    return member->islearner && has_new_urls(replacement, member) &&
           (member->name[0] == 0 || condition_of(replacement, member) != CONDITION_LOST);
}

static int plan_replacement(struct replacement *replacement)
{
    const Etcdserverpb__Member *subject;
    int status = find_subject(replacement, &subject);
    if (status != SHELL_OK || subject == NULL) return status;

    if (replacement->peer_urls[0] == 0) {
        replacement->peer_urls = members_peer_urls(replacement->shell, subject);
        replacement->client_urls =
            arena_join(replacement->shell->arena, (const char *const *)subject->clienturls,
                       subject->n_clienturls, ",");
    }
    if (is_successor(replacement, subject))
        replacement->id = subject->id;
    else
        replacement->old = subject;
    return SHELL_OK;
}

/* Finds the old and the new member for grow and move. Both can have the same name, so the peer URLs tell them
 * apart. */
static int plan_addition(struct replacement *replacement)
{
    struct shell *shell = replacement->shell;
    const char *title = quoted(shell, replacement->name);
    bool is_known = false;
    for (size_t i = 0; i < replacement->list->n_members; i++) {
        const Etcdserverpb__Member *member = replacement->list->members[i];
        bool has_name = strcmp(member->name, replacement->name) == 0;
        is_known |= has_name;
        if (has_new_urls(replacement, member) && (has_name || member->name[0] == 0))
            replacement->id = member->id;
        else if (has_name && replacement->old != NULL)
            return shell_fail(
                shell, SHELL_BAD_ARGUMENTS,
                "several members are named %s: to finish a move, give the same --peer-urls again", title);
        else if (has_name)
            replacement->old = member;
    }

    if (replacement->job == &growing && replacement->old != NULL)
        return shell_fail(shell, SHELL_BAD_ARGUMENTS,
                          "there is a member %s already: take another name, or use `member move`", title);
    if (replacement->job == &moving && !is_known && replacement->id == 0)
        return shell_fail(shell, SHELL_BAD_ARGUMENTS,
                          "there is no member named %s; `etcdctl member list` shows them", title);
    if (strpbrk(replacement->name, ",=") != NULL)
        return shell_fail(shell, SHELL_BAD_ARGUMENTS,
                          "%s cannot be a name in --initial-cluster: leave out commas and equals signs",
                          title);
    return SHELL_OK;
}

/* Checks the new peer URLs before anything is changed. */
static int check_urls(struct replacement *replacement)
{
    struct shell *shell = replacement->shell;
    const struct member_peer_urls *urls = &replacement->urls;
    const Etcdserverpb__Member *leaving = replacement->job == &replacing ? replacement->old : NULL;
    for (size_t i = 0; i < replacement->list->n_members; i++) {
        const Etcdserverpb__Member *other = replacement->list->members[i];
        for (size_t k = 0; other != leaving && k < urls->count; k++)
            if (members_has_url(other, urls->items[k]))
                return shell_fail(shell, SHELL_FAILED,
                                  "%s has the peer URL %s: give the new member a different one",
                                  members_title(shell, other), quoted(shell, urls->items[k]));
    }
    if (flag_bool(&replacement->line->flags, "skip-url-check") ||
        !member_warn_of_urls(shell, urls, replacement->list, leaving))
        return SHELL_OK;
    return shell_fail(shell, SHELL_FAILED, "nothing was changed; if the URL is right, add --skip-url-check");
}

static struct error *check_certificates(const struct replacement *replacement)
{
    struct arena *arena = replacement->shell->arena;
    struct trust trust;
    TRY(cert_setup_check_joiner(replacement->certificates, replacement->name, replacement->peer_urls, arena));
    TRY(cert_setup_read_trust(replacement->certificates, replacement->name, arena, &trust));
    return member_check_trust(replacement->shell, &trust);
}

static int choose_form(struct replacement *replacement)
{
    struct shell *shell = replacement->shell;
    const char *wanted = flag_string(&replacement->line->flags, "settings-as");
    for (replacement->form = JOINING_FLAGS; replacement->form < JOINING_FORMS; replacement->form++)
        if (strcmp(settings_form_names[replacement->form], wanted) == 0) return SHELL_OK;
    if (wanted[0] != 0)
        return shell_fail(shell, SHELL_BAD_ARGUMENTS, "--settings-as takes flags, env, yaml or manifest");
    replacement->form = joining_find_form(environment_get(shell->environment, HOST_ROOT_VARIABLE),
                                          replacement->list, shell->arena, &replacement->settings_location);
    return SHELL_OK;
}

/* If the old member was given by id or URL, looks up its name, which the new member takes over. */
static int find_name(struct replacement *replacement)
{
    const Etcdserverpb__Member *member;
    if (members_match(replacement->list, replacement->word, true, &member) == 1 && member->name[0] != 0)
        replacement->name = member->name;
    else if (strstr(replacement->word, "://") != NULL)
        return shell_fail(replacement->shell, SHELL_BAD_ARGUMENTS,
                          "no member has started at this URL: give the name");
    return SHELL_OK;
}

/* ---- the commands ---- */

static int run(struct shell *shell, const struct invocation *line)
{
    const struct job *job = line->command == &command_member_grow   ? &growing
                            : line->command == &command_member_move ? &moving
                                                                    : &replacing;
    const char *urls = flag_string(&line->flags, "peer-urls");
    if (line->words.count != 1 || line->words.items[0].size == 0 || (job != &replacing && urls[0] == 0))
        return shell_fail(shell, SHELL_BAD_ARGUMENTS, "member %s expects %s", line->command->name,
                          job == &replacing ? "the name or the id of one member" : "a name and --peer-urls");

    struct replacement replacement = {.job = job,
                                      .shell = shell,
                                      .line = line,
                                      .word = word_string(&line->words, 0),
                                      .name = word_string(&line->words, 0),
                                      .peer_urls = urls,
                                      .client_urls = "",
                                      .certificates = flag_string(&line->flags, "certificates"),
                                      .settings_location = ""};
    int status = urls[0] == 0 ? SHELL_OK : member_read_peer_urls(shell, urls, &replacement.urls);
    if (status == SHELL_OK) status = shell_prepare(shell, line);
    /* A member that does not answer is expected here, and the command says so in its own words. */
    if (!flag_bool(&line->flags, "debug")) shell->options.logger = NULL;
    if (status == SHELL_OK) status = shell_open(shell, line);
    if (status == SHELL_OK) status = read_members(&replacement);
    if (status == SHELL_OK && job != &growing) status = find_name(&replacement);
    if (status == SHELL_OK) status = choose_form(&replacement);
    if (status == SHELL_OK)
        status = job == &replacing ? plan_replacement(&replacement) : plan_addition(&replacement);
    if (status == SHELL_OK && replacement.id == 0) status = check_urls(&replacement);
    if (status == SHELL_OK && replacement.certificates[0] != 0)
        status = report_certificates(shell, check_certificates(&replacement));
    return status == SHELL_OK ? proceed(&replacement) : status;
}

/* clang-format off */
#define JOINING_OPTIONS \
    {"certificates", 0, FLAG_STRING, "", "directory of `etcdutl cert`, in which to write a script for the host", NULL}, \
    {"no-wait", 0, FLAG_BOOL, "false", "exit instead of waiting for the new member to start", NULL}, \
    {"settings-as", 0, FLAG_STRING, "", "print the settings as flags, env, yaml or manifest (empty: as on this host)", \
     "flags env yaml manifest"}, \
    {"skip-url-check", 0, FLAG_BOOL, "false", "accept peer URLs that look wrong from here", NULL}
/* clang-format on */

#define DESCRIPTION                                                                                          \
    "It checks the quorum before each step, and prints the settings for the member's host. After an "        \
    "interruption, run the same command to resume."

static const struct flag addition_flags[] = {
    {"peer-urls", 0, FLAG_STRING, "", "peer URLs of the new member, comma separated", NULL},
    JOINING_OPTIONS,
    {0},
};

static const struct flag replace_flags[] = {
    {"force", 0, FLAG_BOOL, "false", "replace the member even if it is responding", NULL},
    JOINING_OPTIONS,
    {"peer-urls", 0, FLAG_STRING, "", "peer URLs of the new member (empty: same as the old one)", NULL},
    {0},
};

const struct command command_member_replace = {
    .name = "replace",
    .topic = TOPIC_MEMBERS,
    .usage = "<member> [options]",
    .summary = "Replaces a member that has failed or lost its data",
    .examples = "member replace m3",
    .description = DESCRIPTION,
    .flags = replace_flags,
    .run = run,
    .takes = {WORD_MEMBER},
    .properties = COMMAND_TAKES_LONG,
};

const struct command command_member_grow = {
    .name = "grow",
    .topic = TOPIC_MEMBERS,
    .usage = "<memberName> [options]",
    .summary = "Adds a member safely: it votes once it has caught up",
    .examples = "member grow m4 --peer-urls https://10.0.0.4:2380",
    .description = DESCRIPTION,
    .flags = addition_flags,
    .run = run,
    .properties = COMMAND_TAKES_LONG,
};

const struct command command_member_move = {
    .name = "move",
    .topic = TOPIC_MEMBERS,
    .usage = "<member> [options]",
    .summary = "Moves a member to a new host, then removes the old one",
    .examples = "member move m3 --peer-urls https://10.0.0.5:2380",
    .description = DESCRIPTION,
    .flags = addition_flags,
    .run = run,
    .takes = {WORD_MEMBER},
    .properties = COMMAND_TAKES_LONG,
};
