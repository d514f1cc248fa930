/* member list, add, remove, update and promote. */
#include "base/arena_text.h"
#include "shell/base/members.h"
#include "shell/base/shell.h"
#include "shell/commands/commands.h"
#include "shell/commands/inspection.h"
#include "shell/commands/member.h"
#include "shell/present/present_cluster.h"
#include "tools/host/joining.h"

#include <strings.h>

/* ---- Checking peer URLs ---- */

/* Whether `authority` is HOST:PORT, by the rules of Go's SplitHostPort. */
static bool has_host_and_port(struct bytes authority)
{
    size_t colons = 0, last = 0;
    bool bracketed = authority.size > 0 && authority.data[0] == '[';
    const uint8_t *close = bracketed ? bytes_find_byte(authority, ']') : NULL;
    if (bracketed && close == NULL) return false;
    size_t from = bracketed ? (size_t)(close - authority.data) + 1 : 0;
    for (size_t i = from; i < authority.size; i++) {
        if (authority.data[i] != ':') continue;
        colons++;
        last = i;
    }
    return colons == 1 && (!bracketed || last == from);
}

/* Explains what is wrong with a peer URL; NULL if it is valid. */
static const char *url_mistake(const char *url)
{
    static const char *const networks[] = {"http://", "https://"}, *const sockets[] = {"unix:", "unixs:"};
    for (size_t i = 0; i < 2; i++)
        if (strncasecmp(url, sockets[i], strlen(sockets[i])) == 0) return NULL;
    for (size_t i = 0; i < 2; i++) {
        size_t scheme = strlen(networks[i]);
        if (strncasecmp(url, networks[i], scheme) != 0) continue;
        size_t authority = strcspn(url + scheme, "/?#");
        if (!has_host_and_port(bytes_of(url + scheme, authority)))
            return "URL address does not have the form \"host:port\"";
        return url[scheme + authority] == '/' ? "URL must not contain a path" : NULL;
    }
    return "URL scheme must be http, https, unix, or unixs";
}

/* Splits --peer-urls; SHELL_OK, or an exit code after the error was printed. */
static int split_peer_urls(struct shell *shell, const char *text, struct member_peer_urls *urls)
{
    urls->count = 0;
    for (const char *at = text;; at++) {
        size_t size = strcspn(at, ",");
        if (urls->count == MEMBER_PEER_URLS_MAX)
            return shell_fail(shell, SHELL_BAD_ARGUMENTS, "more than %d peer urls", MEMBER_PEER_URLS_MAX);
        urls->items[urls->count++] = arena_string(shell->arena, bytes_of(at, size));
        at += size;
        if (*at == 0) return SHELL_OK;
    }
}

static int check_peer_urls(struct shell *shell, const struct member_peer_urls *urls)
{
    for (size_t i = 0; i < urls->count; i++) {
        const char *mistake = url_mistake(urls->items[i]);
        if (mistake != NULL) return shell_fail(shell, SHELL_FAILED, "%s: %s", mistake, urls->items[i]);
    }
    return SHELL_OK;
}

int member_read_peer_urls(struct shell *shell, const char *text, struct member_peer_urls *urls)
{
    int status = split_peer_urls(shell, text, urls);
    return status == SHELL_OK ? check_peer_urls(shell, urls) : status;
}

/* Reads --peer-urls and connects, for member add and update. The URLs are validated only after connecting, so
 * that errors come in the same order as from the original etcdctl. */
static int open_with_peer_urls(struct shell *shell, const struct invocation *line,
                               struct member_peer_urls *urls)
{
    const char *typed = flag_string(&line->flags, "peer-urls");
    if (typed[0] == 0) {
        shell_fail(shell, SHELL_BAD_ARGUMENTS, "member peer urls not provided");
        if (shell->streams.manner != SHELL_ONE_SHOT)
            shell_hint(
                shell,
                "add --peer-urls with the address at which the others reach it, such as http://HOST:2380");
        return SHELL_BAD_ARGUMENTS;
    }
    int status = split_peer_urls(shell, typed, urls);
    if (status == SHELL_OK) status = shell_open(shell, line);
    return status == SHELL_OK ? check_peer_urls(shell, urls) : status;
}

bool member_warn_of_urls(struct shell *shell, const struct member_peer_urls *urls,
                         const Etcdserverpb__MemberListResponse *list, const Etcdserverpb__Member *owner)
{
    bool has_warned = false;
    for (size_t i = 0; i < urls->count; i++) {
        const char *url = urls->items[i];
        if (owner != NULL && members_has_url(owner, url)) continue;
        const char *doubt = joining_check_url(url, list, owner, &shell->options.tls, shell->arena);
        if (doubt == NULL) continue;
        shell_print_error(shell, "Warning: peer URL %s: %s\n", arena_shell_word(shell->arena, url), doubt);
        has_warned = true;
    }
    return has_warned;
}

