/* Completion scripts. Each one lists the words of every command, taken from the command table, in the
 * language of the shell. They work without running etcdctl. */
#include "shell/base/help.h"

struct script {
    struct buf *out;
    const struct command *root;
    struct arena *arena;
};

static void write_flag_names(struct buf *out, const struct flag_set *flags, bool inherited_too)
{
    for (size_t i = 0; i < flags->count; i++) {
        if (flags->values[i].inherited && !inherited_too) continue;
        buf_append_string(out, " --");
        buf_append_string(out, flags->values[i].flag->name);
    }
}

static void write_child_names(struct buf *out, const struct command *command)
{
    for (size_t i = 0; command->children != NULL && command->children[i] != NULL; i++)
        buf_printf(out, " %s", command->children[i]->name);
}

/* ---- bash, also the heart of zsh's */

/* Offers options after a '-', files where the command takes one, and nothing for names that only the server
 * knows. */
static void bash_case(void *context, const struct command_path *path)
{
    struct script *script = context;
    const struct command *command = command_of(path);
    struct flag_set flags;
    bool file = false;
    command_flags(path, script->arena, true, &flags);
    for (size_t i = 0; i < COMMAND_WORDS_MAX; i++) file = file || command->takes[i] == WORD_FILE;
    buf_printf(script->out, "        '%s') options=\"", command_path_text(path, script->arena));
    write_flag_names(script->out, &flags, true);
    buf_printf(script->out, "\"%s ;;\n", file ? " files=1" : "");
}

static void bash_groups(struct script *script)
{
    struct flag_set flags = command_root_flags(script->root, script->arena);
    buf_append_string(script->out, "        '') words=\"");
    write_child_names(script->out, script->root);
    buf_append_string(script->out, "\" options=\"");
    write_flag_names(script->out, &flags, true);
    buf_append_string(script->out, "\" ;;\n");
    for (size_t i = 0; script->root->children[i] != NULL; i++) {
        if (script->root->children[i]->children == NULL) continue;
        buf_printf(script->out, "        '%s') words=\"", script->root->children[i]->name);
        write_child_names(script->out, script->root->children[i]);
        buf_append_string(script->out, "\" ;;\n");
    }
}

static void write_value_flags(struct script *script)
{
    struct flag_set flags = command_root_flags(script->root, script->arena);
    const char *between = "";
    for (size_t i = 0; i < flags.count; i++) {
        if (flags.values[i].flag->type == FLAG_BOOL) continue;
        buf_printf(script->out, "%s--%s", between, flags.values[i].flag->name);
        between = "|";
    }
    buf_append_string(script->out, "|-w|-d");
}

/* The values of `--flag`. A flag has the same values in every command. */
struct choices {
    struct script *script;
    struct bytes seen; /* " --name --other " */
};

static void choices_case(void *context, const struct command_path *path)
{
    struct choices *choices = context;
    struct script *script = choices->script;
    struct flag_set flags;
    command_flags(path, script->arena, true, &flags);
    for (size_t i = 0; i < flags.count; i++) {
        const struct flag *flag = flags.values[i].flag;
        if (flag->choices == NULL) continue;
        const char *name = arena_printf(script->arena, " --%s ", flag->name);
        if (bytes_find(choices->seen, bytes_from_string(name)) != NULL) continue;
        const char *seen = arena_printf(script->arena, "%.*s%s", (int)choices->seen.size,
                                        choices->seen.size > 0 ? (const char *)choices->seen.data : "", name);
        choices->seen = bytes_from_string(seen);
        buf_printf(script->out, "        --%s", flag->name);
        if (flag->shorthand != 0) buf_printf(script->out, "|-%c", flag->shorthand);
        buf_printf(script->out, ") words=\"%s\" ;;\n", flag->choices);
    }
}

