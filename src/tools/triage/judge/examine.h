/* examine: diagnoses a cluster once, for commands without a screen. It polls the members in rounds, one interval
 * apart: at least two, since rates need them, and for up to about ten seconds while the diagnosis is in doubt. It
 * waits until the vital signs are measured. It blocks the calling thread and uses its own loop. */
#ifndef TOOLS_TRIAGE_JUDGE_EXAMINE_H
#define TOOLS_TRIAGE_JUDGE_EXAMINE_H

#include "tools/triage/collect/collect.h"

struct examination;

/* Borrows the options for the lifetime of the examination. It sends test entries, unless the caller clears
 * model.may_probe. */
struct error *examine_open(const struct client_options *options, int64_t interval,
                           struct examination **examination) __attribute__((warn_unused_result));
/* Closes the examination, which may be NULL. */
void examine_close(struct examination *examination);

/* Callbacks for examine_look. Either may be NULL. */
struct examine_hooks {
    void *context;
    /* Called before each refresh to add evidence. Returns how long it waited for other programs or hosts. */
    int64_t (*explain)(void *context, struct model *model);
    void (*tell)(void *context, const char *awaited); /* called once if examine_look takes over two seconds */
};

void examine_look(struct examination *examination, const struct examine_hooks *hooks);
/* Polls once more, after a short pause. It is for callers that wait for a certain fact, not for a diagnosis. */
void examine_round(struct examination *examination);
/* The examination's model, client and loop. They are valid until examine_close. */
struct model *examine_model(const struct examination *examination) __attribute__((returns_nonnull));
struct client *examine_client(const struct examination *examination) __attribute__((returns_nonnull));
struct loop *examine_loop(const struct examination *examination) __attribute__((returns_nonnull));

/* Asks every member that answers for a page of its HTTP server, one after another. error is NULL on
 * success. */
typedef void examine_page_fn(void *context, const struct model_member *member, struct bytes page,
                             const char *error);
void examine_pages(struct examination *examination, const char *target, examine_page_fn *take, void *context);

#endif
