#include "tui/lab/frame/arguments.h"

#include "base/duration.h"
#include "base/text.h"
#include "tui/lab/frame/condition.h"
#include "tui/lab/frame/narration.h"

#include <stdio.h>
#include <string.h>

#define TIME_MAX (60000 * MILLISECOND)

void lab_words_split(const char *line, struct lab_words *words)
{
    struct bytes rest = bytes_trim(bytes_from_string(line), " "), command = bytes_split(&rest, ' ');
    rest = bytes_trim_start(rest, " ");
    snprintf(words->command, sizeof(words->command), "%.*s", (int)command.size, (const char *)command.data);
    snprintf(words->rest, sizeof(words->rest), "%.*s", (int)rest.size, (const char *)rest.data);
    memcpy(words->memory, words->rest, sizeof(words->memory));

    words->count = 0;
    for (char *next = words->memory, *word;
         words->count < LAB_WORDS_MAX && (word = strsep(&next, " ")) != NULL;)
        if (*word != 0) words->items[words->count++] = word;
}

const char *lab_word(const struct lab_words *words, size_t position)
{
    return position < words->count ? words->items[position] : "";
}

static bool is_being_added(const struct lab_frame *frame, const char *name)
{
    char asked[LAB_TEXT];
    snprintf(asked, sizeof(asked), "add %s", name);
    for (size_t i = 0; i < frame->call_count; i++)
        if (frame->calls[i].state == LAB_CALL_WAITS && strcmp(frame->calls[i].asked, asked) == 0) return true;
    return false;
}

struct error *lab_parse_member(const struct lab_frame *frame, const char *name, size_t *member)
{
    int found = condition_member(name, frame);
    if (found == LAB_NOBODY && strcmp(name, "leader") == 0) return lab_error(ERROR_INVALID, SAY_NOBODY_LEADS);
    if (found == LAB_NOBODY && (strcmp(name, "follower") == 0 || strcmp(name, "down") == 0))
        return lab_error(ERROR_INVALID, SAY_NOBODY_IS, name);
    if (found == LAB_NOBODY && is_being_added(frame, name))
        return lab_error(ERROR_INVALID, SAY_NOT_ADDED_YET, name);
    if (found == LAB_NOBODY)
        return lab_error(ERROR_INVALID, SAY_NO_MEMBER, name, lab_name((int)frame->members - 1));
    *member = (size_t)found;
    return NULL;
}

static struct error *parse_group(const struct lab_frame *frame, struct bytes names, unsigned *group)
{
    char copy[LAB_LINE_MAX], *rest = copy, *name;
    snprintf(copy, sizeof(copy), "%.*s", (int)names.size, (const char *)names.data);
    while ((name = strsep(&rest, ",")) != NULL) {
        size_t member;
        TRY(lab_parse_member(frame, name, &member));
        *group |= 1u << member;
    }
    return NULL;
}

/* Parses "A>B" or "A->B". */
static struct error *parse_direction(const struct lab_frame *frame, const char *word,
                                     struct lab_groups *groups)
{
    struct bytes to = bytes_from_string(word), from = bytes_trim(bytes_split(&to, '>'), "-");
    if (from.size == 0 && to.size == 0) return lab_error(ERROR_INVALID, SAY_ONE_WAY_FORM);
    if (frame->is_live) return lab_error(ERROR_INVALID, SAY_ONE_WAY_NOT_LIVE);

    if (from.size > 0) TRY(parse_group(frame, from, &groups->one));
    if (to.size > 0) TRY(parse_group(frame, to, &groups->other));
    if (from.size == 0) groups->one = ~groups->other;
    if (to.size == 0) groups->other = ~groups->one;
    return NULL;
}

struct error *lab_parse_groups(const struct lab_frame *frame, const struct lab_words *words, size_t position,
                               struct lab_groups *groups)
{
    if (words->count <= position) return lab_error(ERROR_INVALID, SAY_NEEDS_MEMBERS);

    const char *first = lab_word(words, position), *second = lab_word(words, position + 1);
    *groups = (struct lab_groups){.is_one_way = strchr(first, '>') != NULL || strchr(second, '>') != NULL};
    if (groups->is_one_way)
        return *second == 0 ? parse_direction(frame, first, groups)
                            : lab_error(ERROR_INVALID, SAY_ONE_WAY_FORM);

