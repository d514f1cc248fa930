/* finding_text: writes the texts of a finding from its row of the catalogue. A row's advice assumes that nothing else
 * is wrong, so the advice and the command are adapted here to the state of the cluster. */
#include "base/duration.h"
#include "tools/triage/judge/judge_internal.h"
#include "tools/triage/judge/phrase.h"

#include <stdio.h>
#include <string.h>

/* ---- Writing a finding's evidence ---- */

static void add_evidence(struct model_finding *finding, const char *line)
{
    if (line[0] == 0 || finding->evidence_count == MODEL_EVIDENCE_MAX || strcmp(line, finding->text) == 0)
        return;
    for (size_t i = 0; i < finding->evidence_count; i++)
        if (strcmp(line, finding->evidence[i]) == 0) return;
    snprintf(finding->evidence[finding->evidence_count++], sizeof(finding->evidence[0]), "%s", line);
}

static void add_fact_as_evidence(struct model_finding *finding, const struct facts *facts,
                                 const struct fact *fact)
{
    char line[sizeof(finding->evidence[0])];
    if (fact == NULL) return;
    phrase_write_fact(line, sizeof(line), facts, fact);
    add_evidence(finding, line);
}

/* Adds the facts of this kind as evidence: those of the finding's members or, for a cluster finding, of any member. */
static void add_facts_of_kind(struct model_finding *finding, const struct facts *facts,
                              const struct match *match, enum fact_kind kind)
{
    enum { SHOWN = 3 };
    uint64_t left =
        facts_having(facts, kind) & (match->subject == FACTS_CLUSTER ? UINT64_MAX : match->subjects);
    add_fact_as_evidence(finding, facts, facts_get(facts, match->subject, kind));
    for (int i = 0; i < SHOWN && left != 0; i++, left &= left - 1)
        add_fact_as_evidence(finding, facts, facts_own(facts, mask_first(left), kind));
}

/* A brief report shows only two lines of evidence, so the deciding fact and the clients' symptom come first. */
static void write_evidence(const struct facts *facts, const struct match *match,
                           const struct fact_client *client, struct model_finding *finding)
{
    const struct row *row = match->row;
    char line[sizeof(finding->evidence[0])];
    add_fact_as_evidence(finding, facts, match->key);
    if (match->subject != FACTS_CLUSTER || finding->evidence_count > 0)
        add_fact_as_evidence(finding, facts, match->symptoms[0]);
    if (client != NULL) {
        snprintf(line, sizeof(line), "client%s%s: %s%s%s", client->id[0] != 0 ? " " : "", client->id,
                 client->name, client->requests[0] != 0 ? "; its requests: " : "", client->requests);
        add_evidence(finding, line);
    }

    for (const struct match *other = match->same_repair; other != NULL; other = other->same_repair) {
        const struct phrase about_other = {facts,      other->subject, other->subjects,
                                           other->key, NULL,           other->lead};
        phrase_write(line, sizeof(line), &about_other, other->row->text);
        add_evidence(finding, line);
    }
    for (size_t i = 0; i < ROW_NEEDS_MAX; i++) add_facts_of_kind(finding, facts, match, row->needs[i]);
    for (size_t i = 0; i < ROW_SHOWS_MAX; i++) add_facts_of_kind(finding, facts, match, row->shows[i]);
    for (size_t i = 0; i < MATCH_SYMPTOMS_MAX; i++) add_fact_as_evidence(finding, facts, match->symptoms[i]);
    if (match->subject == FACTS_CLUSTER) return;
    add_fact_as_evidence(finding, facts, facts_own(facts, match->subject, F_LOGS_NOTE));
    add_fact_as_evidence(finding, facts, facts_own(facts, match->subject, F_LOGGED));
}

static const struct fact_client *client_of(const struct facts *facts, const struct match *match)
{
    const struct row *row = match->row;
    if (row->resource != CETCDPB__RESOURCE__CLIENTS && row->resource != CETCDPB__RESOURCE__DESCRIPTORS)
        return NULL;
    for (size_t i = 0; i < ROW_NEEDS_MAX + ROW_SHOWS_MAX; i++) {
        enum fact_kind kind = i < ROW_NEEDS_MAX ? row->needs[i] : row->shows[i - ROW_NEEDS_MAX];
        const struct fact *fact = facts_get(facts, match->subject, kind);
        if (fact != NULL && fact->client.name[0] != 0) return &fact->client;
    }
    return NULL;
}

