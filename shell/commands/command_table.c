/* The table of etcdctl's commands. */
#include "shell/base/help.h"
#include "shell/commands/commands.h"

const struct flag command_global_flags[] = {
    {"endpoints", 0, FLAG_STRINGS, "127.0.0.1:2379", "addresses of the members, comma separated", NULL},
    {"cacert", 0, FLAG_STRING, "", "file with the CA certificates that servers are verified against", NULL},
    {"cert", 0, FLAG_STRING, "", "file with the client's TLS certificate", NULL},
    {"key", 0, FLAG_STRING, "", "file with the client's TLS key", NULL},
    {"user", 0, FLAG_STRING, "",
     "username[:password] for authentication (prompts if the password is omitted)", NULL},
    {"context", 0, FLAG_STRING, "",
     "use the endpoints and certificates from this context (see the context command)", NULL},
    {"local", 0, FLAG_BOOL, "false",
     "find the member on this host, and use its address and client certificate", NULL},
    {"from", 0, FLAG_STRING, "", "read this snapshot, data directory or archive instead of a cluster", NULL},
    {"write-out", 'w', FLAG_STRING, "simple", "how to print results: simple, table, fields, json or protobuf",
     "simple fields json protobuf table"},

    {"password", 0, FLAG_STRING, "", "password for authentication (then --user is just the name)", NULL},
    {"auth-jwt-token", 0, FLAG_STRING, "", "JWT token to authenticate with instead of logging in", NULL},
    {"insecure-transport", 0, FLAG_BOOL, "true",
     "connect without TLS unless an endpoint or TLS option asks for it", NULL},
    {"insecure-skip-tls-verify", 0, FLAG_BOOL, "false",
     "do not verify the server's certificate (only for tests)", NULL},

    {"hex", 0, FLAG_BOOL, "false", "show keys and values in hexadecimal", NULL},
    {"show-secrets", 0, FLAG_BOOL, "false", "when decoding values, do not mask Kubernetes Secrets", NULL},
    {"show-managed-fields", 0, FLAG_BOOL, "false", "when decoding values, do not fold managedFields", NULL},
    {"encryption-config", 0, FLAG_STRING, "",
     "when decoding values, decrypt with kube-apiserver's EncryptionConfiguration", NULL},
    {"debug", 0, FLAG_BOOL, "false", "log what the client does", NULL},

    {"dial-timeout", 0, FLAG_DURATION, "2s", "timeout for connecting and logging in", NULL},
    {"command-timeout", 0, FLAG_DURATION, "5s", "timeout for short commands (excluding the time to connect)",
     NULL},
    {"keepalive-time", 0, FLAG_DURATION, "2s", "interval between keepalive probes on an idle connection",
     NULL},
    {"keepalive-timeout", 0, FLAG_DURATION, "6s", "timeout for a keepalive probe", NULL},
    {"max-request-bytes", 0, FLAG_INT32, "0", "maximum request size (0: 2 MiB)", NULL},
    {"max-recv-bytes", 0, FLAG_INT32, "0", "maximum response size (0: no limit)", NULL},

    {"discovery-srv", 'd', FLAG_STRING, "", "domain whose SRV records name the endpoints", NULL},
    {"discovery-srv-name", 0, FLAG_STRING, "", "service name to look up in DNS discovery", NULL},
    {"insecure-discovery", 0, FLAG_BOOL, "true", "accept SRV records of endpoints without TLS", NULL},
    {"far-members", 0, FLAG_STRING, "",
     "for diagnose and etcdtop: names of members that are meant to be far away", NULL},
    {"standby-members", 0, FLAG_STRING, "",
     "for diagnose and etcdtop: names of learners that are meant to stay learners", NULL},
    {"wal-dir", 0, FLAG_STRING, "", "for --from: the member's separate directory for its log", NULL},
    {0},
};

const struct help_text_group command_global_groups[] = {
    {"endpoints", "Common", NULL},
    {"password", "Login and TLS", NULL},
    {"hex", "Output", NULL},
    {"dial-timeout", "Timeouts and limits", NULL},
    {"discovery-srv", "Members and their files", NULL},
    {0},
};

