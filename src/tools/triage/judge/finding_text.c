/* finding_text: writes the texts of a finding from its row of the catalogue. A row's advice assumes that nothing else
 * is wrong, so the advice and the command are adapted here to the state of the cluster. */
#include "base/duration.h"
#include "tools/triage/judge/judge_internal.h"
#include "tools/triage/judge/phrase.h"

#include <stdio.h>
#include <string.h>

/* ---- Evidence ---- */

static void add_evidence(struct model_finding *finding, const char *line)
{
    if (line[0] == 0 || finding->evidence_count == MODEL_EVIDENCE_MAX || strcmp(line, finding->text) == 0)
        return;
    for (size_t i = 0; i < finding->evidence_count; i++)
        if (strcmp(line, finding->evidence[i]) == 0) return;
    snprintf(finding->evidence[finding->evidence_count++], sizeof(finding->evidence[0]), "%s", line);
}

static void show(struct model_finding *finding, const struct facts *facts, const struct fact *fact)
{
    char line[sizeof(finding->evidence[0])];
    if (fact == NULL) return;
    phrase_write_fact(line, sizeof(line), facts, fact);
    add_evidence(finding, line);
}

/* Adds the facts of this kind as evidence: those of the finding's members or, for a cluster finding, of any member. */
static void show_all(struct model_finding *finding, const struct facts *facts, const struct match *match,
                     enum fact_kind kind)
{
    enum { SHOWN = 3 };
    uint64_t left =
        facts_having(facts, kind) & (match->subject == FACTS_CLUSTER ? UINT64_MAX : match->subjects);
    show(finding, facts, facts_get(facts, match->subject, kind));
    for (int i = 0; i < SHOWN && left != 0; i++, left &= left - 1)
        show(finding, facts, facts_own(facts, mask_first(left), kind));
}