/* ---- list ---- */

static const struct flag list_flags[] = {
    {"consistency", 0, FLAG_STRING, "l",
     "l: linearizable, confirmed by a quorum; s: serializable, may be stale", "l s"},
    {0},
};

static int run_list(struct shell *shell, const struct invocation *line)
{
    const char *consistency = flag_string(&line->flags, "consistency");
    if (strcmp(consistency, "l") != 0 && strcmp(consistency, "s") != 0)
        return shell_fail(shell, SHELL_BAD_FEATURE, "unknown consistency flag \"%s\"", consistency);
    Etcdserverpb__MemberListRequest request = ETCDSERVERPB__MEMBER_LIST_REQUEST__INIT;
    request.linearizable = strcmp(consistency, "l") == 0;
    int status = shell_open(shell, line);
    if (status != SHELL_OK) return status;

    ProtobufCMessage *list;
    struct client_error *error =
        shell_call(shell, CLIENT_MEMBER_LIST, &request.base, SHELL_BOUNDED, NULL, &list);
    if (error != NULL) return shell_fail_call(shell, SHELL_FAILED, error);
    uint64_t leader = shell_is_read_by_person(shell) ? members_leader_id(shell, NULL) : 0;
    return shell_show(shell, &present_member_list, list, &leader);
}

/* ---- add ---- */

static const struct flag add_flags[] = {
    {"peer-urls", 0, FLAG_STRING, "", "peer URLs of the new member, comma separated", NULL},
    {"learner", 0, FLAG_BOOL, "false", "add the member as a non-voting learner", NULL},
    {0},
};

static int refuse_extra_words(struct shell *shell, const struct words *words)
{
    struct buf text = {0};
    buf_append_string(&text, "too many arguments");
    for (size_t i = 0; i < words->count; i++)
        if (strncasecmp(word_string(words, i), "http", 4) == 0)
            buf_printf(&text, ", did you mean --peer-urls=%s", word_string(words, i));
    shell_fail(shell, SHELL_BAD_ARGUMENTS, "%s", buf_string(&text));
    buf_deinit(&text);
    return SHELL_BAD_ARGUMENTS;
}

static int run_add(struct shell *shell, const struct invocation *line)
{
    if (line->words.count == 0) return shell_fail(shell, SHELL_BAD_ARGUMENTS, "member name not provided");
    if (line->words.count > 1) return refuse_extra_words(shell, &line->words);
    struct member_peer_urls urls = {0};
    int status = open_with_peer_urls(shell, line, &urls);
    if (status != SHELL_OK) return status;
    Etcdserverpb__MemberAddRequest request = ETCDSERVERPB__MEMBER_ADD_REQUEST__INIT;
    request.n_peerurls = urls.count;
    request.peerurls = urls.items;
    request.islearner = flag_bool(&line->flags, "learner");
    const struct member_detail detail = {.name = word_string(&line->words, 0),
                                         .peer_urls = flag_string(&line->flags, "peer-urls")};
    return shell_call_and_show(shell, line, CLIENT_MEMBER_ADD, &request.base, SHELL_BOUNDED,
                               &present_member_add, &detail);
}

/* ---- remove, update and promote, which take a member's id or name ---- */

static int read_id(struct shell *shell, const struct invocation *line, uint64_t *id)
{
    if (line->words.count != 1) return shell_fail(shell, SHELL_BAD_ARGUMENTS, "member ID is not provided");
    return members_find(shell, line, "bad member ID arg (", "), expecting ID in Hex", id);
}

static const struct flag by_name_flags[] = {
    MEMBERS_BY_NAME_FLAG,
    {0},
};

/* Polls until it is known which voters the cluster can count on without this member. */
static struct tolerance_answer await_remaining(struct inspection *inspection, uint64_t id)
{
    examine_round(inspection->examination); /* the first round only finds the members */
    for (;;) {
        examine_round(inspection->examination);
        struct tolerance_answer answer =
            inspection_may_stop(inspection, inspection_member_bit(inspection, id));
        /* The member list has just been read through a quorum, so the lack of one means that answers are still due. */
        bool is_awaited = answer.quorum == 0 || answer.awaits_links || answer.awaits_disks;
        if (!is_awaited || !inspection_may_wait(inspection)) return answer;
    }
}

static const char *describe_tolerance(struct arena *arena, int sound, int voters)
{
    int spare = sound - (voters / 2 + 1);
    const char *then = spare < 0    ? "NO QUORUM is left"
                       : spare == 0 ? "no more can fail"
                                    : arena_printf(arena, "%d can fail", spare);
    return arena_printf(arena, "Afterwards %d of %d %s can be counted on: %s.", sound, voters,
                        voters == 1 ? "voter" : "voters", then);
}