    TRY(parse_group(frame, bytes_from_string(first), &groups->one));
    if (*second != 0) return parse_group(frame, bytes_from_string(second), &groups->other);
    groups->other = ~groups->one;
    return NULL;
}

struct error *lab_parse_rule(const struct lab_words *words, size_t position, enum lab_rule *rule)
{
    const char *name = lab_word(words, position);
    for (*rule = 0; *rule < LAB_RULES; (*rule)++)
        if (strcmp(name, lab_rule_name(*rule)) == 0) return NULL;
    return lab_unknown_rule_error(name, position < words->count ? words->rest + (name - words->memory) : "");
}

struct error *lab_parse_choice(const char *text, const char *const *choices, size_t *choice)
{
    for (*choice = 0; choices[*choice] != NULL; (*choice)++)
        if (strcmp(text, choices[*choice]) == 0) return NULL;
    struct buf all = {0};
    for (size_t i = 0; choices[i] != NULL; i++) buf_printf(&all, "%s%s", i > 0 ? ", " : "", choices[i]);
    return lab_error(ERROR_INVALID, SAY_NONE_OF, text, lab_string_take(&all).text);
}

struct error *lab_parse_message(const struct lab_frame *frame, const char *name, uint64_t *number)
{
    int from = 0, to = 0, end = 0;
    bool any = strcmp(name, "next") == 0;
    if (!any && text_parse_uint64(name, 10, number, NULL)) return NULL;
    bool is_pair = sscanf(name, "%*1[Ss]%1d%*2[->]%*1[Ss]%1d%n", &from, &to, &end) == 2 && name[end] == 0;
    if (!any && !is_pair) return lab_error(ERROR_INVALID, SAY_NO_MESSAGE, name);
    for (size_t i = 0; i < lab_messages_shown(frame); i++) {
        const struct lab_message *message = &frame->messages[i];
        if (!any && (message->from != from - 1 || message->to != to - 1)) continue;
        *number = message->number;
        return NULL;
    }
    return lab_error(ERROR_NOT_FOUND, SAY_NO_SUCH_MESSAGE);
}

struct error *lab_parse_number(const char *text, uint64_t otherwise, uint64_t *number)
{
    *number = otherwise;
    if (*text == 0 || text_parse_uint64(text, 10, number, NULL)) return NULL;
    return lab_error(ERROR_INVALID, SAY_NO_NUMBER, text);
}

struct error *lab_parse_time(const char *text, int64_t otherwise, int64_t *time)
{
    *time = otherwise;
    if (*text == 0 || (text_parse_go_duration(text, time, NULL) && *time >= 0 && *time <= TIME_MAX))
        return NULL;
    return lab_error(ERROR_INVALID, SAY_NO_TIME, text);
}

struct error *lab_parse_switch(const char *text, bool now, bool *on)
{
    *on = *text == 0 ? !now : strcmp(text, "on") == 0;
    if (*text == 0 || *on || strcmp(text, "off") == 0) return NULL;
    return lab_error(ERROR_INVALID, SAY_NO_SWITCH, text);
}

/* Whether a quote opens in the first word and closes in a later one. */
static bool has_quoted_space(const struct lab_words *words)
{
    const char *quote = strpbrk(lab_word(words, 0), "\"'");
    for (size_t i = 1; i < words->count && quote != NULL; i++)
        if (strchr(words->items[i], *quote) != NULL) return true;
    return false;
}

static struct error *parse_put(struct lab_words *words, struct lab_request *request)
{
    if (has_quoted_space(words)) return lab_error(ERROR_INVALID, SAY_NO_SPACES);
    char *value = words->count > 0 ? strchr(words->items[0], '=') : NULL;
    const char *member = lab_word(words, value == NULL ? 0 : 1);
    *request = (struct lab_request){.is_put = true, .key = "x", .member = *member == 0 ? "leader" : member};
    if (value == NULL) return NULL;
    *value = 0;
    request->key = words->items[0];
    request->value = value + 1;
    return *request->key != 0 ? NULL : lab_error(ERROR_INVALID, SAY_EMPTY_KEY);
}

