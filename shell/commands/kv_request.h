/* kv_request: builds requests from the command lines of put, get and del.
 *
 * The commands, the operations inside a transaction and tests use it. There is no I/O here. Each function
 * returns 0, or the exit code (128, 4) with the reason as the text for "Error: ...". Requests borrow memory
 * from the line and the arena. */
#ifndef SHELL_COMMANDS_KV_REQUEST_H
#define SHELL_COMMANDS_KV_REQUEST_H

#include "shell/base/command.h"

#include "rpc.pb-c.h"

extern const struct flag kv_put_flags[], kv_get_flags[], kv_del_flags[];

/* Checks the number of arguments of put, get and del for the interactive shell and scripts, with clearer messages than
 * etcd's. Returns NULL, or what is wrong. */
const char *kv_check_words(const struct invocation *line);
/* Reads seconds, or a time such as 90s or 1h. */
bool kv_parse_ttl(const char *text, int64_t *seconds);
#define KV_NO_TTL "%s is not a valid TTL: use seconds, or a duration like 90s, 10m, 1h"
/* Whether the value of this put is missing on the line and must come from standard input. */
bool kv_put_wants_input(const struct invocation *line);
/* Returns the word after --lease if it is a key (leases.h); otherwise, and for other commands than put, nothing. */
struct bytes kv_put_lease_key(const struct invocation *line);
/* `input` is the content of standard input. Empty input counts as no value. If `takes_lease_key` and the lease is
 * named by a key, the request has no lease yet: the caller must find it. */
int kv_put_request(const struct invocation *line, struct bytes input, bool takes_lease_key,
                   Etcdserverpb__PutRequest *request, struct buf *reason);
int kv_get_request(const struct invocation *line, struct arena *arena, Etcdserverpb__RangeRequest *request,
                   struct buf *reason);
/* Sets *warns if the range was given as two keys without --range, which often means that the user meant to
 * delete two keys. Refuses such a range if its end looks like a mistake (base/typo.h). */
int kv_del_request(const struct invocation *line, struct arena *arena,
                   Etcdserverpb__DeleteRangeRequest *request, bool *warns, struct buf *reason);

#endif
