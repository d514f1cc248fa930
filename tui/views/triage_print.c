/* Draws the findings for `etcdtop --once`. Scripts read this text, so its layout must not change. */
#include "base/wrap.h"
#include "tools/triage/collect/host_report.h"
#include "tools/triage/report/report.h"
#include "tui/app/view.h"
#include "tui/views/panels.h"

enum { MARGIN = 2, LABEL_X = 4, TEXT_X = 14, TEXT_WIDTH_MIN = 20 };

struct report {
    struct canvas *canvas; /* NULL: only count the lines */
    int width, lines;
};

static void write_line(struct report *report, int x, enum style style, struct bytes text)
{
    if (report->canvas != NULL) canvas_put(report->canvas, x, report->lines, report->width - x, style, text);
    report->lines++;
}

static void write_heading(struct report *report, const char *text)
{
    if (report->lines > 0) report->lines++;
    if (report->canvas != NULL) canvas_text(report->canvas, 1, report->lines, STYLE_HEADING, text);
    report->lines++;
}

static void write_paragraph(struct report *report, const char *label, const char *text)
{
    int columns = report->width > TEXT_X + TEXT_WIDTH_MIN ? report->width - TEXT_X - 1 : TEXT_WIDTH_MIN;
    for (; text[0] != 0; label = "") {
        if (report->canvas != NULL)
            canvas_left(report->canvas, LABEL_X, report->lines, TEXT_X - LABEL_X - 1, STYLE_DIM, label);
        write_line(report, TEXT_X, STYLE_NORMAL,
                   wrap_next(&text, (struct wrap){.columns = columns, .breaks_at_newline = true}));
    }
}

static void write_finding(struct report *report, const struct model *model,
                          const struct model_finding *finding)
{
    struct panel row = {MARGIN, report->lines++, report->width - MARGIN - 1, 1};
    struct buf next = {0};
    if (report->canvas != NULL) panel_draw_finding(report->canvas, row, model, finding);
    if (finding->command[0] != 0) report_command(finding->command, model->program, &next);

    /* If the finding's text was cut off in its row, repeat it in full. */
    if (strlen(finding->text) + TEXT_X > (size_t)report->width) write_paragraph(report, "", finding->text);
    write_paragraph(report, finding->is_guess ? "maybe" : "likely", finding->cause);
    write_paragraph(report, "do", finding->advice);
    write_paragraph(report, "next", buf_string(&next));
    write_paragraph(report, "more", finding->more);
    write_paragraph(report, "done when", finding->check);
    for (size_t i = 0; i < finding->evidence_count; i++)
        write_paragraph(report, i == 0 ? "evidence" : "", finding->evidence[i]);
    buf_deinit(&next);
}

/* Writes one certificate's line. A path that is too long is shortened in the middle. */
static void write_certificate(struct report *report, const struct model_certificate *certificate)
{
    struct buf line = {0};
    size_t path = report_certificate(certificate, &line);
    int y = report->lines++, room = report->width - MARGIN - 1;
    if (report->canvas != NULL) {
        canvas_put(report->canvas, MARGIN, y, room, STYLE_NORMAL, bytes_of(line.data, path));
        if (room > (int)path)
            canvas_middle(report->canvas, MARGIN + (int)path, y, room - (int)path, STYLE_NORMAL,
                          bytes_skip(buf_bytes(&line), path));
    }
    buf_deinit(&line);
}

static void write_report(struct report *report, const struct model *model)
{
    write_heading(report, "what to do");
    for (size_t i = 0; i < model->finding_count; i++) write_finding(report, model, &model->findings[i]);

    struct buf delay = {0};
    const char *withheld = report_withheld(model);
    report_own_delay(model, &delay);
    if (delay.size > 0) write_line(report, MARGIN, STYLE_DIM, buf_bytes(&delay));
    if (withheld != NULL) write_line(report, MARGIN, STYLE_DIM, bytes_from_string(withheld));
    buf_deinit(&delay);

    for (size_t i = 0; model->host != NULL && i < model->host->certificate_count; i++) {
        if (i == 0) write_heading(report, REPORT_CERTIFICATES);
        write_certificate(report, &model->host->certificates[i]);
    }
}

void view_triage_print(const struct model *model, struct canvas *canvas, int width,
                       const struct glyphs *glyphs)
{
    struct report measured = {.width = width};
    write_report(&measured, model);
    canvas_resize(canvas, width, measured.lines, glyphs);
    write_report(&(struct report){canvas, .width = canvas->width}, model);
}