/* The help lists the commands of each topic in this order. */
static const struct command *const root_children[] = {
    &command_get,         &command_put,         &command_del,       &command_txn,
    &command_lease,       &command_lock,        &command_du,        &command_compaction,
    &command_defrag,      &command_alarm,       &command_diagnose,  &command_endpoint,
    &command_watch,       &command_version,     &command_member,    &command_config,
    &command_move_leader, &command_snapshot,    &command_backup,    &command_export,
    &command_import,      &command_make_mirror, &command_elect,     &command_auth,
    &command_user,        &command_role,        &command_cert,      &command_slow_log,
    &command_bundle,      &command_check,       &command_downgrade, &command_context,
    &command_completion,  &command_options,     &command_help,      &command_revert,
    &command_undo,        &command_diff,        &command_edit,      &command_cp,
    &command_mv,          &command_client,      &command_rule,      NULL,
};

static const struct flag root_flags[] = {
    {"file", 'f', FLAG_STRING, "",
     "run the commands in this file (-: standard input) instead of one from the command line", NULL},
    {"keep-going", 0, FLAG_BOOL, "false",
     "with --file or commands on standard input: continue after a command fails", NULL},
    {"dry-run", 0, FLAG_BOOL, "false",
     "with --file, commands on standard input or the shell: only show what would change", NULL},
    HELP_VERSION_FLAG,
    {0},
};

const struct command command_root = {
    .name = "etcdctl",
    .usage = "[options] [command]",
    .summary = "Works with a running etcd cluster. Without a command, it starts an interactive shell",
    .flags = root_flags,
    .inherited = command_global_flags,
    .children = root_children,
    .properties = COMMAND_FINDS_CLUSTER,
};

static const struct command *const transaction_children[] = {&command_put, &command_get, &command_del, NULL};

const struct command command_transaction_root = {
    .name = "",
    .usage = "",
    .summary = "operations of a transaction",
    .children = transaction_children,
};

/* ---- the manual ---- */

