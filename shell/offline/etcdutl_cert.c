/* etcdutl cert: makes a cluster's certificates and each host's configuration, renews them, and replaces the CA. */
#include "base/arena_text.h"
#include "base/array.h"
#include "base/iso_time.h"
#include "shell/offline/cert_folder.h"
#include "shell/offline/etcdutl.h"

enum { DAYS_MAX = 3650, HOLDERS_MAX = 1000 };

struct job {
    struct shell *shell;
    const struct invocation *line;
    struct cert_folder folder;
    struct cert_holder *holders;
    size_t count;
};

static const struct command cert_init, cert_add, cert_renew, cert_rotate;

static struct error *add_holder(struct job *job, const char *word)
{
    struct cert_holder holder;
    TRY(cert_holder_parse(word, job->shell->arena, &holder));
    for (const struct cert_holder *other = job->holders; other != NULL && other < job->holders + job->count;
         other++) {
        bool is_same = strcmp(other->name, holder.name) == 0;
        if (is_same && other->host_count + holder.host_count == 0) return NULL;
        if (is_same) return error_new(ERROR_INVALID, "the name %s is used twice", holder.name);
        if (other->host_count > 0 && holder.host_count > 0 &&
            cert_host_equal(other->hosts[0], holder.hosts[0]))
            return error_new(ERROR_INVALID, "%s and %s are both at %s; begin each with a host of its own",
                             other->name, holder.name, holder.hosts[0]);
    }
    ARRAY_ADD_IN(job->shell->arena, job->holders, job->count, holder);
    return NULL;
}

static struct error *parse_arguments(struct job *job)
{
    const struct command *command = job->line->command;
    const struct words *words = &job->line->words;
    uint64_t days = flag_uint(&job->line->flags, "days");
    if (days == 0 || days > DAYS_MAX)
        return error_new(ERROR_INVALID, "--days must be between 1 and %d", DAYS_MAX);
    if (words->count > HOLDERS_MAX + 1)
        return error_new(ERROR_LIMIT, "give at most %d names at a time", HOLDERS_MAX);
    if (words->count < command_words_least(command) || words->items[0].size == 0)
        return error_new(ERROR_INVALID, "%s takes %s", job->line->path, command->usage);

    const char *path = word_string(words, 0);
    if (command == &cert_init && path[strcspn(path, "/=")] == '=')
        return error_new(ERROR_INVALID,
                         "the directory comes before the members; if %s is one, put ./ in front", path);
    job->folder = (struct cert_folder){.arena = job->shell->arena,
                                       .path = path,
                                       .days = (int)days,
                                       .omits_common_name = command == &cert_add &&
                                                            flag_bool(&job->line->flags, "no-common-name")};
    for (size_t i = 1; i < words->count && command != &cert_rotate; i++)
        TRY(add_holder(job, word_string(words, i)));
    if (command != &cert_init) return NULL;

    for (size_t i = 0; i < job->count; i++)
        if (job->holders[i].host_count > 0) return add_holder(job, "root");
    return error_new(ERROR_INVALID, "write each member as NAME=HOST, such as m1=10.0.0.1");
}

static const char *directory_of(const struct job *job, const struct cert_holder *holder)
{
    return arena_shell_word(job->shell->arena,
                            arena_printf(job->shell->arena, "%s/%s", job->folder.path, holder->name));
}

/* Fails if the holder's first host, which is used in its URLs, belongs to an existing member. Members may
 * share their other hosts, such as a load balancer's. */
static struct error *check_address(const struct job *job, const struct cert_holder *holder)
{
    for (size_t i = 0; holder->host_count > 0 && i < job->folder.issued_count; i++) {
        const struct cert_holder *other = &job->folder.issued[i].holder;
        if (cert_holder_has_host(other, holder->hosts[0]))
            return error_new(
                ERROR_EXISTS,
                "%s is a host of %s; begin %s with one of its own. If that member has moved, "
                "renew it with its present hosts and --drop-hosts; if it is gone, move its directory away",
                holder->hosts[0], directory_of(job, other), holder->name);
    }
    return NULL;
}