/* ---- Writing a finding's advice ---- */

/* A precaution that makes a piece of advice safe in the cluster's current state. */
struct safeguard {
    /* the precaution as a separate step, in which {others} are the missing voters; NULL if none is needed */
    const char *step;
    /* the precaution as a prefix of the advice; NULL if `step` must be completed first */
    const char *lead_in;
    enum next next;
};

static struct safeguard safeguard_of(const struct phrase *phrase, const struct model_verdict *verdict,
                                     unsigned effects)
{
    const struct facts *facts = phrase->facts;
    uint64_t missing = verdict_missing(facts);
    int voters = mask_count(HAVING(VOTER));
    bool is_needed =
        phrase->subject == FACTS_CLUSTER || (HAVING(VOTER) & ~missing & facts_bit(phrase->subject)) != 0;

    if ((effects & NEEDS_QUORUM) != 0 && verdict->reads == MODEL_NO)
        return (struct safeguard){.step = "first restore the quorum, which the further steps need"};
    if ((effects & NEEDS_ROOM) != 0 && HOLDS(NO_ROOM_FOR_COPY))
        return (struct safeguard){.step = "first make room on the disk of {NO_ROOM_FOR_COPY}: it has only "
                                          "{#NO_ROOM_FOR_COPY} left, too little to defragment"};
    if ((effects & STOPS_MEMBER) == 0) return (struct safeguard){0};

    if (is_needed && verdict->reads == MODEL_YES && verdict->spare <= 0 && missing != 0)
        return (struct safeguard){
            .step = "first bring back {others}: until then, restarting a member would lose the quorum"};
    if ((HAVING(PEERS_WILL_REFUSE) | HAVING(START_WILL_FAIL) | HAVING(CA_DROPPED)) != 0)
        return (struct safeguard){.step =
                                      "first fix what would keep a member from coming back after a restart"};
    if (is_needed && voters == 2)
        return (struct safeguard){.step = "plan an outage for any restart, since two voters cannot spare one",
                                  .lead_in = "with two voters, plan an outage: "};
    /* Require `member ok-to-stop`, except for a fault of the member's links, with which that command would
     * never agree. */
    if (is_needed && voters > 2 && verdict->reads == MODEL_YES &&
        (fact_type(phrase->lead->kind)->traits & IN_TRANSIT) == 0)
        return (struct safeguard){
            "stop no member before `etcdctl member ok-to-stop --wait=1m` on its host agrees",
            "once `etcdctl member ok-to-stop` agrees, ", NEXT_OK_TO_STOP};
    return (struct safeguard){0};
}

/* Appends to the finding's steps, which are all in `more` until the first is split off. Returns the sentence's
 * effects. */
static unsigned append_advice(struct model_finding *finding, const struct phrase *phrase,
                              const char *sentence)
{
    size_t used = strnlen(finding->more, sizeof(finding->more) - sizeof("..."));
    return phrase_write(finding->more + used, sizeof(finding->more) - used, phrase, sentence);
}

/* Writes the steps of advice, preceded by any precaution that they need. Returns the command that goes with
 * the first step. */
static enum next write_steps(const struct phrase *phrase, const struct model_verdict *verdict,
                             const struct row *row, struct model_finding *finding)
{
    const struct facts *facts = phrase->facts;
    unsigned first = row->effects | append_advice(finding, phrase, row->advice),
             all = first | append_advice(finding, phrase, row->more);
    finding->more[0] = 0;

    bool has_copies = mask_count(HAVING(VOTER) & ~HAVING(UNFIT)) >= 3 && verdict->reads == MODEL_YES;
    if ((all & LOSES_DATA) != 0 &&
        (!has_copies || finding->is_guess || finding->resource != CETCDPB__RESOURCE__DATA)) {
        append_advice(
            finding, phrase,
            "keep a copy of its data directory and check its mounts: it is not safe to replace it now "
            "(recovery.md)");
        return NEXT_NONE;
    }

    /* Have --force-new-cluster removed first from any member that the advice may start, since a start with
     * that flag could create a second cluster. */
    uint64_t may_start = (first & STOPS_MEMBER) != 0 || HOLDS(NO_QUORUM) ? UINT64_MAX : ~HAVING(ANSWERS);
    const struct fact forced = {.others = HAVING(HOST_FORCED) & may_start},
                      missing = {.others = verdict_missing(facts)};
    const struct phrase about_missing = {.facts = facts, .key = &missing};
    const struct safeguard now = safeguard_of(phrase, verdict,
                                              first | (catalogue_next(row->next)->effects & NEEDS_ROOM)),
                           later = safeguard_of(phrase, verdict, all);
    bool must_wait = now.step != NULL && now.lead_in == NULL;

    append_advice(
        finding, &(struct phrase){.facts = facts, .key = &forced},
        "[take --force-new-cluster out of the settings of {others} first: a start with it founds a second "
        "cluster]\n");
    append_advice(finding, &about_missing, must_wait ? now.step : NULL);
    append_advice(finding, phrase, must_wait ? "\n" : now.lead_in);
    append_advice(finding, phrase, row->advice);
    append_advice(finding, phrase, "\n");
    append_advice(finding, &about_missing, now.step == NULL ? later.step : NULL);
    append_advice(finding, phrase, "\n");
    append_advice(finding, phrase, row->more);

    finding->advice_effects = later.step != NULL || must_wait ? 0 : all;
    return must_wait || forced.others != 0 ? NEXT_NONE : now.lead_in != NULL ? now.next : row->next;
}

