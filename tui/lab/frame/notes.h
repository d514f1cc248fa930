/* notes: the most recent events of a cluster. */
#ifndef TUI_LAB_FRAME_NOTES_H
#define TUI_LAB_FRAME_NOTES_H

#include "tui/lab/frame/frame.h"

/* Zero-initialised is empty. */
struct lab_notes {
    struct lab_note ring[LAB_NOTES_MAX];
    uint64_t count; /* number of all notes so far */
};

/* Overwrites the oldest note if there is no room. */
static inline struct lab_note *lab_notes_add(struct lab_notes *notes, struct lab_note note)
{
    struct lab_note *place = &notes->ring[notes->count++ % LAB_NOTES_MAX];
    *place = note;
    return place;
}

/* Puts the newest note before all that were added since `count` was `earlier`. */
static inline void lab_notes_move_back(struct lab_notes *notes, uint64_t earlier)
{
    for (uint64_t i = notes->count - 1; i > earlier && i + LAB_NOTES_MAX > notes->count; i--) {
        struct lab_note moved = notes->ring[i % LAB_NOTES_MAX];
        notes->ring[i % LAB_NOTES_MAX] = notes->ring[(i - 1) % LAB_NOTES_MAX];
        notes->ring[(i - 1) % LAB_NOTES_MAX] = moved;
    }
}

static inline void lab_notes_show(const struct lab_notes *notes, struct lab_frame *frame)
{
    frame->notes_in_all = notes->count;
    frame->note_count = notes->count < LAB_NOTES_MAX ? (size_t)notes->count : LAB_NOTES_MAX;
    for (size_t i = 0; i < frame->note_count; i++)
        frame->notes[i] = notes->ring[(notes->count - 1 - i) % LAB_NOTES_MAX];
}

#endif