static struct error *add(struct job *job)
{
    for (size_t i = 0; i < job->count; i++) {
        if (cert_folder_find(&job->folder, job->holders[i].name) != NULL)
            return error_new(ERROR_EXISTS, "%s has a certificate; `cert renew` replaces it",
                             directory_of(job, &job->holders[i]));
        TRY(check_address(job, &job->holders[i]));
    }

    size_t initial_members = job->line->command == &cert_init ? job->count : 0;
    for (size_t i = 0; i < job->count; i++) {
        const struct cert_holder *holder = &job->holders[i];
        TRY(cert_setup_environment(job->folder.path, holder, job->holders, initial_members,
                                   job->shell->arena));
        TRY(cert_folder_issue(&job->folder, holder, false));
        shell_print(job->shell, "Made %s: %s\n", directory_of(job, holder),
                    holder->host_count == 0 ? "a client; etcdctl.env sets up a shell"
                    : initial_members > 0
                        ? "a member; install.sh sets up its host"
                        : "a member; `etcdctl member grow` with --certificates brings it in");
    }
    return NULL;
}

static struct error *check_renewal(const struct job *job, const struct cert_holder *holder)
{
    const struct cert_issued *before = cert_folder_find(&job->folder, holder->name);
    if (before == NULL)
        return error_new(ERROR_NOT_FOUND, "%s has no certificate; `cert add` makes one",
                         directory_of(job, holder));
    if (holder->host_count == 0 || cert_holder_has_host(&before->holder, holder->hosts[0])) return NULL;
    if (before->holder.host_count == 0)
        return error_new(ERROR_INVALID, "%s is a client, so it has no hosts", holder->name);
    return check_address(job, holder);
}

/* Renews one holder's certificate. Hosts that the command line does not name are kept unless --drop-hosts is
 * given, because clients may still reach the running member there. */
static struct error *renew_one(struct job *job, struct cert_holder *holder)
{
    struct arena *arena = job->shell->arena;
    const struct cert_holder *before = &cert_folder_find(&job->folder, holder->name)->holder;
    bool has_hosts = holder->host_count > 0, drops = has_hosts && flag_bool(&job->line->flags, "drop-hosts");
    struct cert_holder unnamed = {0};
    for (size_t i = 0; i < before->host_count; i++) {
        if (!cert_holder_has_host(holder, before->hosts[i]))
            cert_holder_add_host(&unnamed, before->hosts[i], arena);
        if (!drops) cert_holder_add_host(holder, before->hosts[i], arena);
    }

    if (has_hosts) TRY(cert_setup_move(job->folder.path, holder, arena));
    TRY(cert_folder_issue(&job->folder, holder, flag_bool(&job->line->flags, "new-keys")));
    shell_print(job->shell, "Renewed %s\n", directory_of(job, holder));
    if (has_hosts && unnamed.host_count > 0)
        shell_print(job->shell,
                    drops ? "It is no longer valid for %s\n"
                          : "It stays valid for %s, unless you add --drop-hosts\n",
                    arena_escape_line(arena, arena_join(arena, unnamed.hosts, unnamed.host_count, ", ")));
    return NULL;
}

static struct error *renew(struct job *job)
{
    for (size_t i = 0; job->line->words.count == 1 && i < job->folder.issued_count; i++)
        ARRAY_ADD_IN(job->shell->arena, job->holders, job->count,
                     (struct cert_holder){.name = job->folder.issued[i].holder.name});
    for (size_t i = 0; i < job->count; i++) TRY(check_renewal(job, &job->holders[i]));
    for (size_t i = 0; i < job->count; i++) TRY(renew_one(job, &job->holders[i]));
    return NULL;
}

