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
    .leader = "★",
    .cursor = "▸",
    .opened = "▾",
    .closed = "▸",
    .horizontal = "─",
    .vertical = "│",
    .ellipsis = "…",
    .arrow = "→",
    .none = "–",
    .dashed = "╌",
    .dashed_vertical = "╎",
    .scale = "┤",
    .corners = {"╭", "╮", "╰", "╯"},
    .levels = {"▁", "▂", "▃", "▄", "▅", "▆", "▇", "█"},
    .gap = " ",
    .eighths = {" ", "▏", "▎", "▍", "▌", "▋", "▊", "▉", "█"},
};

static const struct glyphs ascii_glyphs = {
    .ascii = true,
    .good = "*",
    .bad = "X",
    .warning = "!",
    .note = "-",
    .unknown = "?",
    .mark = "+",
    .rising = "^",
    .tick = "+",
    .shade = "=",
    .leader = "*",
    .cursor = ">",
    .opened = "v",
    .closed = ">",
    .horizontal = "-",
    .vertical = "|",
    .ellipsis = "~",
    .arrow = "->",
    .none = "-",
    .dashed = ".",
    .dashed_vertical = ":",
    .scale = "+",
    .corners = {".", ".", "'", "'"},
    .levels = {"_", ".", ":", "-", "=", "+", "*", "#"},
    .gap = " ",
    .eighths = {" ", " ", " ", "-", "-", "=", "=", "=", "#"},
};

const struct glyphs *glyphs_get(bool ascii)
{
    return ascii ? &ascii_glyphs : &unicode_glyphs;
}