static const struct help_section sections[] = {
    {"INTERACTIVE SHELL",
     "Started without a command on a terminal,\n.B etcdctl\nreads commands line by line. Tab completes "
     "commands, options, keys (one path segment at a time), members, leases, users and roles.\n.B "
     "\\e?\nlists the shell's own commands: the history of a key, editing a value, tables record by record, "
     "and others. Control\\-C stops the running command, control\\-D exits. Commands that make large changes "
     "ask for confirmation, and fail if the answer is no.\n.PP\nLines are chained and redirected as in a "
     "shell:\n.TP\n.B get a; get b\none after the other;\n.B &&\nand\n.B ||\ntest whether the first one "
     "succeeded\n.TP\n.B get \\-\\-prefix / | grep x\nthrough a program; the line fails if the command or "
     "the program does\n.TP\n.B get a > FILE\ninto a file that is replaced only when the output is complete "
     "(\\fB>>\\fR appends);\n.B put a < FILE\nfrom one\n.TP\n.B watch \\-\\-prefix /a &\nin the background; "
     "events appear above the line that is being typed\n.PP\nA value with spaces needs quotes, '...' or "
     "\"...\" with escapes; a JSON object or array needs none. Members are given by name or id.\n"},
    {"SCRIPTS AND PASTED TEXT",
     "With\n.BR \\-\\-file ,\nor when lines come through standard input and no command is given, the same "
     "lines run without questions. The file is in UTF\\-8. A comment starts with #, or after a "
     "command with # and a space.\n"
     ".PP\nA file or a paste is read in full first. If it has an error, none of it runs, even with\n.BR "
     "\\-\\-keep\\-going .\n"
     "That includes a typographic dash or quote, and a comment or an option where a range would end; quote a "
     "word to show that it is intended.\n"
     ".B \\-\\-dry\\-run\nshows what would change. The first command that fails ends the run with its exit "
     "status;\n"
     ".B \\-\\-keep\\-going\ncontinues and exits with the status of the first failure. Text that was pasted "
     "or typed ahead never answers a question.\n"
     ".TP\n.B txn if value(a) = 1 and mod(b) > 0 then put a 2; del b else get a end\n"
     "a transaction, on one line or many. What follows\n.B &&\nruns if its comparisons held. etcd's form "
     "with three blocks of lines is accepted where it is clear which lines belong to it\n"
     ".TP\n.B id=$(lease grant 1h); dir=/app; put $dir/a 1 \\-\\-lease=$id\nvariables; they are not expanded "
     "in '...'. One that is not set, or stands in unquoted JSON, is an error\n"
     ".TP\n.B \\eundo\nreverts the last change to keys, and then the one before, except for keys that "
     "someone has changed since\n"},
    {"FINDING THE CLUSTER",
     "Without endpoints or TLS options,\n.BR diagnose ,\n.B bundle\nand the interactive shell use the "
     "current context. If there is none, and nothing answers without TLS at the default endpoint, they look "
     "for the member on this host: among the processes, the static pods, the files of k3s, the systemd units "
     "and the files in /etc/etcd. One line says what they found. Other commands do this only with\n"
     ".B \\-\\-context\nor\n.BR \\-\\-local .\n.B HOST_ROOT\nnames the directory where the host's files are "
     "mounted, as in a debugging container.\n"},
    {"ENVIRONMENT",
     "Every global option has an environment variable:\n.B ETCDCTL_\nfollowed by its name in upper case with "
     "underscores, such as\n"
     ".BR ETCDCTL_ENDPOINTS .\nGiving both the variable and the option is an error.\n.B "
     "ETCDCTL_WATCH_KEY\nand\n"
     ".B ETCDCTL_WATCH_RANGE_END\nname what\n.B watch\nwatches.\n.B NO_COLOR\nturns colours off.\n"
     ".PP\nConnections, with or without TLS, go through the proxy in\n.BR HTTPS_PROXY ,\n"
     "except those to loopback, to the hosts in\n.BR NO_PROXY ,\n"
     "and to a member that was found on this host.\n"
     ".PP\nIn the shell, text is UTF\\-8 in every locale, and a typed line that is not is refused. An "
     "unknown or unset\n.B TERM\nis treated as screen\\-256color.\n"},
    {"EXIT STATUS", ".TP\n.B 0\nsuccess\n.TP\n.B 1\nthe request failed, or the command line could not be "
                    "parsed\n.TP\n.B 2\nno connection or login\n.TP\n.B 3\nbad input in a transaction or an "
                    "interactive watch\n.TP\n.B 4\nunknown format or option value\n.TP\n.B 5\ninterrupted: "
                    "snapshot not saved, watch canceled by the server, lock lost while its command "
                    "ran\n.TP\n.B 128\nbad arguments\n"},
    {"FILES",
     ".TP\n.I ~/.etcdctl_history\nlines typed into the interactive shell, except those that may "
     "contain a password or a Kubernetes Secret\n.TP\n.I ~/.config/etcdctl/contexts.yaml\nthe contexts; "
     "below "
     "$XDG_CONFIG_HOME if that is set\n.TP\n.I ~/.local/state/etcdctl/\nthe series that backup follow "
     "expects in each directory; below $XDG_STATE_HOME if that is set\n"},
    {"SEE ALSO", ".BR etcd (1),\n.BR etcdutl (1),\n.BR etcdtop (1)\n"},
    {0},
};

const struct help_manual command_manual = {
    .root = &command_root,
    .title = "command line client and interactive shell for etcd",
    .synopsis = "[\\fIoptions\\fR] [\\fIcommand\\fR [\\fIarguments\\fR]]",
    .description = "talks to the members of an etcd cluster. Options may appear anywhere on the line; the "
                   "names of the commands that etcd has too "
                   "may be abbreviated as long as they stay unique;\n.B \\-\\-\nends the options.\n",
    .sections = sections,
};
