#include "tui/lab/program/options.h"

#include "base/array.h"
#include "base/cstring.h"
#include "base/utf8_locale.h"
#include "tui/lab/picture/paragraph.h"
#include "tui/lab/session/command.h"
#include "tui/screen/screen.h"

#include <stdlib.h>
#include <sys/stat.h>

#define QUICKSTART_FOLDER ".run/cluster"

enum {
    EXPORT_MODES = LAB_MODE_SCREENCAST | LAB_MODE_PAGE,
    SIMULATING_MODES = LAB_MODE_SCREEN | EXPORT_MODES | LAB_MODE_CHECK,
    TERMINAL_DRAWING_MODES = LAB_MODE_SCREEN | LAB_MODE_ATTACH | LAB_MODE_SCREENCAST,
};

static const struct option {
    struct flag flag;
    enum lab_text help;
    unsigned modes;
} table[] = {
    {{"lesson", 0, FLAG_STRING, "", "", NULL}, SAY_OPTION_LESSON, SIMULATING_MODES | LAB_MODE_GRADE},
    {{"members", 0, FLAG_INT, "3", "", NULL}, SAY_OPTION_MEMBERS, SIMULATING_MODES},
    {{"seed", 0, FLAG_UINT, "1", "", NULL}, SAY_OPTION_SEED, SIMULATING_MODES},
    {{"language", 0, FLAG_STRING, "", "", "en zh"},
     SAY_OPTION_LANGUAGE,
     SIMULATING_MODES | TERMINAL_DRAWING_MODES | LAB_MODE_GRADE},
    {{"attach", 0, FLAG_STRING, "", "", NULL}, SAY_OPTION_ATTACH, LAB_MODE_ATTACH},
    {{"export", 0, FLAG_STRING, "", "", NULL}, SAY_OPTION_EXPORT, EXPORT_MODES},
    {{"recording", 0, FLAG_BOOL, "false", "", NULL}, SAY_OPTION_RECORDING, LAB_MODE_PAGE},
    {{"check", 0, FLAG_BOOL, "false", "", NULL}, SAY_OPTION_CHECK, EXPORT_MODES | LAB_MODE_CHECK},
    {{"grade", 0, FLAG_STRING, "", "", NULL}, SAY_OPTION_GRADE, LAB_MODE_GRADE},
    {{"theme", 0, FLAG_STRING, "dark", "", "dark light mono colour-blind"},
     SAY_OPTION_THEME,
     TERMINAL_DRAWING_MODES},
    {{"ascii", 0, FLAG_BOOL, "false", "", NULL}, SAY_OPTION_ASCII, TERMINAL_DRAWING_MODES},
};

enum { OPTIONS = ARRAY_COUNT(table), HELP_INDENT = 19 };

void lab_options_help(struct buf *out)
{
    lab_say(out, SAY_USAGE);
    for (size_t i = 0; i < OPTIONS; i++) {
        buf_printf(out, "      --%-10s ", table[i].flag.name);
        paragraph_append(out, HELP_INDENT, lab_format(table[i].help, QUICKSTART_FOLDER).text);
    }
    lab_say(out, SAY_HEADING_LESSONS);
    lesson_list(out);
    lab_say(out, SAY_HEADING_KEYS);
    lab_command_help(false, out);
}

bool lab_options_have_screen(const struct lab_options *options)
{
    return options->mode == LAB_MODE_SCREEN || options->mode == LAB_MODE_ATTACH;
}

static enum lab_language language_of_locale(void)
{
    static const char *const variables[] = {"LC_ALL", "LC_MESSAGES", "LANG"};
    enum lab_language language = LAB_ENGLISH;
    for (size_t i = 0; i < ARRAY_COUNT(variables); i++) {
        const char *value = getenv(variables[i]);
        if (value == NULL || value[0] == 0) continue;
        lab_language_parse(value, &language);
        break;
    }
    return language;
}

