/* Draws the messages in the ring. Those that travel the same way on one link share a label, which moves along a dotted
 * line. The label's arrow points the way they go, and always at the name of the receiver:
 *
 *     [x=8]→S3        one message, going right
 *     S3←2×[x=8]      two that are alike, going left
 *     [x=8] (+2)→S3   one, and two others */
#include "tui/lab/picture/ring.h"

#include <stdlib.h>
#include <sys/param.h>

enum {
    WORD_COLUMNS = 12,
    /* how far a label may move from its link; further away, it would seem to belong to another link */
    LABEL_REACH = 24
};

/* The messages on one link in one direction. */
struct bundle {
    /* the message that the label names: the explained one, or else the next to arrive */
    const struct lab_message *named;
    size_t count;
    bool is_mixed; /* the messages differ in their short name (lab_message_word) */
};

/* Fills `bundles`, which has room for LAB_MESSAGES_MAX, and returns their number. The explained message comes first,
 * so that it gets the best place. */
static size_t find_bundles(const struct lab_picture *picture, struct bundle *bundles)
{
    const struct lab_message *explained = lab_explained(picture);
    size_t count = 0;
    if (explained != NULL) bundles[count++] = (struct bundle){.named = explained};

    for (size_t i = 0; i < lab_messages_shown(picture->frame); i++) {
        const struct lab_message *message = &picture->frame->messages[i];
        if (!lab_is_shown(picture, message)) continue;

        size_t at = 0;
        while (at < count &&
               (bundles[at].named->from != message->from || bundles[at].named->to != message->to))
            at++;
        if (at == count) bundles[count++] = (struct bundle){.named = message};
        bundles[at].count++;
        bundles[at].is_mixed |=
            strcmp(lab_message_word(message).text, lab_message_word(bundles[at].named).text) != 0;
    }
    return count;
}

static void draw_if_free(struct ring *ring, struct point cell, enum style style, const char *glyph)
{
    if (placement_is_free(&ring->placement, cell)) canvas_text(ring->canvas, cell.x, cell.y, style, glyph);
}

/* Draws a link as a dotted line. The dots reserve no cells, so labels may cover them. */
static void draw_dots(struct ring *ring, struct ring_link link)
{
    int steps = MAX(MAX(abs(link.end.x - link.start.x) / 2, abs(link.end.y - link.start.y)), 1);
    for (int i = 0; i <= steps; i++)
        draw_if_free(ring, ring_point_on(link, (double)i / steps), STYLE_BORDER,
                     ring->canvas->glyphs->ascii ? "." : "·");
}

/* Draws the tip of the dotted line, pointing at the receiver's box. */
static void draw_tip(struct ring *ring, struct point tip, struct area box)
{
    bool is_ascii = ring->canvas->glyphs->ascii;
    const char *glyph = tip.x < box.x ? signs_of(ring->canvas)->to_right : signs_of(ring->canvas)->to_left;
    if (tip.y < box.y) glyph = is_ascii ? "v" : "▼";
    if (tip.y >= box.y + box.height) glyph = is_ascii ? "^" : "▲";

    draw_if_free(ring, tip, STYLE_GRAPH, glyph);
    placement_reserve(&ring->placement, (struct area){tip.x, tip.y, 1, 1});
}

/* Returns a label's text without the arrow: the short name of bundle->named, truncated if long, and the
 * number of messages if there are several. */
static struct lab_string content_of(const struct canvas *canvas, const struct bundle *bundle)
{
    struct lab_string word = lab_message_word(bundle->named);
    struct bytes whole = bytes_from_string(word.text);
    if (canvas_text_width(canvas, whole) > WORD_COLUMNS)
        word = lab_printf("%.*s%s", (int)canvas_fitting_size(canvas->glyphs, whole, WORD_COLUMNS - 1),
                          word.text, canvas->glyphs->ellipsis);

    if (bundle->count == 1) return word;
    if (bundle->is_mixed) return lab_printf("%s (+%zu)", word.text, bundle->count - 1);
    return lab_printf("%zu%s%s", bundle->count, canvas->glyphs->ascii ? "x " : "×", word.text);
}

static struct lab_string label_of(const struct ring *ring, const struct bundle *bundle)
{
    const struct lab_message *message = bundle->named;
    bool is_ascii = ring->canvas->glyphs->ascii;
    struct lab_string content = content_of(ring->canvas, bundle);

    if (ring->boxes[message->to].x < ring->boxes[message->from].x)
        return lab_printf("%s%s%s", lab_name(message->to), is_ascii ? "<-" : "←", content.text);
    return lab_printf("%s%s%s", content.text, is_ascii ? "->" : "→", lab_name(message->to));
}

/* Returns false if there is no room for the label. */
static bool draw_label(struct ring *ring, const struct bundle *bundle)
{
    const struct lab_message *message = bundle->named;
    struct lab_string text = label_of(ring, bundle);
    int width = canvas_text_width(ring->canvas, bytes_from_string(text.text));

    /* Keep the label in the middle part of its link, because many links meet near a member. */
    double fraction = 0.35 + 0.4 * draw_fraction_travelled(ring->picture, message);
    struct point middle = ring_point_on(ring_link_of(ring, message->from, message->to), fraction);
    struct area label = {middle.x - width / 2, middle.y, width, 1};
    if (!placement_claim(&ring->placement, &label, LABEL_REACH)) return false;

    enum style style = message == lab_explained(ring->picture) ? STYLE_SELECTED
                       : message->reject                       ? STYLE_BAD
                       : message->is_routine                   ? STYLE_DIM
                                                               : STYLE_TITLE;
    canvas_text(ring->canvas, label.x, label.y, style, text.text);
    draw_add_place(ring->places, (struct lab_place){label.x, label.y, width, 1, LAB_NOBODY, message->number});
    return true;
}

/* Says in the upper right corner how many messages have no label. */
static void draw_unlabelled(struct ring *ring, size_t count)
{
    const struct area bounds = ring->placement.bounds;
    struct lab_string text = lab_printf("+%zu", count);
    int width = (int)strlen(text.text);
    struct area label = {bounds.x + bounds.width - width, bounds.y, width, 1};
    if (placement_claim(&ring->placement, &label, PLACEMENT_ANYWHERE))
        canvas_text(ring->canvas, label.x, label.y, STYLE_DIM, text.text);
}

void ring_draw_messages(struct ring *ring)
{
    const struct lab_frame *frame = ring->picture->frame;
    struct bundle bundles[LAB_MESSAGES_MAX];
    size_t count = find_bundles(ring->picture, bundles);

    for (size_t i = 0; i < count; i++) {
        const struct lab_message *message = bundles[i].named;
        struct ring_link link = ring_link_of(ring, message->from, message->to);
        draw_dots(ring, link);
        draw_tip(ring, link.end, ring->boxes[message->to]);
    }

    size_t unlabelled = frame->message_count - lab_messages_shown(frame);
    for (size_t i = 0; i < count; i++)
        if (!draw_label(ring, &bundles[i])) unlabelled += bundles[i].count;
    if (unlabelled > 0) draw_unlabelled(ring, unlabelled);
}
