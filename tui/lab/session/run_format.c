#include "tui/lab/session/run_format.h"

#include "base/array.h"
#include "tui/lab/session/player.h"

#include <stdio.h>
#include <string.h>

enum { LAST_WITH_ONLY_ETCD = 5, LAST_WITH_JITTER = 8 };

static const uint64_t last_format_with[LAB_QUIRKS] = {
    [LAB_QUIRK_SOFT_TIMEOUTS] = 2,  [LAB_QUIRK_OUTSIDERS_FIRST] = 2, [LAB_QUIRK_SHORT_SIGHT] = 3,
    [LAB_QUIRK_FIRST_FOLLOWER] = 3, [LAB_QUIRK_LENIENT_RULES] = 4,
};

uint64_t run_format_at_start(const char *text)
{
    int size = 0;
    sscanf(text, "members %*[0-9] seed %*[0-9]%n", &size);
    bool is_saved_run = size > 0 && strstr(text, "\nto ") != NULL;
    return is_saved_run && history_find_last_run(text) == NULL ? 1 : RUN_FORMAT;
}

struct error *run_format_apply(struct player *player, struct lab_words *words)
{
    const struct journal *journal = &player_history(player)->journal;
    uint64_t format;
    TRY(lab_parse_number(lab_word(words, 0), 1, &format));
    if (format > RUN_FORMAT) return lab_error(ERROR_INVALID, SAY_NEWER_FORMAT, LAB_NUMBER(format));
    if (journal->count > 0 || journal->end > 0) return NULL;

    if (format <= LAST_WITH_ONLY_ETCD && journal->options.behaviour == LAB_PAPER) {
        TRY(player_do(player, "behaviour etcd"));
        TRY(player_do(player, "log full"));
    }

    unsigned quirks = 0;
    for (enum lab_quirk i = 0; i < LAB_QUIRKS; i++)
        if (format <= last_format_with[i]) quirks |= 1U << i;
    return quirks == journal->options.quirks ? NULL : player_do(player, journal_quirks_line(quirks).text);
}

struct lab_string run_format_upgrade_line(uint64_t *format, const char *line)
{
    struct lab_words words;
    lab_words_split(line, &words);
    if (strcmp(words.command, "format") == 0) error_free(lab_parse_number(lab_word(&words, 0), 1, format));
    return *format <= LAST_WITH_JITTER ? journal_set_jitter(line, true) : lab_printf("%s", line);
}

bool run_format_is_former_lesson(uint32_t checksum)
{
    static const uint32_t former[] = {0xd5c23821, 0xbf197821, 0xbf76d718, 0x13597b3f, 0xbb36971d};
    for (size_t i = 0; i < ARRAY_COUNT(former); i++)
        if (checksum == former[i]) return true;
    return false;
}
