#include "base/cgroup.h"

#include "base/cstring.h"
#include "base/memory.h"

#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* The fields of a line in /proc/self/mountinfo that matter here. */
struct mount {
    const char *top; /* the cgroup that is mounted at `point` */
    const char *point;
    const char *type;
    const char *options;
};

static FILE *open_in(const char *folder, const char *name)
{
    char *path = mem_printf("%s/%s", folder, name);
    FILE *file = fopen(path, "re");
    free(path);
    return file;
}

/* How to read one value from the cgroup files. `read` returns it for one group; for an absent limit, UINT64_MAX. */
struct controller {
    const char *name;
    uint64_t (*read)(const char *folder, bool is_version_2);
    bool is_summed; /* add the values of all groups, instead of taking the minimum */
};

static uint64_t combine(const struct controller *controller, uint64_t a, uint64_t b)
{
    return controller->is_summed ? a + b : a < b ? a : b;
}

/* Reads the first `count` numbers of a file. Words such as "max" read as 0. */
static void read_numbers(const char *folder, const char *name, long long *numbers, size_t count)
{
    char text[64], *at = text;
    FILE *file = open_in(folder, name);
    if (file == NULL) return;
    if (fgets(text, sizeof(text), file) != NULL)
        for (size_t i = 0; i < count; i++) numbers[i] = strtoll(at, &at, 10);
    (void)fclose(file);
}

/* Reads the CPU quota into time[0] and its period into time[1]. Returns whether there is a quota. */
static bool read_quota(const char *folder, bool is_version_2, long long time[2])
{
    time[0] = time[1] = 0;
    if (is_version_2) {
        read_numbers(folder, "cpu.max", time, 2);
    } else {
        read_numbers(folder, "cpu.cfs_quota_us", &time[0], 1);
        read_numbers(folder, "cpu.cfs_period_us", &time[1], 1);
    }
    return time[0] > 0 && time[1] > 0;
}

static uint64_t read_processor_limit(const char *folder, bool is_version_2)
{
    long long time[2];
    return read_quota(folder, is_version_2, time) ? (uint64_t)((time[0] - 1) / time[1] + 1) : UINT64_MAX;
}

static uint64_t read_throttled_time(const char *folder, bool is_version_2)
{
    static const char name[] = "nr_throttled ";
    char line[64];
    long long time[2];
    uint64_t periods = 0;
    FILE *file = read_quota(folder, is_version_2, time) ? open_in(folder, "cpu.stat") : NULL;
    if (file == NULL) return 0;
    while (fgets(line, sizeof(line), file) != NULL)
        if (strncmp(line, name, strlen(name)) == 0) periods = strtoull(line + strlen(name), NULL, 10);
    (void)fclose(file);
    return periods * (uint64_t)time[1];
}

static uint64_t read_memory_limit(const char *folder, bool is_version_2)
{
    long long most = 0, high = 0; /* above memory.high, the kernel slows the process down to a crawl */
    read_numbers(folder, is_version_2 ? "memory.max" : "memory.limit_in_bytes", &most, 1);
    read_numbers(folder, "memory.high", &high, 1);
    if (high > 0 && (most <= 0 || high < most)) return (uint64_t)high;
    return most <= 0 ? UINT64_MAX : (uint64_t)most;
}

/* Returns the process's cgroup as a new string, or NULL. Lines of /proc/self/cgroup are "ID:CONTROLLERS:PATH", without
 * controllers in version 2. */
static char *own_group(const char *root, const struct controller *controller, bool is_version_2)
{
    char *line = NULL, *group = NULL;
    size_t size = 0;
    FILE *file = open_in(root, "proc/self/cgroup");
    if (file == NULL) return NULL;
    while (group == NULL && getline(&line, &size, file) > 0) {
        char *rest = line;
        (void)strsep(&rest, ":");
        const char *controllers = strsep(&rest, ":");
        if (rest != NULL &&
            (is_version_2 ? *controllers == '\0' : comma_list_has(controllers, controller->name)))
            group = mem_strdup(strsep(&rest, "\n"));
    }
    free(line);
    (void)fclose(file);
    return group;
}

/* Reads the controller's value for the process's cgroup and each ancestor within this mount, and combines the
 * values with `result`. */
static uint64_t read_groups_in_mount(const char *root, const struct controller *controller,
                                     const struct mount *mount, uint64_t result)
{
    bool is_version_2 = strcmp(mount->type, "cgroup2") == 0;
    if (!is_version_2 &&
        (strcmp(mount->type, "cgroup") != 0 || !comma_list_has(mount->options, controller->name)))
        return result;

    char *group = own_group(root, controller, is_version_2);
    size_t top = strcmp(mount->top, "/") == 0 ? 0 : strlen(mount->top);
    if (group != NULL && strncmp(group, mount->top, top) == 0 && (group[top] == '/' || group[top] == '\0')) {
        char *folder = mem_printf("%s%s%s", root, mount->point, group + top);
        char *below = folder + strlen(root) + strlen(mount->point);
        if (strcmp(below, "/") == 0) *below = '\0';
        for (char *end = below + strlen(below); end != NULL; end = strrchr(below, '/')) {
            *end = '\0';
            result = combine(controller, result, controller->read(folder, is_version_2));
        }
        free(folder);
    }
    free(group);
    return result;
}

/* Decodes a mountinfo path in place. Spaces and backslashes appear there as \040 and \134. */
static char *unescape(char *path)
{
    char *out = path;
    for (const char *at = path; *at != '\0'; at++) {
        if (*at != '\\' || strspn(at + 1, "01234567") < 3) {
            *out++ = *at;
            continue;
        }
        *out++ = (char)((at[1] - '0') * 64 + (at[2] - '0') * 8 + (at[3] - '0'));
        at += 3;
    }
    *out = '\0';
    return path;
}

/* Parses a line of mountinfo: "ID PARENT DEVICE TOP POINT FLAGS... - TYPE SOURCE OPTIONS". */
static bool parse_mount(char *line, struct mount *mount)
{
    char *second = strstr(line, " - "), *top = NULL;
    if (second == NULL) return false;
    *second = '\0';
    second += 3;
    for (int i = 0; i < 4; i++) top = strsep(&line, " ");
    char *point = strsep(&line, " ");
    mount->type = strsep(&second, " ");
    (void)strsep(&second, " ");
    mount->options = strsep(&second, "\n");
    if (top == NULL || point == NULL || mount->options == NULL) return false;
    mount->top = unescape(top);
    mount->point = unescape(point);
    return true;
}

static uint64_t read_groups(const char *root, const struct controller *controller)
{
    uint64_t result = controller->is_summed ? 0 : UINT64_MAX;
    char *line = NULL;
    size_t size = 0;
    FILE *file = open_in(root, "proc/self/mountinfo");
    if (file == NULL) return result;
    while (getline(&line, &size, file) > 0) {
        struct mount mount;
        if (parse_mount(line, &mount)) result = read_groups_in_mount(root, controller, &mount, result);
    }
    free(line);
    (void)fclose(file);
    return result;
}

uint64_t cgroup_processors(const char *root)
{
    return read_groups(root, &(const struct controller){"cpu", read_processor_limit, false});
}

uint64_t cgroup_memory(const char *root)
{
    return read_groups(root, &(const struct controller){"memory", read_memory_limit, false});
}

uint64_t cgroup_throttled(const char *root)
{
    return read_groups(root, &(const struct controller){"cpu", read_throttled_time, true});
}