/* Adds the default folder to an --attach that has no value. */
static void complete_attach(struct words *words)
{
    for (size_t i = 0; i < words->count; i++) {
        bool has_value = i + 1 < words->count && word_string(words, i + 1)[0] != '-';
        if (!has_value && strcmp(word_string(words, i), "--attach") == 0)
            words->items[i] = BYTES_LITERAL("--attach=" QUICKSTART_FOLDER);
    }
}

/* Refuses a repeated option, of which the flag parser would silently keep the last value. */
static struct error *check_not_repeated(const struct words *words, const char *name)
{
    size_t count = 0, size = strlen(name);
    for (size_t i = 0; i < words->count; i++) {
        const char *word = word_string(words, i);
        count += strncmp(word, "--", 2) == 0 && strcspn(word + 2, "=") == size &&
                 strncmp(word + 2, name, size) == 0;
    }
    return count <= 1 ? NULL : lab_error(ERROR_INVALID, SAY_OPTION_TWICE, name);
}

/* Sets options->mode, and returns the option that selected it, for error messages. */
static const char *choose_mode(struct lab_options *options, struct arena *arena)
{
    options->mode = options->attach[0] != 0                       ? LAB_MODE_ATTACH
                    : options->graded.count > 0                   ? LAB_MODE_GRADE
                    : options->exports.paths[EXPORT_PAGE] != NULL ? LAB_MODE_PAGE
                    : options->export[0] != 0                     ? LAB_MODE_SCREENCAST
                    : options->check                              ? LAB_MODE_CHECK
                                                                  : LAB_MODE_SCREEN;
    if ((options->mode & EXPORT_MODES) != 0) return arena_printf(arena, "--export %s", options->export);
    return options->mode == LAB_MODE_ATTACH  ? "--attach"
           : options->mode == LAB_MODE_GRADE ? "--grade"
                                             : "--check";
}

static struct error *check_options(const struct lab_options *options, const char *mode,
                                   const struct flag_set *set, const struct words *words)
{
    for (size_t i = 0; i < OPTIONS; i++) {
        const struct flag_value *value = flag_find(set, table[i].flag.name);
        const char *name = value->flag->name;
        if (!value->changed || (value->flag->type == FLAG_BOOL && !value->boolean)) continue;
        TRY(check_not_repeated(words, name));
        if (value->flag->type == FLAG_STRING &&
            (value->string[0] == 0 || strncmp(value->string, "--", 2) == 0))
            return lab_error(ERROR_INVALID, SAY_OPTION_NEEDS_VALUE, name);
        if ((table[i].modes & options->mode) == 0)
            return lab_error(ERROR_INVALID, SAY_OPTION_WITHOUT_EFFECT, name, mode);
    }

    if (options->check && options->lesson[0] == 0) return lab_error(ERROR_INVALID, SAY_CHECK_NEEDS_LESSON);
    if (options->file[0] != 0 && (options->check || (options->mode & SIMULATING_MODES) == 0))
        return lab_error(ERROR_INVALID, SAY_FILE_WITHOUT_EFFECT, options->file,
                         options->check ? "--check" : mode);

    const char *name = path_base_name(options->export);
    struct stat status;
    bool is_no_file = stat(options->export, &status) == 0 && !S_ISREG(status.st_mode);
    if (options->export[0] != 0 && (is_no_file || *name == 0 || strcmp(name, "-") == 0))
        return lab_error(ERROR_INVALID, SAY_EXPORT_NEEDS_NAME, options->export);
    return NULL;
}

/* Sorts the positional arguments into lessons, the run to open, and files to grade. With a shell glob after
 * --grade, only the first name is the option's value, and the others arrive in `rest`. */
