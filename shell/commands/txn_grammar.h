/* txn_grammar: parses the text of transactions.
 *
 *     compare     TARGET("KEY") OP "VALUE", or for all keys of a range TARGET("KEY", "END") OP "VALUE"
 *                 TARGET: ver version c create m mod val value lease; OP: = != < >
 *     operation   put, get or del with the command's own flags, words quoted as in a shell
 *
 * KEY and VALUE are Go string literals; numbers are quoted, too. The functions do no I/O and accept any
 * bytes. The result is a request, or the exit code and error text of etcdctl. */
#ifndef SHELL_COMMANDS_TXN_GRAMMAR_H
#define SHELL_COMMANDS_TXN_GRAMMAR_H

#include "shell/base/command.h"

#include "rpc.pb-c.h"

enum { TXN_LINE_MAX = 16 * 1024 * 1024 };

/* Parses one comparison into *compare, with memory from the arena. *used (may be NULL) is set to the length
 * of the parsed text; anything after the value is ignored. Returns 0, or the exit code with the reason. */
int txn_parse_compare(struct bytes line, struct arena *arena, Etcdserverpb__Compare *compare, size_t *used,
                      struct buf *reason);

/* Adds missing quotes to a comparison, so that value(/a)=b becomes value("/a") = "b". Existing quotes are
 * kept, and a line that does not look like a comparison is copied unchanged. */
void txn_quote_compare(struct bytes line, struct buf *out);

/* Splits a line into words: "..." with Go's escapes, '...' without escapes, or anything else up to the next
 * blank. An unmatched quote is skipped. Returns false if an escape is malformed. */
bool txn_split_words(struct bytes line, struct arena *arena, struct words *words);

/* The length of the quoted text at the start of `text`, including its quotes; 0 if the closing quote is
 * missing. */
size_t txn_quoted_size(struct bytes text);

struct txn_operation {
    struct invocation line;
    bool warns; /* see kv_del_request */
};

/* Parses one operation into *request, with memory from the arena. Returns 0, or the exit code with the
 * reason. If the flags are invalid, *usage is set to the usage text. */
int txn_parse_operation(struct bytes line, struct arena *arena, Etcdserverpb__RequestOp *request,
                        struct txn_operation *operation, struct buf *usage, struct buf *reason);

/* `text` without the blanks around it. */
struct bytes txn_trim(struct bytes text);

#endif
