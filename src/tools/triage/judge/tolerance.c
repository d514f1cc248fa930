#include "tools/triage/judge/tolerance.h"

#include "base/array.h"
#include "tools/triage/each.h"
#include "tools/triage/judge/judge_internal.h"
#include "tools/triage/judge/phrase.h"

/* ---- Which voters can be counted on ---- */

/* Returns the voters that count, leaving out those in `without`. They all reach each other, so they can elect a leader
 * whichever others fail. To find them, it drops the member with the most bad links until no bad link remains. */
static uint64_t reliable_voters(const struct facts *facts, uint64_t without, bool trusts_unknown)
{
    uint64_t among = HAVING(VOTER) & ~verdict_missing(facts) & ~without;
    for (enum fact_kind kind = F_NONE + 1; kind < FACT_KINDS; kind++)
        if ((fact_type(kind)->traits & UNSOUND) != 0) among &= ~facts_having(facts, kind);

    for (;;) {
        size_t worst = 0;
        int most = 0;
        EACH_BIT (i, among) {
            uint64_t links = verdict_others(facts, i, F_LINKS_UNSOUND) |
                             (trusts_unknown ? 0 : verdict_others(facts, i, F_LINKS_UNKNOWN));
            /* Break a tie by the number of bad links to members that are already excluded. */
            int bad = MODEL_MEMBERS_MAX * mask_count(among & links) + mask_count(links);
            if ((among & links) == 0 || bad <= most) continue;
            most = bad;
            worst = i;
        }
        if (most == 0) return among;
        among &= ~facts_bit(worst);
    }
}

int tolerance_spare(const struct facts *facts)
{
    int certain = mask_count(reliable_voters(facts, 0, false)) - verdict_quorum(facts),
        possible = mask_count(reliable_voters(facts, 0, true)) - verdict_quorum(facts);
    return certain > 0 ? certain : possible > 0 ? -1 : 0;
}

/* ---- Deciding whether members may be stopped ---- */

/* Adds a sentence about a member. The fact `why`, which may be NULL, follows as evidence. */
static void add_sentence(const struct facts *facts, struct words *list, size_t member, const char *sentence,
                         const struct fact *why, struct arena *arena)
{
    char claim[MODEL_TEXT * 2], evidence[MODEL_TEXT * 3] = "";
    const struct fact key = {.subject = member, .text = ""};
    phrase_write(claim, sizeof(claim), &(struct phrase){.facts = facts, .subject = member, .key = &key},
                 sentence);
    if (why != NULL) phrase_write_fact(evidence, sizeof(evidence), facts, why);
    words_add(list, arena,
              bytes_from_string(
                  arena_printf(arena, "%s%s%s", claim, evidence[0] != 0 ? ": " : "", evidence)));
}

/* Says why a voter does not count. */
static void explain(const struct facts *facts, struct words *list, size_t member, struct arena *arena)
{
    const struct fact *why = facts_own(facts, member, F_NO_RECONNECT);
    for (enum fact_kind kind = F_NONE + 1; kind < FACT_KINDS; kind++)
        if ((fact_type(kind)->traits & UNSOUND) != 0 && facts_own(facts, member, kind) != NULL &&
            (why == NULL || fact_type(kind)->sentence[0] != 0))
            why = facts_own(facts, member, kind);

    uint64_t bit = facts_bit(member);
    const char *sentence =
        (verdict_missing(facts) & bit) != 0 ? "{who} is down or cut off"
        : why != NULL                       ? "{who} cannot be counted on"
        : (HAVING(ANSWERS) & bit) == 0
            ? "{who} cannot be asked from here; add it to --endpoints"
            : "{who} is not known to reach all others[; its links to {@LINKS_UNSOUND} are bad]";
    add_sentence(facts, list, member, sentence, why, arena);
}

/* Returns what would keep a member from rejoining the `remaining` ones, or NULL. */
static const struct fact *rejoin_problem(const struct facts *facts, size_t member, uint64_t remaining)
{
    static const enum fact_kind obstacles[] = {F_START_WILL_FAIL, F_PEERS_WILL_REFUSE, F_CA_DROPPED,
                                               F_FILES_GONE,      F_PEER_CERT_EXPIRED, F_PEER_CERT_EARLY};
    for (size_t i = 0; i < ARRAY_COUNT(obstacles); i++)
        if (facts_own(facts, member, obstacles[i]) != NULL) return facts_own(facts, member, obstacles[i]);
    if (facts_own(facts, member, F_HOST_CERTS_OWN) != NULL)
        return facts_own(facts, member, F_HOST_CERT_FILES);
    return (verdict_others(facts, member, F_NO_RECONNECT) & remaining) != 0
               ? facts_own(facts, member, F_NO_RECONNECT)
               : NULL;
}

