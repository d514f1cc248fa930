#include "tui/screen/glyphs.h"

static const struct glyphs unicode_glyphs = {
    .good = "●",
    .bad = "✖",
    .warning = "▲",
    .note = "·",
    .unknown = "?",
    .mark = "✓",
    .rising = "▴",
    .tick = "┴",
    .shade = "▒",
    .track = "·",
    .leader = "★",
    .cursor = "▸",
    .opened = "▾",
    .closed = "▸",
    .horizontal = "─",
    .vertical = "│",
    .ellipsis = "…",
    .arrow = "→",
    .crumb = "›",
    .none = "–",
    .dashed = "╌",
    .dashed_vertical = "╎",
    .no_value = ".",
    .corners = {"╭", "╮", "╰", "╯"},
    .levels = {"▁", "▂", "▃", "▄", "▅", "▆", "▇", "█"},
    .gap = " ",
    .eighths = {" ", "▏", "▎", "▍", "▌", "▋", "▊", "▉", "█"},
};

static const struct glyphs ascii_glyphs = {
    .ascii = true,
    .ascii_text = true,
    .good = "*",
    .bad = "X",
    .warning = "!",
    .note = "-",
    .unknown = "?",
    .mark = "+",
    .rising = "^",
    .tick = "+",
    .shade = "=",
    .track = ".",
    .leader = "*",
    .cursor = ">",
    .opened = "v",
    .closed = ">",
    .horizontal = "-",
    .vertical = "|",
    .ellipsis = "~",
    .arrow = "->",
    .crumb = ">",
    .none = "-",
    .dashed = ".",
    .dashed_vertical = ":",
    .no_value = " ",
    .corners = {".", ".", "'", "'"},
    .levels = {"_", ".", ":", "-", "=", "+", "*", "#"},
    .gap = " ",
    .eighths = {" ", " ", " ", "-", "-", "=", "=", "=", "#"},
};

const struct glyphs *glyphs_get(bool ascii)
{
    return ascii ? &ascii_glyphs : &unicode_glyphs;
}

const struct glyphs *glyphs_ascii_signs(void)
{
    static struct glyphs mixed;
    mixed = ascii_glyphs;
    mixed.ascii_text = false;
    return &mixed;
}
