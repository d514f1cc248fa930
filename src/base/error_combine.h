/* error_combine: reduces the results of several calls to one error. Both functions take over their errors, which may be
 * NULL, and free the one that they do not return. */
#ifndef BASE_ERROR_COMBINE_H
#define BASE_ERROR_COMBINE_H

#include "base/error.h"

#include <stddef.h>

/* Returns `first` if it is an error, otherwise `second`; typically the results of some work and of its
 * cleanup. C evaluates arguments in any order, so only one argument may be a call. */
__attribute__((warn_unused_result)) static inline struct error *error_first(struct error *first,
                                                                            struct error *second)
{
    if (first == NULL) return second;
    error_free(second);
    return first;
}

/* Turns an error of this kind into success. */
__attribute__((warn_unused_result)) static inline struct error *error_ignore(enum error_kind kind,
                                                                             struct error *error)
{
    if (!error_is(error, kind)) return error;
    error_free(error);
    return NULL;
}

#endif
