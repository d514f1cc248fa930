/* refused_start: lets a member whose options are refused tell the other members why, so that `etcdctl diagnose`
 * can quote it from any host. */
#ifndef SERVER_REFUSED_START_H
#define SERVER_REFUSED_START_H

#include "base/error.h"

/* Reads only the options that name the member and its peers. Does nothing unless they can be read, and the data
 * directory holds a member: a mistyped command for a new one reaches nobody. */
void refused_start_tell(int argc, char **argv, char **environment, const struct error *error);

#endif