static struct error *parse_get(struct lab_words *words, struct lab_request *request)
{
    bool has_member = words->count > 2 || (words->count == 2 && strcmp(words->items[1], "serializable") != 0);
    const char *how = lab_word(words, 1 + has_member);
    *request = (struct lab_request){
        .key = words->count > 0 ? words->items[0] : "x",
        .member = has_member ? words->items[1] : "leader",
        .serializable = *how != 0,
    };
    if (*how == 0 || strcmp(how, "serializable") == 0) return NULL;
    return lab_error(ERROR_INVALID, SAY_NO_WAY_TO_READ, how);
}

struct error *lab_parse_request(struct lab_words *words, struct lab_request *request)
{
    return strcmp(words->command, "put") == 0 ? parse_put(words, request) : parse_get(words, request);
}

/* ---- actions in the list of events ---- */

struct lab_string lab_request_text(const struct lab_request *request)
{
    if (request->is_put) return lab_printf("put %s=%s", request->key, request->value);
    return lab_printf("get %s%s", request->serializable ? "--serializable " : "", request->key);
}

static bool is_command(const char *line, const char *name)
{
    line += strspn(line, " ");
    return strcspn(line, " ") == strlen(name) && strncmp(line, name, strlen(name)) == 0;
}

static bool is_about_message(const char *line)
{
    return (is_command(line, "drop") && strstr(line, "all") == NULL) || is_command(line, "delay") ||
           is_command(line, "duplicate");
}

bool lab_action_needs_frame(const char *line)
{
    if (is_command(line, "state")) return false; /* here "leader" is a role, not a member */
    return is_command(line, "rule") || is_about_message(line) || strstr(line, "leader") != NULL ||
           strstr(line, "follower") != NULL || strstr(line, "down") != NULL;
}

/* Appends the name, such as S2, of each member that the group refers to by a word such as "leader". */
static void append_resolved_members(const struct lab_frame *frame, char *group, struct buf *meant)
{
    for (char *name; (name = strsep(&group, ",->")) != NULL;) {
        int member = condition_member(name, frame);
        if (member != LAB_NOBODY && lab_action_needs_frame(name))
            buf_printf(meant, "%s%s", meant->size > 0 ? ", " : "", lab_name(member));
    }
}

static void append_resolved_message(const struct lab_frame *frame, const char *name, struct buf *meant)
{
    uint64_t number = 0;
    error_free(lab_parse_message(frame, name, &number));
    for (size_t i = 0; i < lab_messages_shown(frame); i++)
        if (frame->messages[i].number == number)
            buf_append_string(meant, lab_message_name(&frame->messages[i], ">").text);
}

void lab_action_text(const struct lab_frame *frame, const char *line, char text[LAB_ANSWER])
{
    struct lab_words words;
    struct buf meant = {0};
    lab_words_split(line, &words);
    if (!lab_action_needs_frame(line)) words.count = 0;
    bool has_key = is_command(line, "get") || strchr(lab_word(&words, 0), '=') != NULL;
    if (is_about_message(line)) append_resolved_message(frame, lab_word(&words, 0), &meant);
    for (size_t i = has_key; i < words.count; i++) append_resolved_members(frame, words.items[i], &meant);
    for (enum lab_rule i = 0; i < LAB_RULES && is_command(line, "rule"); i++)
        if (strcmp(words.rest, lab_rule_name(i)) == 0)
            buf_append_string(&meant, (frame->rules_off >> i & 1) != 0 ? "on" : "off");
    if (meant.size > 0)
        snprintf(text, LAB_ANSWER, "%s (%s)", line, buf_string(&meant));
    else
        snprintf(text, LAB_ANSWER, "%s", line);
    buf_deinit(&meant);
}

enum lab_rule lab_rule_of_action(const char *line)
{
    struct lab_words words;
    enum lab_rule rule = LAB_RULES;
    lab_words_split(line, &words);
    if (is_command(line, "rule")) error_free(lab_parse_rule(&words, 0, &rule));
    return rule;
}
