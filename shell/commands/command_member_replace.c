/* member replace: remove, add as a learner, wait, promote.
 *
 * The command keeps no state. The list of members tells which step is next, so it can be run again after any
 * interruption:
 *
 *     a member has the name, and is no learner    ─▶ remove it
 *     none has the name or the peer URLs          ─▶ add a learner
 *     a learner without a name has the URLs       ─▶ print how to start it, and wait
 *     a learner has the name                      ─▶ promote it
 */
#include "api/response.h"
#include "base/arena_text.h"
#include "base/duration.h"
#include "base/text.h"
#include "shell/base/members.h"
#include "shell/base/shell.h"
#include "shell/commands/member.h"

#include <inttypes.h>

#define POLL_INTERVAL (500 * MILLISECOND)
#define PROBE_TIMEOUT (2 * SECOND)
/* How long to retry a refused membership change. The server counts a peer as healthy only after it has been
 * connected for 5 s. */
#define RETRY_DURATION (20 * SECOND)

struct replacement {
    struct shell *shell;
    const struct invocation *line;
    const char *word;        /* as typed: a name or an id */
    const char *name;        /* the name of the new member */
    const char *peer_urls;   /* comma separated; "": not known yet */
    const char *client_urls; /* the old member's; "" if unknown */
    const Etcdserverpb__MemberListResponse *list;
    const char *endpoint; /* a working voter, which gets the requests */
};

static const char *join(struct arena *arena, char *const *items, size_t count)
{
    return arena_join(arena, (const char *const *)items, count, ",");
}

static const char *peer_urls_of(const struct replacement *replacement, const Etcdserverpb__Member *member)
{
    return join(replacement->shell->arena, member->peerurls, member->n_peerurls);
}

static const char *quoted(const struct replacement *replacement, const char *text)
{
    return arena_shell_word(replacement->shell->arena, text);
}

