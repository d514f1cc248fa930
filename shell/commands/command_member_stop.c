/* member ok-to-stop: examines the cluster as `diagnose` does, and tells whether members may be stopped now. */
#include "base/arena_text.h"
#include "base/duration.h"
#include "base/id.h"
#include "shell/commands/inspection.h"
#include "shell/commands/member.h"
#include "shell/commands/stop_turn.h"
#include "tools/triage/judge/tolerance.h"

#include <jansson.h>
#include <strings.h>

/* How long a plain yes reserves the turn. Once the member is down, the others see that for themselves. */
#define BRIEF_RESERVATION MINUTE

static const char *const answers[] = {[MODEL_NOT_KNOWN] = "unknown", [MODEL_YES] = "yes", [MODEL_NO] = "no"};

/* The result of one examination, in the shell's arena. */
struct outcome {
    struct tolerance_answer answer;
    /* the names of the members to stop, and of the voters left to count on */
    struct words stopped, remaining;
    bool is_reserved;
};

static struct words names_of(const struct model *model, uint64_t members, struct arena *arena)
{
    struct words names = {0};
    for (size_t i = 0; i < model->member_count; i++)
        if ((members & facts_bit(i)) != 0 && model->members[i]->listed)
            words_add(&names, arena, bytes_from_string(model_member_label(model->members[i]).text));
    return names;
}

static const char *listed(struct words names, struct arena *arena)
{
    const char *text = "none";
    for (size_t i = 0; i < names.count; i++)
        text = i == 0 ? word_string(&names, i) : arena_printf(arena, "%s, %s", text, word_string(&names, i));
    return arena_escape_line(arena, text);
}

/* Returns the bit set (facts_bit) of the model's members that `word` names by id, name or peer URL, like
 * members_match. */
static uint64_t find_in_model(const struct model *model, const char *word)
{
    uint64_t id = 0, named = 0;
    bool is_id = id_parse_member(word, &id, NULL);
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (!member->listed) continue;
        if (is_id && member->id == id) return facts_bit(i);
        if (word[0] != 0 && strncmp(member->name, word, sizeof(member->name) - 1) == 0) named |= facts_bit(i);
        if (word[0] != 0 && strcasecmp(member->peer_url, word) == 0) named |= facts_bit(i);
    }
    return named;
}

/* Finds the members that the words name, or without words all on this host. Returns a shell status. */
static int choose_members_to_stop(struct inspection *inspection, const struct words *words, uint64_t *chosen)
{
    struct shell *shell = inspection->shell;
    const struct model *model = examine_model(inspection->examination);
    *chosen = 0;
    if (facts_own(model->facts, FACTS_CLUSTER, F_MEMBERS_KNOWN) == NULL) return SHELL_OK;

    const char *all = listed(names_of(model, UINT64_MAX, shell->arena), shell->arena);
    for (size_t i = 0; i < words->count; i++) {
        uint64_t called = find_in_model(model, word_string(words, i));
        if (called == 0)
            return shell_fail(shell, SHELL_BAD_ARGUMENTS, "there is no member %s; the members are %s",
                              arena_shell_word(shell->arena, word_string(words, i)), all);
        *chosen |= called;
    }
    for (size_t i = 0; words->count == 0 && i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (member->listed && host_member_at(&inspection->postmortem.host, member->endpoint, member->name,
                                             member->peer_url) != NULL)
            *chosen |= facts_bit(i);
    }
    if (*chosen != 0) return SHELL_OK;
    return shell_fail(shell, SHELL_BAD_ARGUMENTS,
                      "no member of this cluster was found on this host: name one of %s", all);
}

static void add_sentence(struct words *list, struct arena *arena, const char *sentence)
{
    words_add(list, arena, bytes_from_string(arena_strdup(arena, sentence)));
}

/* Returns for how long a yes reserves the turn, or 0. */
static int64_t reservation_time(const struct flag_set *flags)
{
    if (!flag_bool(flags, "reserve")) return 0;
    bool is_asked_for = flag_changed(flags, "reserve") || flag_changed(flags, "reserve-for");
    return is_asked_for ? flag_int(flags, "reserve-for") : BRIEF_RESERVATION;
}

/* Checks the reservation (stop_turn.h), and makes one. Changes a yes to no while another member holds the
 * reservation, and to "unknown" if it cannot be read or written. Returns whether it has made one. */
