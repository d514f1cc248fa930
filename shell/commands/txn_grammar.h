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
#include "shell/base/line.h"

#include "rpc.pb-c.h"

enum { TXN_LINE_MAX = 16 * 1024 * 1024 };

/* Drops the white space around a line, which includes Unicode's, as in etcd. */
struct bytes txn_trim(struct bytes line);

/* Parses one comparison into *compare, with memory from the arena. Only a comment may follow the value. Returns 0, or
 * the exit code with the reason. Unless `lease_key` is NULL, lease() may be compared with a key (leases.h). If it is,
 * *lease_key is set, and the caller must find the comparison's lease. */
int txn_parse_compare(struct bytes line, struct arena *arena, Etcdserverpb__Compare *compare,
                      struct bytes *lease_key, struct buf *reason);

/* Checks the four words of a comparison (base/line.h). Returns NULL, or an error message, with the index of
 * the faulty word in *wrong. */
const char *txn_check_comparison(const struct words *words, struct arena *arena, size_t *wrong);
/* Returns the comparison target with this name, such as "mod" or "value". The name must be valid. */
Etcdserverpb__Compare__CompareTarget txn_target_named(struct bytes name);
struct words txn_comparison_words(const Etcdserverpb__Compare *compare, struct arena *arena);

/* What `txn -i` prints before each part. */
extern const char *const txn_prompts[LINE_PARTS];
/* Whether `line` is the prompt for `part`, perhaps written as a comment, as in text copied from a manual. */
bool txn_is_prompt(struct bytes line, enum line_part_name part);

/* Splits a line into words: "..." with Go's escapes, '...' without escapes, or anything else up to the next
 * blank. An unmatched quote is skipped. Returns false if an escape is malformed. */
bool txn_split_words(struct bytes line, struct arena *arena, struct words *words);

struct txn_operation {
    struct words words; /* all words of the line, including the command's name and the options */
    struct invocation line;
    bool is_as_in_etcd; /* etcd reads the same words; false for a line with a comment, or JSON with blanks */
    bool warns;         /* see kv_del_request */
};

/* Parses one operation into *request, with memory from the arena. A line of which etcd would ignore a word or a quote
 * is read as by the transaction editor, or refused. Returns 0, or the exit code with the reason. If the flags are invalid, *usage is set to the usage text. `takes_lease_key` is as in kv_put_request. */
int txn_parse_operation(struct bytes line, bool takes_lease_key, struct arena *arena,
                        Etcdserverpb__RequestOp *request, struct txn_operation *operation, struct buf *usage,
                        struct buf *reason);

/* Whether an operation may have this option of its command. */
bool txn_accepts_option(const char *name);

#endif