static struct error *assign_file_arguments(struct lab_options *options, struct arena *arena,
                                           const char *grade, const struct words *rest)
{
    options->file = "";
    if (grade[0] != 0) words_add(&options->graded, arena, bytes_of(grade, strlen(grade)));
    bool has_lesson_option = options->lesson[0] != 0;
    bool takes_several = options->exports.paths[EXPORT_PAGE] != NULL && !options->page.is_recording;
    if (has_lesson_option) words_add(&options->page.lessons, arena, bytes_from_string(options->lesson));

    for (size_t i = 0; i < rest->count; i++) {
        const char *name = word_string(rest, i), *ending = strrchr(name, '.');
        bool is_lesson = ending != NULL && strcmp(ending, ".lesson") == 0;
        if (grade[0] != 0 && (!is_lesson || has_lesson_option)) {
            words_add(&options->graded, arena, rest->items[i]);
            continue;
        }
        if (is_lesson) words_add(&options->page.lessons, arena, rest->items[i]);
        if (is_lesson && takes_several && options->lesson[0] != 0) continue;
        const char **place = is_lesson ? &options->lesson : &options->file;
        if (**place != 0) return lab_error(ERROR_INVALID, is_lesson ? SAY_ONE_LESSON : SAY_ONE_FILE);
        *place = name;
    }
    return NULL;
}

static struct error *apply_appearance_options(struct lab_options *options, const struct flag_set *set)
{
    const char *no_colour = getenv("NO_COLOR");
    const struct theme *theme = theme_find(flag_string(set, "theme"));
    if (theme == NULL) return lab_error(ERROR_INVALID, SAY_BAD_THEME);
    screen_set_theme(theme);
    options->colour = no_colour == NULL || no_colour[0] == 0;
    bool asks_for_chinese = flag_changed(set, "language") && lab_current_language() != LAB_ENGLISH;
    options->ascii = flag_bool(set, "ascii") ||
                     (lab_options_have_screen(options) && !utf8_locale_is_announced() && !asks_for_chinese);
    if (!options->ascii || lab_current_language() == LAB_ENGLISH) return NULL;
    lab_set_language(LAB_ENGLISH); /* Chinese cannot be drawn in ASCII */
    return flag_changed(set, "language") ? lab_error(ERROR_INVALID, SAY_NEEDS_UTF8) : NULL;
}

struct error *lab_options_read(struct lab_options *options, struct arena *arena, int count, char **arguments)
{
    struct flag flags[OPTIONS + 1] = {{0}};
    struct flag_set set;
    struct words rest, words = words_from(arena, count, arguments);
    struct buf reason = {0};
    enum lab_language language = language_of_locale();
    for (size_t i = 0; i < OPTIONS; i++) flags[i] = table[i].flag;
    lab_set_language(language);

    complete_attach(&words);
    flag_set_init(&set, arena, flags, "lab", NULL);
    enum flag_outcome outcome = flag_set_parse(&set, &words, &rest, &reason);
    struct error *error =
        outcome == FLAG_MISTAKE ? error_new(ERROR_INVALID, "%s", buf_string(&reason)) : NULL;
    buf_deinit(&reason);
    if (error != NULL) return error;

    if (flag_changed(&set, "language") && !lab_language_parse(flag_string(&set, "language"), &language))
        return lab_error(ERROR_INVALID, SAY_BAD_LANGUAGE);
    lab_set_language(language);
    *options = (struct lab_options){.export = flag_string(&set, "export"),
                                    .attach = flag_string(&set, "attach"),
                                    .lesson = flag_string(&set, "lesson"),
                                    .members = (uint64_t)flag_int(&set, "members"),
                                    .seed = flag_uint(&set, "seed"),
                                    .has_members = flag_changed(&set, "members"),
                                    .has_seed = flag_changed(&set, "seed"),
                                    .check = flag_bool(&set, "check"),
                                    .wants_help = outcome == FLAG_HELP};
    if (options->wants_help) return NULL;

    if (options->export[0] != 0) options->exports = export_files_of(arena, options->export);
    options->page.is_recording = flag_bool(&set, "recording") || !page_can_be_live();
    options->page.has_language = flag_changed(&set, "language");
    TRY(assign_file_arguments(options, arena, flag_string(&set, "grade"), &rest));
    TRY(check_options(options, choose_mode(options, arena), &set, &words));
    options->page.has_run = options->file[0] != 0 || options->has_members || options->has_seed;
    if (options->mode == LAB_MODE_PAGE) lab_set_frontend(LAB_BROWSER);
    return apply_appearance_options(options, &set);
}