static bool check_reservation(const struct flag_set *flags, struct stop_turn turn,
                              struct tolerance_answer *answer, struct arena *arena)
{
    turn.reserve_for = reservation_time(flags);
    struct error *error = stop_turn_acquire(&turn, arena);
    bool is_reserved = error == NULL && turn.reserve_for != 0;
    if (error_is(error, ERROR_LOCKED)) {
        answer->may_stop = MODEL_NO;
        add_sentence(&answer->reasons, arena, error->text);
    } else if (error_is(error, ERROR_NO_SPACE) && !flag_changed(flags, "reserve")) {
        /* A restart with a larger quota is one of the ways out of that alarm. */
        add_sentence(&answer->unchecked, arena,
                     "whether another host gets a yes, too: a full database takes no reservation");
    } else if (error != NULL) {
        answer->may_stop = MODEL_NOT_KNOWN;
        error = error_wrap(error, "cannot %s in the key " STOP_TURN_KEY,
                           turn.reserve_for != 0 ? "reserve the turn" : "look for a reservation");
        add_sentence(&answer->reasons, arena, error->text);
        if (turn.reserve_for != 0)
            add_sentence(&answer->reasons, arena,
                         "if nobody else stops members at the same time, add --reserve=false");
    } else if (is_reserved && turn.reserve_for > BRIEF_RESERVATION && stop_turn_untraceable(&turn) != 0) {
        const char *names = listed(names_of(turn.model, stop_turn_untraceable(&turn), arena), arena);
        add_sentence(&answer->unchecked, arena,
                     arena_printf(arena, "when %s started; so a restart does not end the reservation",
                                  names));
    }
    error_free(error);
    return is_reserved;
}

/* Verifies a yes by checking that no other member holds the reservation. Returns a shell status. */
static int verify_may_stop(struct shell *shell, const struct flag_set *flags, const struct model *model,
                           uint64_t stopped, struct outcome *outcome)
{
    struct tolerance_answer *answer = &outcome->answer;
    struct arena *arena = shell->arena;
    struct bulk_client bulk = {.timeout = shell->command_timeout};
    struct client_options quiet = shell->options;
    quiet.logger = NULL;
    int status = shell_dial(shell, &quiet, &bulk.client);
    if (status != SHELL_OK) return status;

    const struct stop_turn turn = {.bulk = bulk,
                                   .model = model,
                                   .stopped = stopped,
                                   .sound = answer->remaining};
    outcome->is_reserved = check_reservation(flags, turn, answer, arena);
    blocking_free(bulk.client);
    return SHELL_OK;
}

static int examine(struct shell *shell, const struct invocation *line, struct outcome *outcome)
{
    struct inspection inspection;
    int status = inspection_open_testing_disks(&inspection, shell, line);
    if (status != SHELL_OK) return status;

    const struct model *model = examine_model(inspection.examination);
    struct tolerance_answer *answer = &outcome->answer;
    uint64_t stopped;
    outcome->is_reserved = false;
    *answer = (struct tolerance_answer){0};
    do {
        if (answer->awaits_disks)
            examine_round(inspection.examination);
        else
            inspection_observe(&inspection);
        status = choose_members_to_stop(&inspection, &line->words, &stopped);
        *answer = inspection_may_stop(&inspection, stopped);
    } while (status == SHELL_OK && (answer->awaits_links || answer->awaits_disks) &&
             inspection_may_wait(&inspection));
    if (status == SHELL_OK && answer->may_stop == MODEL_YES)
        status = verify_may_stop(shell, &line->flags, model, stopped, outcome);

    if (answer->may_stop != MODEL_YES && model->finding_count > 0 &&
        model->findings[0].severity != MODEL_NOTE)
        words_add(&answer->reasons, shell->arena,
                  bytes_from_string(
                      arena_printf(shell->arena, "`etcdctl diagnose` finds: %s", model->findings[0].text)));
    outcome->stopped = stopped != 0 ? names_of(model, stopped, shell->arena) : line->words;
    outcome->remaining = names_of(model, answer->remaining, shell->arena);
    inspection_close(&inspection);
    return status;
}

static const char *as_text(const struct outcome *outcome, struct arena *arena)
{
    const struct tolerance_answer *answer = &outcome->answer;
    struct buf out = {0};
    buf_printf(&out, "%s: %s %s\n", answers[answer->may_stop],
               answer->may_stop == MODEL_YES ? "you may stop" : "do not stop",
               outcome->stopped.count > 0 ? listed(outcome->stopped, arena) : "any member");
    if (answer->quorum > 0)
        buf_printf(&out, "    voters left to count on: %s; the quorum is %d\n",
                   listed(outcome->remaining, arena), answer->quorum);
    for (size_t i = 0; i < answer->reasons.count; i++)
        buf_printf(&out, "    %s\n", arena_escape_line(arena, word_string(&answer->reasons, i)));
    for (size_t i = 0; i < answer->unchecked.count; i++)
        buf_printf(&out, "    not checked: %s\n",
                   arena_escape_line(arena, word_string(&answer->unchecked, i)));
    return arena_take_text(arena, &out);
}