/* A brief report shows only two lines of evidence, so the deciding fact and the clients' symptom come first. */
static void write_evidence(const struct facts *facts, const struct match *match,
                           const struct fact_client *client, struct model_finding *finding)
{
    const struct row *row = match->row;
    char line[sizeof(finding->evidence[0])];
    show(finding, facts, match->key);
    if (match->subject != FACTS_CLUSTER || finding->evidence_count > 0)
        show(finding, facts, match->symptoms[0]);
    if (client != NULL) {
        snprintf(line, sizeof(line), "client%s%s: %s%s%s", client->id[0] != 0 ? " " : "", client->id,
                 client->name, client->requests[0] != 0 ? "; its requests: " : "", client->requests);
        add_evidence(finding, line);
    }

    for (size_t i = 0; i < ROW_NEEDS_MAX; i++) show_all(finding, facts, match, row->needs[i]);
    for (size_t i = 0; i < ROW_SHOWS_MAX; i++) show_all(finding, facts, match, row->shows[i]);
    for (size_t i = 0; i < MATCH_SYMPTOMS_MAX; i++) show(finding, facts, match->symptoms[i]);
    if (match->subject == FACTS_CLUSTER) return;
    show(finding, facts, facts_own(facts, match->subject, F_LOGS_NOTE));
    show(finding, facts, facts_own(facts, match->subject, F_LOGGED));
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

/* ---- Advice ---- */

static bool lacks_room(const struct facts *facts, enum next next)
{
    return (catalogue_next(next)->effects & NEEDS_ROOM) != 0 && HOLDS(NO_ROOM_FOR_COPY);
}

/* Appends to the advice, and returns the sentence's effects. */
static unsigned advise(struct model_finding *finding, const struct phrase *phrase, const char *sentence)
{
    size_t used = strnlen(finding->advice, sizeof(finding->advice) - sizeof("..."));
    return phrase_write(finding->advice + used, sizeof(finding->advice) - used, phrase, sentence);
}

/* Writes the advice. If it is unsafe or impossible now, it gets a precondition, and its effects do not count until
 * the precondition is met. */
static void write_advice(const struct phrase *phrase, const struct model_verdict *verdict,
                         const struct row *row, struct model_finding *finding)
{
    const struct facts *facts = phrase->facts;
    const struct fact missing = {.others = verdict_missing(facts)};
    unsigned effects = row->effects | advise(finding, phrase, row->advice);
    bool is_needed = phrase->subject == FACTS_CLUSTER ||
                     (HAVING(VOTER) & ~missing.others & facts_bit(phrase->subject)) != 0;

    const char *condition = "", *advice = row->advice;
    bool has_copies = mask_count(HAVING(VOTER) & ~HAVING(UNFIT)) >= 3 && verdict->reads == MODEL_YES;
    if ((effects & LOSES_DATA) != 0 &&
        (!has_copies || finding->is_guess || finding->resource != CETCDPB__RESOURCE__DATA))
        condition = "keep a copy of its data directory and check its mounts. It is not safe to replace it "
                    "now: see recovery.md",
        advice = "";
    else if ((effects & NEEDS_QUORUM) != 0 && verdict->reads == MODEL_NO)
        condition = "once there is a quorum: ";
    else if (lacks_room(facts, row->next))
        condition = "first make room on the disk of {NO_ROOM_FOR_COPY}, which has only {#NO_ROOM_FOR_COPY} "
                    "left; then ";
    else if ((effects & STOPS_MEMBER) != 0 && verdict->reads == MODEL_YES && verdict->spare <= 0 &&
             missing.others != 0 && is_needed)
        condition = "first bring back {others}, since the quorum needs every other voter; then ";
    else if ((effects & STOPS_MEMBER) != 0 &&
             (HAVING(PEERS_WILL_REFUSE) | HAVING(START_WILL_FAIL) | HAVING(CA_DROPPED)) != 0)
        condition = "first fix what would keep a member from coming back after a restart; then ";
    else if ((effects & STOPS_MEMBER) != 0 && mask_count(HAVING(VOTER)) == 2 && is_needed)
        condition = "plan for an outage, since two voters cannot spare one; then ";
    /* A member whose links are at fault would never get a yes. */
    else if ((effects & STOPS_MEMBER) != 0 && mask_count(HAVING(VOTER)) > 2 && is_needed &&
             verdict->reads == MODEL_YES && (fact_type(row->needs[0])->traits & IN_TRANSIT) == 0)
        condition = "stop no member before `etcdctl member ok-to-stop --wait=1m` on its host says yes; ";

    /* With that flag, any start that the advice leads to could found a second cluster. */
    uint64_t concerned = (effects & STOPS_MEMBER) != 0 || HOLDS(NO_QUORUM) ? UINT64_MAX : phrase->subjects;
    const struct fact forced = {.others = HAVING(HOST_FORCED) & (concerned | ~HAVING(ANSWERS))};
    finding->advice[0] = 0;
    advise(finding, &(struct phrase){.facts = facts, .key = &forced},
           "[take --force-new-cluster out of the settings of {others} first; ]");
    advise(finding, &(struct phrase){.facts = facts, .key = &missing}, condition);
    advise(finding, phrase, advice);
    if (row->more != NULL && advice[0] != 0)
        phrase_write(finding->more, sizeof(finding->more), phrase, row->more);
    finding->advice_effects = condition[0] != 0 ? 0 : effects;
}

/* ---- The command ---- */

static void append_endpoints(struct buf *out, const struct facts *facts, uint64_t members)
{
    for (; members != 0; members &= members - 1) {
        const struct fact *endpoint = facts_own(facts, mask_first(members), F_ENDPOINT);
        if (endpoint != NULL && phrase_is_word(endpoint->text))
            buf_printf(out, "%s%s", out->size == 0 ? "--endpoints=" : ",", endpoint->text);
    }
}

/* Adds --endpoints where needed: a client skips an endpoint that is down, but not one that accepts the call and
 * cannot serve it. Returns false if no endpoint can take the command. */
static bool write_target(struct buf *out, const struct facts *facts, enum next_target target, size_t subject)
{
    uint64_t sound = HAVING(ANSWERS) & HAVING(VOTER) & ~(HAVING(KNOWS_NO_LEADER) | HAVING(UNFIT));
    if ((sound & ~HAVING(CANNOT_READ)) != 0) sound &= ~HAVING(CANNOT_READ);
    if (target == TO_OWN ||
        (target == TO_CLUSTER && !HOLDS(MISLEADS) && (HAVING(GIVEN) & HAVING(ANSWERS)) != 0))
        return true;
    append_endpoints(out, facts,
                     target == TO_EACH      ? HAVING(NAME) & ~HAVING(FOREIGN)
                     : target == TO_SUBJECT ? facts_bit(subject)
                                            : sound & -sound);
    if (out->size == 0) return false;
    buf_append_byte(out, ' ');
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

static void write_command(const struct phrase *phrase, const struct model_verdict *verdict, enum next next,
                          struct model_finding *finding)
{
    const struct facts *facts = phrase->facts;
    /* A note reports no harm, so it is no reason to risk any. A healthy cluster has only notes. */
    if (finding->severity == MODEL_NOTE && (catalogue_next(next)->effects & CHANGES_CLUSTER) != 0)
        next = NEXT_NONE;
    if (next == NEXT_NONE && phrase->client != NULL) next = NEXT_CLIENT;
    if (next == NEXT_DEFRAG && HOLDS(DEFRAG_ENDPOINTS)) next = NEXT_DEFRAG_SOME;
    if (next == NEXT_QUOTA && HAVING(ORIGINAL) != 0) next = NEXT_NONE;
    const struct next_entry *entry = catalogue_next(next);
    char words[sizeof(finding->command)];
    struct buf line = {0};
    struct phrase about = *phrase;
    if (next == NEXT_HAND_OVER) about.subject = successor_of(phrase);
    phrase_write_command(words, sizeof(words), &about, entry->words);

    bool is_possible = ((entry->effects & NEEDS_QUORUM) == 0 || verdict->reads != MODEL_NO) &&
                       !lacks_room(facts, next) && (HAVING(ANSWERS) != 0 || !HOLDS(WITNESSED));
    bool lacks_root = (entry->effects & NEEDS_ROOT) != 0 && HOLDS(LACKS_ROOT);
    if (words[0] != 0 && is_possible && write_target(&line, facts, entry->target, phrase->subject)) {
        buf_printf(&line, lacks_root && line.size == 0 && words[0] == '-' ? "%s%s --user=root" : "%s%s",
                   lacks_root && words[0] != '-' ? "--user=root " : "", words);
        if (line.size < sizeof(finding->command)) memcpy(finding->command, buf_string(&line), line.size + 1);
        finding->command_effects = entry->effects;
        if (next == NEXT_HAND_OVER)
            advise(finding, phrase,
                   ". Before the next command, send its clients to the other members: as a follower it can "
                   "fall behind");
        if (lacks_root) show(finding, facts, facts_own(facts, FACTS_CLUSTER, F_LACKS_ROOT));
    }
    buf_deinit(&line);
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
        (struct model_finding){.code = row->code,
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
    write_advice(&phrase, verdict, row, finding);
    write_command(&phrase, verdict, row->next, finding);
}