static const char *title_of(const struct replacement *replacement, const Etcdserverpb__Member *member)
{
    if (member->name[0] != 0) return quoted(replacement, member->name);
    return arena_printf(replacement->shell->arena, "%" PRIx64, member->id);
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

/* Returns an endpoint at which the member answers, or NULL. It also tries --endpoints, since advertised URLs may be
 * unreachable from here. */
static const char *find_endpoint(struct replacement *replacement, const Etcdserverpb__Member *member)
{
    struct blocking_client *client = replacement->shell->client;
    for (size_t i = 0; i < member->n_clienturls + blocking_endpoint_count(client); i++) {
        const char *endpoint = i < member->n_clienturls ? member->clienturls[i]
                                                        : blocking_endpoint(client, i - member->n_clienturls);
        const Etcdserverpb__StatusResponse *status =
            blocking_status(client, endpoint, PROBE_TIMEOUT, replacement->shell->arena);
        if (status != NULL && status->leader != 0 && response_header(&status->base)->member_id == member->id)
            return endpoint;
    }
    return NULL;
}

/* Checks that a majority of the voters other than `subject` (may be NULL) respond. Sets replacement->endpoint
 * to one of the responding voters. */
static int check_quorum(struct replacement *replacement, const Etcdserverpb__Member *subject)
{
    const Etcdserverpb__MemberListResponse *list = replacement->list;
    const char *silent = "";
    size_t others = 0, answering = 0;
    for (size_t i = 0; i < list->n_members; i++) {
        const Etcdserverpb__Member *member = list->members[i];
        if (member->islearner || (subject != NULL && member->id == subject->id)) continue;
        const char *endpoint = find_endpoint(replacement, member);
        others++;
        answering += endpoint != NULL;
        if (endpoint != NULL)
            replacement->endpoint = endpoint;
        else
            silent = arena_printf(replacement->shell->arena, "%s%s%s", silent, silent[0] != 0 ? ", " : "",
                                  title_of(replacement, member));
    }

    if (others == 0)
        return shell_fail(replacement->shell, SHELL_FAILED,
                          "%s is the only voting member, so no other member has a copy of its data. `etcdutl "
                          "doctor` on its data directory shows what can be done",
                          quoted(replacement, replacement->word));
    if (answering > others / 2) return SHELL_OK;
    return shell_fail(replacement->shell, SHELL_FAILED,
                      "only %zu of the %zu other voting members answer, which is not a quorum: bring back "
                      "%s, or add it to --endpoints, and run this command again",
                      answering, others, silent);
}

/* Sets *found to the member to replace, or to the learner that an earlier run added for it, or to NULL. */
static int find_subject(struct replacement *replacement, const Etcdserverpb__Member **found)
{
    const Etcdserverpb__MemberListResponse *list = replacement->list;
    const Etcdserverpb__Member *waiting = NULL;
    uint64_t id = 0;
    size_t named = 0, unstarted = 0;
    bool is_id = text_parse_uint64(replacement->word, 16, &id, NULL);
    *found = NULL;
    for (size_t i = 0; i < list->n_members; i++) {
        const Etcdserverpb__Member *member = list->members[i];
        if (strcmp(member->name, replacement->word) == 0 || (is_id && member->id == id)) {
            *found = member;
            named++;
        }
        bool has_urls = replacement->peer_urls[0] == 0 ||
                        strcmp(peer_urls_of(replacement, member), replacement->peer_urls) == 0;
        if (member->islearner && member->name[0] == 0 && has_urls && unstarted++ == 0) waiting = member;
    }

    if (named > 1)
        return shell_fail(replacement->shell, SHELL_BAD_ARGUMENTS, "%zu members are named %s: use the id",
                          named, quoted(replacement, replacement->word));
    if (*found == NULL && unstarted == 1) {
        *found = waiting;
        shell_print(replacement->shell,
                    "No member is named %s, so continuing with the learner at %s, which has not started.\n",
                    quoted(replacement, replacement->word),
                    quoted(replacement, peer_urls_of(replacement, waiting)));
    }
    if (*found != NULL || replacement->peer_urls[0] != 0) return SHELL_OK;

    const char *names = "";
    for (size_t i = 0; i < list->n_members; i++)
        names = arena_printf(replacement->shell->arena, "%s%s%s", names, i > 0 ? ", " : "",
                             title_of(replacement, list->members[i]));
    return shell_fail(
        replacement->shell, SHELL_BAD_ARGUMENTS,
        "there is no member %s; the members are %s. If it has already been removed, give its --peer-urls",
        quoted(replacement, replacement->word), names);
}

/* ---- the steps ---- */

static bool is_transient(const struct client_error *error)
{
    return client_error_is(error, API_ERROR_UNHEALTHY) ||
           client_error_is(error, API_ERROR_MEMBER_NOT_ENOUGH_STARTED) ||
           client_error_is(error, API_ERROR_NO_LEADER) || client_error_is(error, API_ERROR_LEADER_CHANGED);
}

static int stop(struct replacement *replacement, struct client_error *error)
{
    struct shell *shell = replacement->shell;
    const char *remedy =
        client_error_is(error, API_ERROR_TOO_MANY_LEARNERS) ? "Promote or remove the other learner first.\n"
        : client_error_is(error, API_ERROR_UNHEALTHY)
            ? "If another member is down, start it, or remove it with `etcdctl member remove`.\n"
            : "";
    shell_fail_call(shell, SHELL_FAILED, error);
    shell_print_error(shell, "%s", remedy);
    shell_print_error(shell, "To continue: etcdctl member replace %s --peer-urls %s\n",
                      quoted(replacement, replacement->name), quoted(replacement, replacement->peer_urls));
    return SHELL_FAILED;
}

/* Makes a membership change, and retries after transient refusals. It waits without limit for a learner to catch up. */
static int change(struct replacement *replacement, enum client_rpc rpc, const ProtobufCMessage *request,
                  void *response)
{
    struct shell *shell = replacement->shell;
    int64_t deadline = client_deadline_after(RETRY_DURATION);
    for (bool has_printed = false;; has_printed = true) {
        struct client_error *error =
            shell_call(shell, rpc, request, SHELL_BOUNDED, replacement->endpoint, response);
        if (error == NULL) return SHELL_OK;
        bool is_behind = client_error_is(error, API_ERROR_LEARNER_NOT_READY);
        if (!is_behind && (!is_transient(error) || client_now() > deadline)) return stop(replacement, error);
        if (!has_printed)
            shell_print(shell, "    waiting: %s\n", is_behind ? "it has not caught up yet" : error->message);
        client_error_free(error);
        if (!shell_sleep(shell, POLL_INTERVAL)) return stop(replacement, client_error_canceled());
    }
}

/* Checks that a working member may be removed: --force must be given, and there must be no other learner. By
 * default a cluster allows only one learner, so the replacement could not be added. */
static int check_may_remove_live(struct replacement *replacement, const Etcdserverpb__Member *member)
{
    if (!flag_bool(&replacement->line->flags, "force"))
        return shell_fail(replacement->shell, SHELL_FAILED,
                          "%s is a voting member and is responding, so either it is healthy or it has "
                          "already been replaced. To replace it anyway, stop it or use --force",
                          title_of(replacement, member));
    for (size_t i = 0; i < replacement->list->n_members; i++) {
        const Etcdserverpb__Member *other = replacement->list->members[i];
        if (other->islearner && other != member)
            return shell_fail(
                replacement->shell, SHELL_FAILED,
                "%s is still a learner, and there may be no room for a second one: promote or remove it "
                "first. If --max-learners allows more, stop %s and run this command again",
                title_of(replacement, other), title_of(replacement, member));
    }
    return SHELL_OK;
}

static int remove_member(struct replacement *replacement, const Etcdserverpb__Member *member)
{
    struct shell *shell = replacement->shell;
    Etcdserverpb__MemberRemoveRequest request = ETCDSERVERPB__MEMBER_REMOVE_REQUEST__INIT;
    int status = check_quorum(replacement, member);
    if (status != SHELL_OK) return status;
    if (find_endpoint(replacement, member) != NULL) status = check_may_remove_live(replacement, member);
    if (status != SHELL_OK) return status;
    if (!shell_confirm(shell, "Remove member %s from the cluster, and add it again?",
                       title_of(replacement, member)))
        return SHELL_FAILED;
    shell_print(shell, "1/4 Removing %s (id %" PRIx64 ", at %s).\n", title_of(replacement, member),
                member->id, quoted(replacement, peer_urls_of(replacement, member)));
    request.id = member->id;
    return change(replacement, CLIENT_MEMBER_REMOVE, &request.base, NULL);
}

static int add_learner(struct replacement *replacement, uint64_t *id)
{
    struct shell *shell = replacement->shell;
    Etcdserverpb__MemberAddRequest request = ETCDSERVERPB__MEMBER_ADD_REQUEST__INIT;
    const Etcdserverpb__MemberAddResponse *added;
    struct member_peer_urls urls;
    int status = member_read_peer_urls(shell, replacement->peer_urls, &urls);
    if (status == SHELL_OK) status = read_members(replacement);
    if (status == SHELL_OK) status = check_quorum(replacement, NULL);
    if (status != SHELL_OK) return status;
    shell_print(shell, "2/4 Adding a learner at %s.\n", quoted(replacement, replacement->peer_urls));
    request.n_peerurls = urls.count;
    request.peerurls = urls.items;
    request.islearner = true;
    status = change(replacement, CLIENT_MEMBER_ADD, &request.base, &added);
    if (status == SHELL_OK && added->member != NULL) *id = added->member->id;
    return status;
}

static void print_command_line(const struct replacement *replacement, uint64_t id)
{
    struct shell *shell = replacement->shell;
    struct buf members = {0};
    for (size_t i = 0; i < replacement->list->n_members; i++) {
        const Etcdserverpb__Member *member = replacement->list->members[i];
        const char *name = member->id == id       ? replacement->name
                           : member->name[0] != 0 ? member->name
                                                  : title_of(replacement, member);
        for (size_t k = 0; k < member->n_peerurls; k++)
            buf_printf(&members, "%s%s=%s", members.size > 0 ? "," : "", name, member->peerurls[k]);
    }

    shell_print(
        shell,
        "3/4 On its host, stop the old process and move its data directory (and its --wal-dir) aside. Then\n"
        "    start it with these options, and its usual ones for directories, client URLs, listening and "
        "TLS:\n\n"
        "    etcd --name %s --initial-cluster-state existing \\\n      --initial-advertise-peer-urls %s \\\n",
        quoted(replacement, replacement->name), quoted(replacement, replacement->peer_urls));
    if (replacement->client_urls[0] != 0)
        shell_print(shell, "      --advertise-client-urls %s \\\n",
                    quoted(replacement, replacement->client_urls));
    shell_print(shell, "      --initial-cluster %s\n\n", quoted(replacement, buf_string(&members)));
    buf_deinit(&members);
}

/* Prints how to start the learner, and waits for it. With --no-wait, *has_started may stay false. */
static int wait_for_start(struct replacement *replacement, uint64_t id, bool *has_started)
{
    struct shell *shell = replacement->shell;
    for (bool has_printed = false;; has_printed = true) {
        int status = read_members(replacement);
        if (status != SHELL_OK) return status;
        const Etcdserverpb__Member *learner = members_with_id(replacement->list, id);
        if (learner == NULL) return shell_fail(shell, SHELL_FAILED, "someone has removed the new member");
        *has_started = learner->name[0] != 0;
        if (*has_started) return SHELL_OK;
        if (!has_printed) print_command_line(replacement, id);
        if (flag_bool(&replacement->line->flags, "no-wait")) {
            shell_print(shell, "    Once it is running, continue with: etcdctl member replace %s\n",
                        quoted(replacement, replacement->name));
            return SHELL_OK;
        }
        if (!has_printed)
            shell_print(shell, "    waiting for it to start; you may interrupt this and run it again\n");
        if (!shell_sleep(shell, POLL_INTERVAL)) return stop(replacement, client_error_canceled());
    }
}

static int promote(struct replacement *replacement, uint64_t id)
{
    Etcdserverpb__MemberPromoteRequest request = ETCDSERVERPB__MEMBER_PROMOTE_REQUEST__INIT;
    int status = check_quorum(replacement, NULL);
    if (status != SHELL_OK) return status;
    shell_print(replacement->shell, "4/4 Promoting it.\n");
    request.id = id;
    status = change(replacement, CLIENT_MEMBER_PROMOTE, &request.base, NULL);
    if (status == SHELL_OK)
        shell_print(replacement->shell, "Member %s is replaced; its id is %" PRIx64 ".\n",
                    title_of(replacement, members_with_id(replacement->list, id)), id);
    return status;
}

/* Whether the member is the learner that an earlier run added. A learner that started but no longer answers must be
 * replaced again. */
static bool is_successor(struct replacement *replacement, const Etcdserverpb__Member *member)
{
    bool has_urls = strcmp(peer_urls_of(replacement, member), replacement->peer_urls) == 0;
    return member->islearner && has_urls &&
           (member->name[0] == 0 || find_endpoint(replacement, member) != NULL);
}

/* Checks that no other member has the new peer URLs. The cluster would notice only after the old member is removed. */
static int check_urls_are_free(struct replacement *replacement, const Etcdserverpb__Member *subject,
                               const struct member_peer_urls *urls)
{
    for (size_t i = 0; i < replacement->list->n_members; i++) {
        const Etcdserverpb__Member *other = replacement->list->members[i];
        for (size_t k = 0; other != subject && k < other->n_peerurls * urls->count; k++)
            if (strcasecmp(other->peerurls[k / urls->count], urls->items[k % urls->count]) == 0)
                return shell_fail(replacement->shell, SHELL_FAILED,
                                  "%s has the peer URL %s: give the new member a different one",
                                  title_of(replacement, other),
                                  quoted(replacement, urls->items[k % urls->count]));
    }
    return SHELL_OK;
}

static int replace(struct replacement *replacement, const Etcdserverpb__Member *subject)
{
    uint64_t id = subject == NULL ? 0 : subject->id;
    bool has_started = false;
    int status = SHELL_OK;
    if (subject != NULL && is_successor(replacement, subject)) {
        status = check_quorum(replacement, NULL);
    } else {
        if (subject != NULL) status = remove_member(replacement, subject);
        if (status == SHELL_OK) status = add_learner(replacement, &id);
    }
    if (status == SHELL_OK) status = wait_for_start(replacement, id, &has_started);
    return status == SHELL_OK && has_started ? promote(replacement, id) : status;
}

static int run_replace(struct shell *shell, const struct invocation *line)
{
    if (line->words.count != 1 || line->words.items[0].size == 0)
        return shell_fail(shell, SHELL_BAD_ARGUMENTS,
                          "member replace expects the name or the id of one member");

    struct replacement replacement = {.shell = shell,
                                      .line = line,
                                      .word = word_string(&line->words, 0),
                                      .name = word_string(&line->words, 0),
                                      .peer_urls = flag_string(&line->flags, "peer-urls"),
                                      .client_urls = ""};
    const Etcdserverpb__Member *subject = NULL;
    struct member_peer_urls urls = {0};
    int status =
        replacement.peer_urls[0] == 0 ? SHELL_OK : member_read_peer_urls(shell, replacement.peer_urls, &urls);
    if (status == SHELL_OK) status = shell_open(shell, line);
    if (status == SHELL_OK) status = read_members(&replacement);
    if (status == SHELL_OK) status = find_subject(&replacement, &subject);
    if (status == SHELL_OK) status = check_urls_are_free(&replacement, subject, &urls);
    if (status != SHELL_OK) return status;

    if (subject != NULL && subject->name[0] != 0) replacement.name = subject->name;
    if (subject != NULL && replacement.peer_urls[0] == 0) {
        replacement.peer_urls = peer_urls_of(&replacement, subject);
        replacement.client_urls = join(shell->arena, subject->clienturls, subject->n_clienturls);
    }
    return replace(&replacement, subject);
}

static const struct flag replace_flags[] = {
    {"force", 0, FLAG_BOOL, "false", "replace the member even if it is responding", NULL},
    {"no-wait", 0, FLAG_BOOL, "false", "exit instead of waiting for the new member to start", NULL},
    {"peer-urls", 0, FLAG_STRING, "", "peer URLs of the new member (empty: same as the old one)", NULL},
    {0},
};

const struct command command_member_replace = {
    .name = "replace",
    .usage = "<memberName> [options]",
    .summary = "Removes a member, adds it as a learner, waits for it and promotes it (not in etcd)",
    .description = "It checks the quorum before each step, and prints the command line for the member's "
                   "host. After an interruption, run the same command to resume.",
    .flags = replace_flags,
    .run = run_replace,
    .takes = {WORD_MEMBER},
    .properties = COMMAND_WHOLE_NAME,
};