/* Counts the remaining voters as ok-to-stop does, but against the quorum of the smaller cluster. Returns a shell
 * status. */
static int describe_removal(struct shell *shell, const struct invocation *line,
                            const Etcdserverpb__MemberListResponse *members,
                            const Etcdserverpb__Member *removed, const char **effect)
{
    int voters = 0;
    EACH_LISTED (member, members, members) voters += member != removed && !member->islearner;
    *effect = removed->islearner ? "It is a learner, so the quorum stays as it is." : "It is the only voter.";
    if (removed->islearner || voters == 0) return SHELL_OK;

    struct inspection inspection;
    int status = inspection_open_testing_disks(&inspection, shell, line);
    if (status != SHELL_OK) return status;
    const struct tolerance_answer answer = await_remaining(&inspection, removed->id);
    bool is_leader = examine_model(inspection.examination)->leader == removed->id;
    inspection_close(&inspection);
    if (shell->interrupted) return shell_fail(shell, SHELL_INTERRUPTED, "context canceled");

    struct buf text = {0};
    int sound = mask_count(answer.remaining);
    if (is_leader) buf_append_string(&text, "It is the leader, so writes will wait for an election. ");
    if (answer.quorum == 0)
        buf_append_string(&text, "It is NOT KNOWN whether a quorum is left: see `etcdctl diagnose`.");
    else
        buf_append_string(&text, describe_tolerance(shell->arena, sound, voters));
    for (size_t i = 0; sound < voters && i < answer.reasons.count; i++)
        buf_printf(&text, " %s.", arena_escape_line(shell->arena, word_string(&answer.reasons, i)));
    *effect = arena_take_text(shell->arena, &text);
    return SHELL_OK;
}

static int confirm_removal(struct shell *shell, const struct invocation *line, uint64_t id)
{
    int status;
    const Etcdserverpb__MemberListResponse *members = members_read(shell, line, &status);
    const Etcdserverpb__Member *member = members_with_id(members, id);
    if (member == NULL) return status;
    const char *effect;
    status = describe_removal(shell, line, members, member, &effect);
    if (status != SHELL_OK) return status;

    const char *name = member->name[0] != 0 ? arena_escape_line(shell->arena, member->name) : "unstarted";
    bool agrees =
        shell_confirm(shell, "%s It cannot rejoin with its data. Remove member %s (%llx) from the cluster?",
                      effect, name, (unsigned long long)id);
    return agrees ? SHELL_OK : SHELL_FAILED;
}

static int run_remove(struct shell *shell, const struct invocation *line)
{
    Etcdserverpb__MemberRemoveRequest request = ETCDSERVERPB__MEMBER_REMOVE_REQUEST__INIT;
    int status = read_id(shell, line, &request.id);
    if (status != SHELL_OK) return status;
    if (shell->streams.confirm != NULL) status = confirm_removal(shell, line, request.id);
    if (status == SHELL_OK) status = shell_open(shell, line);
    if (status != SHELL_OK) return status;
    const struct member_detail detail = {.id = request.id,
                                         .change = "removed from",
                                         .names = members_for_names(shell)};
    status = shell_call_and_show(shell, line, CLIENT_MEMBER_REMOVE, &request.base, SHELL_BOUNDED,
                                 &present_member_change, &detail);
    if (status == SHELL_OK) members_note_removed(shell, detail.names, request.id);
    return status;
}

static const struct flag update_flags[] = {
    MEMBERS_BY_NAME_FLAG,
    {"peer-urls", 0, FLAG_STRING, "", "new peer URLs of the member, comma separated", NULL},
    {0},
};

/* Warns about peer URLs that look wrong, and returns whether to go on. Only the interactive shell asks the
 * user: a script may run on a terminal too, and would wait forever. */
static bool confirm_update(struct shell *shell, uint64_t id, const struct member_peer_urls *urls)
{
    const Etcdserverpb__MemberListResponse *list = members_try_list(shell, NULL);
    const Etcdserverpb__Member *member = members_with_id(list, id);
    if (member == NULL || !member_warn_of_urls(shell, urls, list, member)) return true;
    shell_print_error(shell,
                      "A wrong URL cuts the member off. `member move` keeps it until its new address works.\n"
                      "To go back, ask another member: etcdctl member update %llx --peer-urls %s\n",
                      (unsigned long long)id,
                      arena_shell_word(shell->arena, members_peer_urls(shell, member)));
    return shell_confirm(shell, "Update %s anyway?", members_title(shell, member));
}