static void bash_function(struct script *script)
{
    buf_printf(script->out, "_%s_complete()\n{\n", script->root->name);
    buf_append_string(script->out,
                      "    local current=${COMP_WORDS[COMP_CWORD]} previous=${COMP_WORDS[COMP_CWORD-1]}\n"
                      "    local path='' words='' options='' files='' i\n"
                      "    [[ $previous == '=' ]] && previous=${COMP_WORDS[COMP_CWORD-2]}\n"
                      "    [[ $current == '=' ]] && current=''\n"
                      "    for ((i = 1; i < COMP_CWORD; i++)); do\n"
                      "        case ${COMP_WORDS[i]} in\n            ");
    write_value_flags(script);
    buf_append_string(script->out, ") i=$((i + 1)) ;;\n"
                                   "            -*|=) ;;\n"
                                   "            *) case \"$path\" in\n"
                                   "                   '') path=${COMP_WORDS[i]} ;;\n"
                                   "                   ");
    const char *between = "";
    for (size_t i = 0; script->root->children[i] != NULL; i++) {
        if (script->root->children[i]->children == NULL) continue;
        buf_printf(script->out, "%s%s", between, script->root->children[i]->name);
        between = "|";
    }
    buf_append_string(script->out, ") path=\"$path ${COMP_WORDS[i]}\" ;;\n"
                                   "               esac ;;\n"
                                   "        esac\n    done\n"
                                   "    case \"$path\" in\n");
    bash_groups(script);
    command_visit(script->root, bash_case, script);
    buf_append_string(script->out, "    esac\n"
                                   "    [[ $current == -* ]] && words=$options\n"
                                   "    case \"$previous\" in\n");
    struct choices choices = {.script = script};
    command_visit(script->root, choices_case, &choices);
    buf_append_string(script->out,
                      "        --cert|--key|--cacert|--file|-f|--output|-o) words='' files=1 ;;\n"
                      "    esac\n"
                      "    COMPREPLY=($(compgen -W \"$words\" -- \"$current\"))\n"
                      "    [[ -n $files && ${#COMPREPLY[@]} == 0 ]] &&\n"
                      "        COMPREPLY=($(compgen -f -- \"$current\"))\n"
                      "    return 0\n"
                      "}\n");
}

static void bash_script(struct script *script)
{
    buf_printf(script->out, "# bash completion for %s\n", script->root->name);
    bash_function(script);
    buf_printf(script->out, "complete -F _%s_complete %s\n", script->root->name, script->root->name);
}

static void zsh_script(struct script *script)
{
    buf_printf(script->out,
               "#compdef %s\n# zsh completion for %s\nautoload -U +X bashcompinit && bashcompinit\n",
               script->root->name, script->root->name);
    bash_function(script);
    buf_printf(script->out, "complete -F _%s_complete %s\n", script->root->name, script->root->name);
    /* An installed script is loaded by the first Tab, which it has to answer, too. */
    buf_printf(script->out, "if [[ ${funcstack[1]} == _%s ]]; then _bash_complete -F _%s_complete; fi\n",
               script->root->name, script->root->name);
}

/* ---- fish */

static void fish_quote(struct buf *out, const char *text)
{
    buf_append_byte(out, '\'');
    for (; *text != 0; text++) {
        if (*text == '\'' || *text == '\\') buf_append_byte(out, '\\');
        buf_append_byte(out, (uint8_t)*text);
    }
    buf_append_byte(out, '\'');
}

static void fish_flags(struct script *script, const struct flag_set *flags, const char *condition,
                       bool inherited)
{
    struct buf *out = script->out;
    for (size_t i = 0; i < flags->count; i++) {
        const struct flag *flag = flags->values[i].flag;
        if (flags->values[i].inherited != inherited) continue;
        buf_printf(out, "complete -c %s%s -l %s", script->root->name, condition, flag->name);
        if (flag->shorthand != 0) buf_printf(out, " -s %c", flag->shorthand);
        if (flag->type != FLAG_BOOL) buf_append_string(out, " -r");
        if (flag->choices != NULL) {
            buf_append_string(out, " -f -a ");
            fish_quote(out, flag->choices);
        }
        buf_append_string(out, " -d ");
        fish_quote(out, flag->help);
        buf_append_byte(out, '\n');
    }
}

static const char *child_names(struct script *script, const struct command *group)
{
    struct buf names = {0};
    write_child_names(&names, group);
    return arena_take_text(script->arena, &names);
}

static void fish_command(void *context, const struct command_path *path)
{
    struct script *script = context;
    const struct command *command = command_of(path);
    buf_printf(script->out, "complete -c %s -f -n ", script->root->name);
    if (path->depth == 2)
        buf_append_string(script->out, "__fish_use_subcommand");
    else
        buf_printf(script->out, "'__fish_seen_subcommand_from %s; and not __fish_seen_subcommand_from%s'",
                   path->steps[1]->name, child_names(script, path->steps[1]));
    buf_printf(script->out, " -a %s -d ", command->name);
    fish_quote(script->out, command->summary);
    buf_append_byte(script->out, '\n');
    struct flag_set flags;
    command_flags(path, script->arena, false, &flags);
    const char *condition = arena_printf(script->arena, " -n '__fish_seen_subcommand_from %s'",
                                         path->steps[path->depth - 1]->name);
    fish_flags(script, &flags, condition, false);
}