static json_t *json_list(const struct words *words, struct arena *arena)
{
    json_t *list = json_array();
    for (size_t i = 0; i < words->count; i++)
        json_array_append_new(list, json_string(arena_escape_line(arena, word_string(words, i))));
    return list;
}

static const char *as_json(const struct outcome *outcome, struct arena *arena)
{
    const struct tolerance_answer *answer = &outcome->answer;
    struct buf out = {0};
    json_t *root = json_pack("{ss}", "answer", answers[answer->may_stop]);
    json_object_set_new(root, "members", json_list(&outcome->stopped, arena));
    json_object_set_new(root, "quorum", answer->quorum > 0 ? json_integer(answer->quorum) : json_null());
    json_object_set_new(root, "remaining", json_list(&outcome->remaining, arena));
    json_object_set_new(root, "reasons", json_list(&answer->reasons, arena));
    json_object_set_new(root, "not_checked", json_list(&answer->unchecked, arena));
    report_json_write(root, &out);
    return arena_take_text(arena, &out);
}

static int run_ok_to_stop(struct shell *shell, const struct invocation *line)
{
    struct outcome outcome;
    int64_t begun = clock_monotonic();
    if (flag_changed(&line->flags, "reserve-for") &&
        (!flag_bool(&line->flags, "reserve") || flag_int(&line->flags, "reserve-for") < SECOND))
        return shell_fail(shell, SHELL_BAD_ARGUMENTS,
                          "--reserve-for needs at least 1s, and contradicts --reserve=false");
    int status = shell_set_format(shell, &line->flags);
    bool is_json = shell->style.format == OUTPUT_JSON;
    for (bool has_printed = false;; has_printed = true) {
        if (status == SHELL_OK) status = examine(shell, line, &outcome);
        if (status != SHELL_OK) return status;
        if (outcome.answer.may_stop == MODEL_YES ||
            clock_monotonic() - begun >= flag_int(&line->flags, "wait"))
            break;
        if (!has_printed && !is_json)
            shell_print_error(shell, "Waiting; so far the answer is %s", as_text(&outcome, shell->arena));
        if (!shell_sleep(shell, SECOND)) return shell_fail(shell, SHELL_INTERRUPTED, "context canceled");
    }

    shell_print(shell, "%s", (is_json ? as_json : as_text)(&outcome, shell->arena));
    if (!is_json && outcome.is_reserved)
        shell_print(shell,
                    "    reserved: other members get a no until this restart is over, or %s has passed\n",
                    reservation_time(&line->flags) == BRIEF_RESERVATION ? "a minute" : "--reserve-for");
    shell->has_reported = true;
    return outcome.answer.may_stop == MODEL_YES ? SHELL_OK : SHELL_FAILED;
}

static void refine(const struct invocation *line, struct command_traits *traits)
{
    if (!flag_bool(&line->flags, "reserve")) traits->properties |= COMMAND_ONLY_READS;
}

static const struct flag stop_flags[] = {
    {"reserve", 0, FLAG_BOOL, "true",
     "after a yes, say no to others until these members have restarted; for a minute at most, unless given",
     NULL},
    {"reserve-for", 0, FLAG_DURATION, "30m", "when the reservation of --reserve expires", NULL},
    {"wait", 0, FLAG_DURATION, "0s", "keep asking for this long, until the answer is yes", NULL},
    {0},
};

const struct command command_member_ok_to_stop = {
    .name = "ok-to-stop",
    .topic = TOPIC_MEMBERS,
    .usage = "[member ...]",
    .summary = "Tells whether members may be stopped or restarted now",
    .examples = "member ok-to-stop m2",
    .description = "The answer is yes if the other voters keep a quorum, are caught up and fit, and the "
                   "members could come back. Ends with 0 for yes, and with 1 for no or unknown. "
                   "Without names, it asks about the members on this host.",
    .flags = stop_flags,
    .refine = refine,
    .run = run_ok_to_stop,
    .takes = {WORD_MEMBER, WORD_MEMBER, WORD_MEMBER},
    .properties = COMMAND_FINDS_CLUSTER | COMMAND_TAKES_LONG,
};