static struct error *rotate(struct job *job)
{
    static const struct {
        const char *name, *result;
        struct error *(*perform)(struct cert_folder *folder);
    } steps[] = {
        {"trust", "Each ca.crt now has the old CA and a new one", cert_folder_trust},
        {"reissue", "Each tls.crt is now signed by the new CA", cert_folder_reissue},
        {"drop", "The old CA has left each ca.crt", cert_folder_drop},
    };
    for (size_t i = 0; i < ARRAY_COUNT(steps); i++) {
        if (strcmp(steps[i].name, word_string(&job->line->words, 1)) != 0) continue;
        TRY(steps[i].perform(&job->folder));
        shell_print(job->shell,
                    "%s.\nHand out the files to all members and clients, then run `etcdctl cert status`.\n",
                    steps[i].result);
        return NULL;
    }
    return error_new(ERROR_INVALID, "the step must be trust, reissue or drop");
}

static int run(struct shell *shell, const struct invocation *line)
{
    struct job job = {.shell = shell, .line = line};
    struct error *error = parse_arguments(&job);
    if (error != NULL) return etcdutl_fail(shell, SHELL_BAD_ARGUMENTS, error);
    error = cert_folder_open(&job.folder, line->command == &cert_init);
    if (error == NULL)
        error = line->command == &cert_rotate  ? rotate(&job)
                : line->command == &cert_renew ? renew(&job)
                                               : add(&job);
    if (job.folder.validity_cut_at != 0)
        shell_print_error(
            shell,
            "The new certificates expire with the CA, on %.10s. Replace it before then: `cert rotate`.\n",
            iso_time_of_seconds(job.folder.validity_cut_at, 0, ISO_UTC).text);
    cert_folder_close(&job.folder);
    return error == NULL ? SHELL_OK : etcdutl_fail(shell, SHELL_FAILED, error);
}

static const struct flag cert_flags[] = {
    {"days", 0, FLAG_UINT, "365", "How long new certificates of members and clients are valid", NULL},
    {0},
};
static const struct flag add_flags[] = {
    {"no-common-name", 0, FLAG_BOOL, "false",
     "For clients of the JSON gateway, such as Patroni, and for grpc-proxy; they log in with a password",
     NULL},
    {0},
};
static const struct flag renew_flags[] = {
    {"drop-hosts", 0, FLAG_BOOL, "false", "With member=host,host: drop the member's other hosts", NULL},
    {"new-keys", 0, FLAG_BOOL, "false", "Replace the private keys, too", NULL},
    {0},
};

static const struct command cert_init = {
    .name = "init",
    .topic = TOPIC_CERTIFICATES,
    .usage = "<directory> <member=host,host | client>...",
    .summary = "Makes a new cluster's CA, each member's certificate and settings, and the client root",
    .examples = "cert init certificates m1=10.0.0.1 m2=10.0.0.2 m3=10.0.0.3",
    .takes = {WORD_FILE},
    .run = run};
static const struct command cert_add = {.name = "add",
                                        .topic = TOPIC_CERTIFICATES,
                                        .usage = "<directory> <member=host,host | client>...",
                                        .summary = "Makes the files for more members or clients",
                                        .examples = "cert add certificates m4=10.0.0.4 web",
                                        .flags = add_flags,
                                        .takes = {WORD_FILE},
                                        .run = run};
static const struct command cert_renew = {.name = "renew",
                                          .topic = TOPIC_CERTIFICATES,
                                          .usage = "<directory> [name | member=host,host]...",
                                          .summary =
                                              "Renews some certificates or all, or changes a member's hosts",
                                          .examples = "cert renew certificates",
                                          .flags = renew_flags,
                                          .takes = {WORD_FILE},
                                          .run = run};
static const struct command cert_rotate = {
    .name = "rotate",
    .topic = TOPIC_CERTIFICATES,
    .usage = "<directory> <trust | reissue | drop>",
    .summary = "Takes one step of replacing the CA; `etcdctl cert status` says which is safe",
    .examples = "cert rotate certificates trust",
    .takes = {WORD_FILE},
    .run = run};

static const struct command *const cert_children[] = {&cert_init, &cert_add, &cert_renew, &cert_rotate, NULL};

const struct command etcdutl_cert = {
    .name = "cert",
    .topic = TOPIC_CERTIFICATES,
    .usage = "<subcommand>",
    .summary = "Makes and renews certificates",
    .inherited = cert_flags,
    .children = cert_children,
};