/* ---- Writing a finding's next command ---- */

/* Adds --endpoints where needed: a client skips an endpoint that is down, but not one that accepts the call and
 * cannot serve it. Returns false if no endpoint can take the command. */
static bool write_target(struct buf *out, const struct facts *facts, enum next_target target, size_t subject)
{
    uint64_t sound = HAVING(ANSWERS) & HAVING(VOTER) & ~(HAVING(KNOWS_NO_LEADER) | HAVING(UNFIT));
    if ((sound & ~HAVING(CANNOT_READ)) != 0) sound &= ~HAVING(CANNOT_READ);
    if (target == TO_OWN ||
        (target == TO_CLUSTER && !HOLDS(MISLEADS) && (HAVING(GIVEN) & HAVING(ANSWERS)) != 0))
        return true;

    size_t member = target == TO_SUBJECT ? subject : sound != 0 ? mask_first(sound) : FACTS_CLUSTER;
    const struct fact *endpoint = facts_own(facts, member, F_ENDPOINT);
    if (endpoint == NULL || !phrase_is_word(endpoint->text)) return false;
    buf_printf(out, "--endpoints=%s ", endpoint->text);
    return true;
}

/* Returns a sound voter to take over if the member at fault leads. Otherwise FACTS_CLUSTER, which has no id. */
static size_t successor_of(const struct phrase *phrase)
{
    const struct facts *facts = phrase->facts;
    uint64_t sound = HAVING(VOTER) & HAVING(ANSWERS);
    for (enum fact_kind kind = F_NONE + 1; kind < FACT_KINDS; kind++)
        if (fact_type(kind)->layer <= LAYER_LINK || (fact_type(kind)->traits & UNSOUND) != 0)
            sound &= ~facts_having(facts, kind);
    return sound != 0 && (HAVING(LEADER) & phrase->subjects) != 0 ? mask_first(sound) : FACTS_CLUSTER;
}

/* Returns the member that the advice stops first. */
static size_t first_to_stop(const struct phrase *phrase)
{
    const struct fact *rollout = facts_get(phrase->facts, phrase->subject, F_SETTING_TO_DO);
    uint64_t members = rollout != NULL         ? rollout->others
                       : phrase->subjects != 0 ? phrase->subjects
                                               : phrase->lead->others;
    return members != 0 ? mask_first(members) : FACTS_CLUSTER;
}

/* Writes finding->command, if there is a command that can run in the cluster's current state. Returns whether
 * it did. */
static bool write_command(const struct phrase *phrase, const struct model_verdict *verdict, enum next next,
                          struct model_finding *finding)
{
    const struct facts *facts = phrase->facts;
    /* Suggest no command that changes the cluster for a mere note, which reports no harm. This also covers a
     * healthy cluster, which has only notes. */
    if (finding->severity == MODEL_NOTE && (catalogue_next(next)->effects & CHANGES_CLUSTER) != 0)
        next = NEXT_NONE;
    if (next == NEXT_HAND_OVER && finding->is_guess)
        next = NEXT_NONE; /* the next leader may fare no better */
    if (next == NEXT_DEFRAG && HOLDS(DEFRAG_ENDPOINTS)) next = NEXT_DEFRAG_SOME;
    if (next == NEXT_QUOTA && HAVING(ORIGINAL) != 0) next = NEXT_NONE;
    const struct next_entry *entry = catalogue_next(next);
    char words[sizeof(finding->command)];
    struct buf line = {0};
    struct phrase about = *phrase;
    if (next == NEXT_HAND_OVER) about.subject = successor_of(phrase);
    if (next == NEXT_OK_TO_STOP) about.subject = first_to_stop(phrase);
    phrase_write_command(words, sizeof(words), &about, entry->words);

