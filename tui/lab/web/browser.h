/* browser: the laboratory as the live page (live.js) calls it. It is built as WebAssembly, and natively for the test
 * that both give the same answers.
 *
 * A call is a verb, a space and its argument. Files are named by their paths.
 *
 *     language zh          answers with all that is fixed: words, lessons, rules and help
 *     own PATH             adds a teacher's lesson; answers like `language`, or with "error"
 *     menu S1              what can be done with a member, a message (its number), "behaviour" or the cluster (nothing)
 *     questions            the questions about the present state, with their answers
 *     parse STATE          "error": why that state of a member (state_parser.h) cannot be read; empty if it can
 *     text                 the run up to this moment, as `save` writes it; `text all` also has its future
 *     grade HOMEWORK       the rows of the file "file"; without a name, for the homework that each run names
 *
 * The others answer with the scene (scene.h) and the state of the controls:
 *
 *     open LESSON          starts again with that lesson; without a name, with a cluster for experiments
 *     resume PATH          starts again where that run was saved; if it cannot be read, nothing changes
 *     follow PATH          like `resume`, for a run from a URL, which must be short
 *     do LINE, key CODE    as typed in the terminal
 *     choose NUMBER        a prediction
 *     advance NANOSECONDS  real time has passed, in which time plays or a search goes on
 *     stop                 ends a search
 *     look                 changes nothing */
#ifndef TUI_LAB_WEB_BROWSER_H
#define TUI_LAB_WEB_BROWSER_H

/* Returns a JSON object, which is valid until the next call. The first call must be `language`. */
const char *browser_call(const char *call);

#endif
