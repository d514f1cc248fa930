/* refused_start: lets a member whose options are refused tell the other members why, so that `etcdctl diagnose`
 * can quote it from any host. */
#ifndef SERVER_REFUSED_START_H
#define SERVER_REFUSED_START_H

#include "base/error.h"

/* Sends `error` to the other members, after parsing only the options needed to reach them. Does nothing if
 * those options are invalid too. Also does nothing if the data directory holds no member, so that a typo in a
 * new member's command line is not reported to the cluster. */
void refused_start_report(int argc, char **argv, char **environment, const struct error *error);

#endif