    bool is_possible = ((entry->effects & NEEDS_QUORUM) == 0 || verdict->reads != MODEL_NO) &&
                       (HAVING(ANSWERS) != 0 || !HOLDS(WITNESSED));
    bool lacks_root = (entry->effects & NEEDS_ROOT) != 0 && HOLDS(LACKS_ROOT);
    if (words[0] != 0 && is_possible && write_target(&line, facts, entry->target, phrase->subject)) {
        buf_printf(&line, lacks_root && line.size == 0 && words[0] == '-' ? "%s%s --user=root" : "%s%s",
                   lacks_root && words[0] != '-' ? "--user=root " : "", words);
        if (line.size < sizeof(finding->command)) memcpy(finding->command, buf_string(&line), line.size + 1);
        finding->command_effects = entry->effects;
        if (lacks_root) add_fact_as_evidence(finding, facts, facts_own(facts, FACTS_CLUSTER, F_LACKS_ROOT));
    }
    buf_deinit(&line);
    return finding->command[0] != 0;
}

static void write_advice(const struct phrase *phrase, const struct model_verdict *verdict,
                         const struct row *row, struct model_finding *finding)
{
    enum next next = write_steps(phrase, verdict, row, finding);
    append_advice(finding, phrase, "\n[`etcdctl client get {$client}` shows all that the client does]");
    phrase_fold(finding->more);

    /* If the faulty member is the leader, advise moving the leadership first; the repair becomes a later
     * step. */
    if (write_command(phrase, verdict, next, finding) && next == NEXT_HAND_OVER) {
        strcpy(finding->advice, "send its clients to the other members, then move the leadership away from "
                                "it until it is repaired");
        return;
    }
    const char *rest = finding->more;
    struct bytes step = finding_next_step(&rest);
    snprintf(finding->advice, sizeof(finding->advice), "%.*s", (int)step.size, (const char *)step.data);
    memmove(finding->more, rest, strlen(rest) + 1);
}

void finding_text_write(const struct facts *facts, const struct model_verdict *verdict,
                        const struct match *match, struct model_finding *finding)
{
    const struct row *row = match->row;
    const struct fact_client *client = client_of(facts, match);
    const struct phrase phrase = {facts,
                                  match->subject,
                                  match->subjects,
                                  match->key,
                                  client == NULL || client->id[0] == 0 ? NULL : client->id,
                                  match->lead};
    Cetcdpb__Resource told = sign_entry(match->key->sign)->resource;
    bool is_one = mask_count(match->subjects) == 1;

    *finding =
        (struct model_finding){.row = row,
                               .code = row->code,
                               .sign = match->key->sign,
                               .severity = match->severity,
                               .resource = told != CETCDPB__RESOURCE__UNSPECIFIED ? told : row->resource,
                               .member = is_one ? match->subject + 1 : 0,
                               .subject = is_one ? 0 : match->key->sign,
                               .hurts = match->hurts,
                               .is_guess = row->is_guess,
                               .since = -(int64_t)(match->lead->age * (double)SECOND),
                               .brief = row->brief,
                               .state = row->state};
    snprintf(finding->id, sizeof(finding->id), "%.*s", catalogue_id_size(row->code), row->code);
    if (phrase.client != NULL) snprintf(finding->client, sizeof(finding->client), "%s", phrase.client);

    phrase_write(finding->text, sizeof(finding->text), &phrase, row->text);
    size_t used = strlen(finding->text);
    if (client != NULL && used + 32 < sizeof(finding->text))
        phrase_write(finding->text + used, sizeof(finding->text) - used,
                     &(struct phrase){.key = &(struct fact){.text = client->name}}, "; the client is {text}");
    phrase_write(finding->cause, sizeof(finding->cause), &phrase, row->cause);
    phrase_write(finding->check, sizeof(finding->check), &phrase,
                 row->check != NULL ? row->check : "this finding disappears");

    write_evidence(facts, match, client, finding);
    write_advice(&phrase, verdict, catalogue_repair(row->code), finding);
}
