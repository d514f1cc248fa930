/* report: prints a diagnosed model (its verdict, findings and members) as text for people or as JSON for scripts. */
#ifndef TOOLS_TRIAGE_REPORT_REPORT_H
#define TOOLS_TRIAGE_REPORT_REPORT_H

#include "tools/triage/collect/model.h"

enum { REPORT_BRIEF_FACTS = 2 };

/* How to run a finding's command by hand. */
struct report_program {
    const char *name;      /* including its options: "etcdctl --user=root" */
    const char *endpoints; /* added to commands that name no endpoints themselves; NULL: none */
    const char *option;    /* a shorthand for all these options, such as "--local"; or NULL */
};

/* Appends etcdctl's arguments as a shell line. etcdctl refuses a flag whose environment variable is also set, so
 * the line unsets any such variable that this process has. `program` may be NULL. */
void report_command(const char *command, const struct report_program *program, struct buf *out);
/* Lists the blind spots of the diagnosis, such as "what clients experience at members that do not answer
 * here". Call it with the indexes 0, 1, 2 and so on: it returns one sentence each time, and then NULL. */
const char *report_limit(const struct model *model, size_t index);
/* Returns a sentence on what the members withhold from this user for lack of the root role, or NULL. */
const char *report_withheld(const struct model *model);
/* The heading of the table of certificates. */
#define REPORT_CERTIFICATES "certificates on this host, and when they end"
struct model_certificate;
/* Appends one line of that table, without a newline. */
void report_certificate(const struct model_certificate *certificate, struct buf *out);
/* Appends a sentence if this program itself was stalled or starved of CPU. */
void report_own_delay(const struct model *model, struct buf *out);
/* Appends a sentence if the verdict rests on the table of vital signs alone, because a sign is missing, or is bad for
 * no known cause. */
void report_vitals_remark(const struct model *model, struct buf *out);
/* Appends a short report: the verdict, the vital signs, and the first finding with two facts and its next step. */
void report_brief(const struct model *model, const struct report_program *program, struct buf *out);
/* Appends the verdict, the vital signs, and all findings, members and events. */
void report_text(const struct model *model, const struct report_program *program, struct buf *out);
/* Appends the report as one JSON object; unknown values are null. */
void report_json(const struct model *model, struct buf *out);
/* Returns the object that report_json prints, so that a caller can add to it. */
struct json_t *report_json_object(const struct model *model)
    __attribute__((returns_nonnull, warn_unused_result));
/* Appends the object as indented JSON, and frees it. */
void report_json_write(struct json_t *root, struct buf *out);
/* Appends "# HEALTH CODE MEMBER" for the first finding, and the facts, as facts_read takes them. */
void report_facts(const struct model *model, struct buf *out);
/* Exit status: 0 if the cluster is healthy, else 1. Not knowing is no success. */
int report_status(const struct model *model);

#endif
