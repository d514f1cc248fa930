/* hash_verdict: puts the result of `endpoint hashkv --cluster` into words: which member's data differ. It
 * does no I/O. */
#ifndef TUI_DATA_HASH_VERDICT_H
#define TUI_DATA_HASH_VERDICT_H

#include "base/buf.h"
#include "shell/present/present_cluster.h"

/* Appends the verdict, unless there are fewer than two members to compare. */
void hash_verdict(const struct endpoint_hashes *members, struct buf *verdict);

#endif
