#include "tui/views/value_pane.h"

#include "base/moment.h"
#include "client/times.h"
#include "shell/present/value_text.h"
#include "tools/triage/units.h"

#include <inttypes.h>

/* A history shows only the start of each change. The full-screen viewer shows all of it. */
enum { CHANGE_LINES = 8, CHANGE_LINE_SIZE = 400, INDENT = 2 };

static void append_indented(struct coloured *out, const struct coloured *lines)
{
    size_t at = 0;
    for (size_t count = 0; at < lines->text.size && count < CHANGE_LINES; count++, at++) {
        coloured_printf(out, COLOUR_PLAIN, "%*s", INDENT, "");
        for (size_t start = at; at < lines->text.size && lines->text.data[at] != '\n'; at++)
            if (at - start < CHANGE_LINE_SIZE)
                coloured_add(out, lines->colours.data[at], bytes_of(lines->text.data + at, 1));
        coloured_printf(out, COLOUR_PLAIN, "\n");
    }
    if (at < lines->text.size) coloured_printf(out, COLOUR_DIM, "%*s(and more)\n", INDENT, "");
}

/* Appends one version of the history. A value that does not fit on a line is shown as its change from `older`, if
 * any. */
static void append_version(struct coloured *out, const struct key_detail *detail,
                           const struct key_version *version, const struct key_version *older,
                           const struct value_look *look)
{
    coloured_printf(out, COLOUR_KEYWORD, "rev %s", units_grouped(version->mod_revision).text);
    coloured_printf(out, COLOUR_DIM, "  version %" PRId64 "  %s\n", version->version,
                    times_period_text(version->made, detail->timed_at).text);

    struct bytes key = buf_bytes(&detail->key), stored = buf_bytes(&version->value);
    struct value *value = value_decode(key, stored, 0, &look->options);
    struct coloured text = {0};
    if (value_is_as_stored(value))
        value_format_line(stored, &text.text);
    else
        value_write_label(value, &text.text);
    coloured_printf(&text, COLOUR_PLAIN, "\n");

    bool says_all = value_is_as_stored(value) && (int)text.text.size + INDENT <= look->columns &&
                    (stored.size == 0 || stored.data[stored.size - 1] != ' ');
    if (!says_all && older != NULL) {
        coloured_clear(&text);
        value_paint_change(&text, key, buf_bytes(&older->value), stored, 0, look);
    }
    append_indented(out, &text);
    coloured_deinit(&text);
    value_free(value);
}

/* Adds the newly fetched versions to the history text. Also rewrites the version that was last so far, which can
 * now be compared with its predecessor. */
static void extend_history(struct value_pane *pane, const struct key_detail *detail,
                           const struct value_look *look)
{
    static const char *const ends[] = {[KEY_HISTORY_READING] = "loading older ones",
                                       [KEY_HISTORY_CREATED] = "created",
                                       [KEY_HISTORY_COMPACTED] = "older ones have been compacted",
                                       [KEY_HISTORY_FULL] = "older ones are not shown",
                                       [KEY_HISTORY_FAILED] = "older ones cannot be read"};
    struct coloured *out = &pane->box.text;
    out->text.size = out->colours.size = pane->version_at[pane->built_from.versions];
    for (size_t i = pane->built_from.versions; i <= detail->history_count; i++) {
        pane->version_at[i] = out->text.size;
        append_version(out, detail, key_detail_version(detail, i), key_detail_version(detail, i + 1), look);
    }
    coloured_printf(out, COLOUR_DIM, "(%s)\n", ends[detail->history_state]);
}

static void make_value(struct value_pane *pane, const struct key_detail *detail,
                       const struct value_look *look)
{
    struct value *value = value_decode(buf_bytes(&detail->key), buf_bytes(&detail->now.value),
                                       detail->now.mod_revision, &look->options);
    value_write_label(value, &pane->label);
    pane->is_masked = value_is_masked(value);
    pane->is_object = value_form(value) == VALUE_KUBERNETES;
    if (!detail->with_history && key_detail_has_changed(detail))
        value_paint_diff(&pane->box.text, buf_bytes(&detail->key), buf_bytes(&detail->now.value),
                         buf_bytes(&detail->present.value), look);
    else if (!detail->with_history)
        value_paint(&pane->box.text, value, look->columns);
    value_free(value);
}

void value_pane_update(struct value_pane *pane, const struct key_detail *detail,
                       const struct value_look *look)
{
    int64_t compared_revision = key_detail_has_changed(detail) ? detail->present.mod_revision : 0;
    bool same_page = bytes_equal(buf_bytes(&pane->built_from.key), buf_bytes(&detail->key)) &&
                     pane->built_from.with_history == detail->with_history;
    bool same_value = same_page && pane->built_from.state == detail->state &&
                      value_look_equal(&pane->built_from.look, look) &&
                      pane->built_from.revision == detail->now.mod_revision &&
                      pane->built_from.compared_revision == compared_revision &&
                      pane->built_from.timed_at == detail->timed_at &&
                      pane->built_from.versions <= detail->history_count;
    if (same_value && pane->built_from.versions == detail->history_count &&
        pane->built_from.history_state == detail->history_state)
        return;
    if (!same_page) pane->box.top = 0;
    if (!same_value) {
        coloured_clear(&pane->box.text);
        buf_clear(&pane->label);
        pane->is_masked = pane->is_object = false;
        pane->built_from.versions = 0;
        if (detail->state == KEY_DETAIL_THERE) make_value(pane, detail, look);
    }
    if (detail->state == KEY_DETAIL_THERE && detail->with_history) extend_history(pane, detail, look);
    text_box_split(&pane->box, look->glyphs, detail->with_history ? 0 : look->columns);

    pane->built_from.state = detail->state;
    pane->built_from.revision = detail->now.mod_revision;
    pane->built_from.timed_at = detail->timed_at;
    pane->built_from.compared_revision = compared_revision;
    pane->built_from.look = *look;
    pane->built_from.with_history = detail->with_history;
    pane->built_from.versions = detail->history_count;
    pane->built_from.history_state = detail->history_state;
    buf_clear(&pane->built_from.key);
    buf_append_bytes(&pane->built_from.key, buf_bytes(&detail->key));
}

void value_pane_deinit(struct value_pane *pane)
{
    text_box_deinit(&pane->box);
    buf_deinit(&pane->label);
    buf_deinit(&pane->built_from.key);
}
