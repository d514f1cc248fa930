/* notes: a ring buffer of what has happened in a cluster, such as votes, commits and the user's actions. */
#ifndef TUI_LAB_FRAME_NOTES_H
#define TUI_LAB_FRAME_NOTES_H

#include "base/array.h"
#include "tui/lab/frame/frame.h"

#include <stdlib.h>

enum { LAB_NOTES_KEPT = 1 << 14 };

/* A zeroed struct is an empty ring. */
struct lab_notes {
    struct lab_note *ring; /* grows up to LAB_NOTES_KEPT notes */
    uint64_t count;        /* number of all notes so far */
    uint64_t changes;      /* number of all notes except refused votes */
};

static inline void lab_notes_deinit(struct lab_notes *notes)
{
    free(notes->ring);
    *notes = (struct lab_notes){.count = 0};
}

/* Returns a note by its number from 0, or NULL if it was overwritten or does not exist yet. */
static inline struct lab_note *lab_notes_at(const struct lab_notes *notes, uint64_t number)
{
    bool is_kept = number < notes->count && notes->count - number <= LAB_NOTES_KEPT;
    return is_kept ? &notes->ring[number % LAB_NOTES_KEPT] : NULL;
}

/* Appends a note, overwriting the oldest if the ring is full. The returned pointer is valid until the next call. */
static inline struct lab_note *lab_notes_add(struct lab_notes *notes, struct lab_note note)
{
    uint64_t count = notes->count++;
    if (count < LAB_NOTES_KEPT) notes->ring = array_grow(NULL, notes->ring, (size_t)count, sizeof(note));
    struct lab_note *place = &notes->ring[count % LAB_NOTES_KEPT];
    *place = note;
    notes->changes += note.kind != LAB_NOTE_NO_VOTE;
    return place;
}

/* Moves the newest note back to the position `earlier`. */
static inline void lab_notes_move_back(struct lab_notes *notes, uint64_t earlier)
{
    for (uint64_t i = notes->count - 1; i > earlier && i + LAB_NOTES_KEPT > notes->count; i--) {
        struct lab_note moved = notes->ring[i % LAB_NOTES_KEPT];
        notes->ring[i % LAB_NOTES_KEPT] = notes->ring[(i - 1) % LAB_NOTES_KEPT];
        notes->ring[(i - 1) % LAB_NOTES_KEPT] = moved;
    }
}

static inline void lab_notes_show(const struct lab_notes *notes, struct lab_frame *frame)
{
    frame->notes_in_all = notes->count;
    frame->note_count = notes->count < LAB_NOTES_MAX ? (size_t)notes->count : LAB_NOTES_MAX;
    for (size_t i = 0; i < frame->note_count; i++)
        frame->notes[i] = notes->ring[(notes->count - 1 - i) % LAB_NOTES_KEPT];

    const struct lab_note *note;
    size_t changes = 0;
    frame->last_answer.kind = LAB_NOTE_NONE;
    for (uint64_t i = notes->count - 1; changes < LAB_NOTES_MAX && (note = lab_notes_at(notes, i)) != NULL;
         i--) {
        changes += note->kind != LAB_NOTE_NO_VOTE;
        if (note->kind != LAB_NOTE_ANSWER) continue;
        frame->last_answer = *note;
        break;
    }
}

#endif