static void fish_script(struct script *script)
{
    struct flag_set flags = command_root_flags(script->root, script->arena);
    buf_printf(script->out, "# fish completion for %s\n", script->root->name);
    fish_flags(script, &flags, "", true);
    for (size_t i = 0; script->root->children[i] != NULL; i++) {
        const struct command *group = script->root->children[i];
        if (group->children == NULL) continue;
        buf_printf(script->out, "complete -c %s -f -n __fish_use_subcommand -a %s -d ", script->root->name,
                   group->name);
        fish_quote(script->out, group->summary);
        buf_append_byte(script->out, '\n');
    }
    command_visit(script->root, fish_command, script);
}

/* ---- PowerShell */

/* Adds the words that may follow a command or a group to the script's table. */
static void powershell_entry(void *context, const struct command_path *path)
{
    struct script *script = context;
    struct flag_set flags;
    command_flags(path, script->arena, true, &flags);
    const char *name = command_path_text(path, script->arena);
    buf_printf(script->out, "    $offers['%s'] = '", name);
    write_child_names(script->out, command_of(path));
    write_flag_names(script->out, &flags, true);
    buf_append_string(script->out, "'\n");

    for (size_t i = 0; i < flags.count; i++) {
        const struct flag *flag = flags.values[i].flag;
        if (flag->type == FLAG_BOOL || (flags.values[i].inherited && path->depth > 1)) continue;
        const char *choices = flag->choices != NULL ? flag->choices : "";
        buf_printf(script->out, "    $values['%s --%s'] = '%s'\n", name, flag->name, choices);
        if (flag->shorthand != 0)
            buf_printf(script->out, "    $values['%s -%c'] = '%s'\n", name, flag->shorthand, choices);
    }
}

static void powershell_script(struct script *script)
{
    const struct command *root = script->root;
    buf_printf(script->out,
               "# PowerShell completion for %s\n"
               "Register-ArgumentCompleter -Native -CommandName %s -ScriptBlock {\n"
               "    param($current, $line, $cursor)\n"
               "    $offers = @{}\n"
               "    $values = @{}\n",
               root->name, root->name);
    powershell_entry(script, &(struct command_path){{root}, 1});
    for (size_t i = 0; root->children[i] != NULL; i++)
        if (root->children[i]->children != NULL)
            powershell_entry(script, &(struct command_path){{root, root->children[i]}, 2});
    command_visit(root, powershell_entry, script);
    buf_append_string(
        script->out,
        "    $path = ''\n"
        "    $awaited = $null\n"
        "    foreach ($element in $line.CommandElements | Select-Object -Skip 1) {\n"
        "        if ($element.Extent.EndOffset -ge $cursor) { break }\n"
        "        $word = $element.Extent.Text\n"
        "        if ($null -ne $awaited) { $awaited = $null; continue }\n"
        "        $awaited = $values[\"$path $word\"]\n"
        "        if ($null -eq $awaited) { $awaited = $values[\" $word\"] }\n"
        "        if ($offers.Contains(\"$path $word\".Trim())) { $path = \"$path $word\".Trim() }\n"
        "    }\n"
        "    $words = if ($null -ne $awaited) { $awaited } else { $offers[$path] }\n"
        "    -split $words | Where-Object {\n"
        "        $_.StartsWith($current) -and $_.StartsWith('-') -eq $current.StartsWith('-')\n"
        "    }\n"
        "}\n");
}

bool help_completion_script(struct buf *out, const struct command *root, const char *shell_name,
                            struct arena *arena)
{
    static const struct {
        const char *name;
        void (*write)(struct script *script);
    } writers[] = {{"bash", bash_script},
                   {"zsh", zsh_script},
                   {"fish", fish_script},
                   {"powershell", powershell_script}};
    for (size_t i = 0; i < sizeof(writers) / sizeof(writers[0]); i++) {
        if (strcmp(writers[i].name, shell_name) != 0) continue;
        writers[i].write(&(struct script){out, root, arena});
        return true;
    }
    return false;
}
