/* entry_text: writes the content of a log entry in a few characters: "x=1", "+S4", "new". */
#ifndef TUI_LAB_FRAME_ENTRY_TEXT_H
#define TUI_LAB_FRAME_ENTRY_TEXT_H

#include "tui/lab/frame/frame.h"

/* Describes a log entry. `ids` are the raft ids of S1, S2, ... */
struct lab_entry lab_entry_of(const struct raft_entry *entry, const uint64_t *ids, size_t count);
struct lab_key lab_key_of(struct bytes key, struct bytes value);
/* Returns the checksums of the key and the value in "KEY=VALUE". */
struct lab_checksums lab_checksums_of(const char *pair);
/* Copies `whole` into `text`. If it is too long, cuts it at a character boundary and adds "...". */
void lab_shorten(char *text, size_t size, struct bytes whole);
/* Whether `text` is `whole` as truncated by lab_shorten, for a buffer of at least LAB_TEXT bytes. */
bool lab_is_shortened(const char *text, const char *whole);
/* Whether the text could be the label of an entry other than a put, such as "new" or "+S4". */
bool lab_is_other_entry_text(const char *text);

#endif