static int run_update(struct shell *shell, const struct invocation *line)
{
    Etcdserverpb__MemberUpdateRequest request = ETCDSERVERPB__MEMBER_UPDATE_REQUEST__INIT;
    int status = read_id(shell, line, &request.id);
    struct member_peer_urls urls = {0};
    if (status == SHELL_OK) status = open_with_peer_urls(shell, line, &urls);
    if (status != SHELL_OK) return status;
    bool has_user_present = shell->streams.confirm != NULL || shell->streams.progress.write != NULL;
    if (has_user_present && !confirm_update(shell, request.id, &urls)) return SHELL_FAILED;
    request.n_peerurls = urls.count;
    request.peerurls = urls.items;
    const struct member_detail detail = {.id = request.id,
                                         .change = "updated in",
                                         .names = members_for_names(shell)};
    return shell_call_and_show(shell, line, CLIENT_MEMBER_UPDATE, &request.base, SHELL_BOUNDED,
                               &present_member_change, &detail);
}

static int run_promote(struct shell *shell, const struct invocation *line)
{
    Etcdserverpb__MemberPromoteRequest request = ETCDSERVERPB__MEMBER_PROMOTE_REQUEST__INIT;
    int status = read_id(shell, line, &request.id);
    if (status == SHELL_OK) status = shell_open(shell, line);
    if (status != SHELL_OK) return status;
    const struct member_detail detail = {.id = request.id,
                                         .change = "promoted in",
                                         .names = members_for_names(shell)};

    /* With a client certificate, call the leader directly. A follower can forward the caller's token to the
     * leader, but not a certificate. */
    const char *certificate = shell->options.tls.certificate_file;
    const char *endpoint =
        certificate != NULL && certificate[0] != 0 ? members_leader_endpoint(shell, NULL) : NULL;
    ProtobufCMessage *response;
    struct client_error *error =
        shell_call(shell, CLIENT_MEMBER_PROMOTE, &request.base, SHELL_BOUNDED, endpoint, &response);
    if (error == NULL) return shell_show(shell, &present_member_change, response, &detail);
    bool is_behind = client_error_is(error, API_ERROR_LEARNER_NOT_READY);
    status = shell_fail_call(shell, SHELL_FAILED, error);
    if (is_behind) members_hint_unstarted(shell, request.id);
    return status;
}

static const struct command member_add = {.name = "add",
                                          .usage = "<memberName> [options]",
                                          .surplus = SURPLUS_LEFT_TO_RUN,
                                          .summary =
                                              "Adds a member, and prints the settings to start it with",
                                          .examples =
                                              "member add m4 --peer-urls https://10.0.0.4:2380 --learner",
                                          .flags = add_flags,
                                          .run = run_add};
static const struct command member_remove = {.name = "remove",
                                             .topic = TOPIC_MEMBERS,
                                             .usage = "<member>",
                                             .surplus = SURPLUS_LEFT_TO_RUN,
                                             .summary = "Removes a member for good; its data cannot rejoin",
                                             .examples = "member remove m3",
                                             .flags = by_name_flags,
                                             .run = run_remove,
                                             .takes = {WORD_MEMBER}};
static const struct command member_update = {.name = "update",
                                             .usage = "<member> [options]",
                                             .surplus = SURPLUS_LEFT_TO_RUN,
                                             .summary = "Changes the peer URLs of a member",
                                             .examples = "member update m3 --peer-urls https://10.0.0.5:2380",
                                             .flags = update_flags,
                                             .run = run_update,
                                             .takes = {WORD_MEMBER}};
static const struct command member_list = {.name = "list",
                                           .topic = TOPIC_MEMBERS,
                                           .usage = "",
                                           .summary = "Shows the id, name and URLs of each member",
                                           .examples = "member list -w table",
                                           .flags = list_flags,
                                           .run = run_list,
                                           .properties = COMMAND_ONLY_READS};
static const struct command member_promote = {.name = "promote",
                                              .usage = "<member>",
                                              .surplus = SURPLUS_LEFT_TO_RUN,
                                              .summary =
                                                  "Promotes a learner that has caught up to a voting member",
                                              .examples = "member promote m4",
                                              .flags = by_name_flags,
                                              .run = run_promote,
                                              .takes = {WORD_LEARNER}};

static const struct command *const member_children[] = {&member_list,
                                                        &command_member_grow,
                                                        &command_member_replace,
                                                        &command_member_move,
                                                        &member_remove,
                                                        &command_member_ok_to_stop,
                                                        &member_add,
                                                        &member_promote,
                                                        &member_update,
                                                        NULL};

const struct command command_member = {
    .name = "member",
    .topic = TOPIC_MEMBERS,
    .usage = "<subcommand>",
    .summary = "Shows and changes the cluster's membership",
    .description = "A member is given by its name, id or peer URL.",
    .children = member_children,
    .properties = COMMAND_DEFAULTS_TO_HELP,
};