static void check_handshakes(const struct facts *facts, struct tolerance_answer *answer, size_t member,
                             double watched, struct arena *arena)
{
    const struct fact *tested = facts_own(facts, member, F_LINKS_TESTED);
    if (facts_own(facts, member, F_ANSWERS) == NULL) {
        add_sentence(facts, &answer->unchecked, member, "new connections from {who}, which cannot be asked",
                     NULL, arena);
    } else if (tested == NULL) {
        if (mask_count(HAVING(ANSWERS)) > 1)
            add_sentence(facts, &answer->unchecked, member,
                         "new connections from {who}; the original etcd does not test them", NULL, arena);
    } else if (tested->value > watched) {
        answer->awaits_links = true;
        add_sentence(facts, &answer->reasons, member, "{who} has not finished testing its links", NULL,
                     arena);
        if (answer->may_stop == MODEL_YES) answer->may_stop = MODEL_NOT_KNOWN;
    }
}

/* Notes that a vital sign of these members, if there are any, is unknown. They fill {others} in the sentence. */
static void add_unchecked(const struct facts *facts, struct tolerance_answer *answer, uint64_t members,
                          const char *sentence, struct arena *arena)
{
    char text[MODEL_TEXT * 2];
    if (members == 0) return;
    const struct fact key = {.others = members, .text = ""};
    phrase_write(text, sizeof(text), &(struct phrase){.facts = facts, .key = &key}, sentence);
    words_add(&answer->unchecked, arena, bytes_from_string(arena_strdup(arena, text)));
}

/* Narrows the remaining voters to those that have just been seen to store a log entry. */
static void check_disks(const struct facts *facts, struct tolerance_answer *answer, struct arena *arena)
{
    EACH_BIT (member, answer->remaining & ~HAVING(STORES)) {
        bool is_awaited = facts_own(facts, member, F_STORE_AWAITED) != NULL;
        answer->awaits_disks |= is_awaited;
        add_sentence(facts, &answer->reasons, member,
                     is_awaited ? "the disk of {who} is being tested"
                                : "{who} was not seen to store a new entry in its log; its disk may hang",
                     NULL, arena);
    }

    answer->remaining &= HAVING(STORES);
    if (answer->may_stop == MODEL_YES && mask_count(answer->remaining) < answer->quorum)
        answer->may_stop = MODEL_NOT_KNOWN;
}

struct tolerance_answer tolerance_may_stop(const struct facts *facts, const struct model_verdict *verdict,
                                           uint64_t stopped, double watched, struct arena *arena)
{
    struct tolerance_answer answer = {
        .may_stop = HOLDS(NO_QUORUM) || verdict_is_split(facts) ? MODEL_NO : MODEL_NOT_KNOWN};
    if (verdict->reads != MODEL_YES || verdict_is_split(facts) || !HOLDS(MEMBERS_KNOWN)) return answer;

    /* Count only on members that answer or report; nobody knows whether the others have caught up. */
    answer.remaining = reliable_voters(facts, stopped | ~(HAVING(ANSWERS) | HAVING(LINKS_TESTED)), false);
    answer.quorum = verdict_quorum(facts);
    answer.may_stop = mask_count(answer.remaining) >= answer.quorum                        ? MODEL_YES
                      : mask_count(reliable_voters(facts, stopped, true)) >= answer.quorum ? MODEL_NOT_KNOWN
                                                                                           : MODEL_NO;
    answer.awaits_links = answer.may_stop == MODEL_NOT_KNOWN && HOLDS(AWAIT_LINKS);

    uint64_t leaving = stopped & (HAVING(ANSWERS) | HAVING(CONNECTED)) & ~verdict_missing(facts);
    EACH_BIT (i, HAVING(VOTER) | stopped) {
        uint64_t bit = facts_bit(i);
        if (((leaving | answer.remaining) & bit) != 0)
            check_handshakes(facts, &answer, i, watched, arena);
        else
            explain(facts, &answer.reasons, i, arena);

        const struct fact *obstacle =
            (leaving & bit) != 0 ? rejoin_problem(facts, i, answer.remaining) : NULL;
        if (obstacle == NULL) continue;
        add_sentence(facts, &answer.reasons, i, "{who} could not come back", obstacle, arena);
        answer.may_stop = MODEL_NO;
    }

    check_disks(facts, &answer, arena);
    add_unchecked(facts, &answer, (leaving | answer.remaining) & HAVING(PEER_CERT_UNREAD),
                  "the peer certificate of {others}, which cannot be read from here", arena);
    add_unchecked(facts, &answer, answer.remaining & HAVING(SYNC_UNREAD),
                  "the disk sync time of {others}, which cannot be read from here", arena);
    return answer;
}
