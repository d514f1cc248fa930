#include "tui/lab/frame/tally.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

void lab_tally_count(struct lab_tally *tally, const char *text)
{
    char command[LAB_TEXT];
    size_t kind = 0;
    text += strspn(text, " ");
    snprintf(command, sizeof(command), "%.*s", (int)strcspn(text, " "), text);
    if (strcmp(command, "begin") == 0) return;
    while (kind < tally->kinds && strcmp(tally->used[kind].command, command) != 0) kind++;
    assert(kind < LAB_COMMANDS_MAX);
    if (kind == tally->kinds) snprintf(tally->used[tally->kinds++].command, LAB_TEXT, "%s", command);
    tally->used[kind].count++;
}
