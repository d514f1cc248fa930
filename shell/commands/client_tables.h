/* client_tables: the output of `client` and `slowlog`. The simple format has aligned columns, like ps. */
#ifndef SHELL_COMMANDS_CLIENT_TABLES_H
#define SHELL_COMMANDS_CLIENT_TABLES_H

#include "shell/present/printer.h"

/* These print a Cetcdpb__ClientListResponse from accounting/summary.h. Pass its struct broadcast as the detail. */
extern const struct presentation present_clients, present_client_storage, present_clients_briefly,
    present_connections, present_request_kinds, present_client, present_locks;
/* Prints a Cetcdpb__SlowLogResponse. Pass its struct broadcast as the detail. */
extern const struct presentation present_slow_log;
/* Prints a Cetcdpb__ClientKillResponse. */
extern const struct presentation present_client_kill;

#endif
