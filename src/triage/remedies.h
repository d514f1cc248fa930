/* remedies: what the errors of the system mean for a member, and what helps. One table serves a member that has
 * ended on such an error, and one that runs and keeps logging it. */
#ifndef TRIAGE_REMEDIES_H
#define TRIAGE_REMEDIES_H

struct remedy {
    const char *part;   /* of the error */
    const char *text;   /* "its disk is full" */
    const char *advice; /* without the start that may have to follow */
};

/* NULL: the error is none of those. */
const struct remedy *remedy_of(const char *error);

#endif
