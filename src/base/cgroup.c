#include "base/cgroup.h"

#include "base/memory.h"

#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* The fields of a line in /proc/self/mountinfo that matter here. */
struct mount {
    const char *top; /* the group that is seen at `point` */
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

/* One kind of limit. `read` returns that of a group, or UINT64_MAX. */
struct controller {
    const char *name;
    uint64_t (*read)(const char *folder, bool is_version_2);
};

/* Whether a list with commas has the controller's name. */
static bool lists(const char *list, const struct controller *controller)
{
    size_t size = strlen(controller->name);
    for (; *list != '\0'; list += strcspn(list, ","), list += *list == ',')
        if (strcspn(list, ",") == size && strncmp(list, controller->name, size) == 0) return true;
    return false;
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

static uint64_t quota_in(const char *folder, bool is_version_2)
{
    long long time[2] = {0, 0}; /* allowed, and the period in which it is */
    if (is_version_2) {
        read_numbers(folder, "cpu.max", time, 2);
    } else {
        read_numbers(folder, "cpu.cfs_quota_us", &time[0], 1);
        read_numbers(folder, "cpu.cfs_period_us", &time[1], 1);
    }
    return time[0] <= 0 || time[1] <= 0 ? UINT64_MAX : (uint64_t)((time[0] - 1) / time[1] + 1);
}

static uint64_t memory_in(const char *folder, bool is_version_2)
{
    long long bytes = 0;
    read_numbers(folder, is_version_2 ? "memory.max" : "memory.limit_in_bytes", &bytes, 1);
    return bytes <= 0 ? UINT64_MAX : (uint64_t)bytes;
}

/* The lines are "ID:CONTROLLERS:PATH", without controllers for version 2. New string; NULL: there is none. */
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
        if (rest != NULL && (is_version_2 ? *controllers == '\0' : lists(controllers, controller)))
            group = mem_strdup(strsep(&rest, "\n"));
    }
    free(line);
    (void)fclose(file);
    return group;
}

/* The smallest quota from the process's group up to the top of the mount. */
static uint64_t quota_under(const char *root, const struct controller *controller, const struct mount *mount)
{
    bool is_version_2 = strcmp(mount->type, "cgroup2") == 0;
    if (!is_version_2 && (strcmp(mount->type, "cgroup") != 0 || !lists(mount->options, controller)))
        return UINT64_MAX;
    char *group = own_group(root, controller, is_version_2);
    size_t top = strcmp(mount->top, "/") == 0 ? 0 : strlen(mount->top);
    uint64_t least = UINT64_MAX;
    if (group != NULL && strncmp(group, mount->top, top) == 0 && (group[top] == '/' || group[top] == '\0')) {
        char *folder = mem_printf("%s%s%s", root, mount->point, group + top);
        char *below = folder + strlen(root) + strlen(mount->point);
        for (char *end = below + strlen(below); end != NULL; end = strrchr(below, '/')) {
            *end = '\0';
            uint64_t quota = controller->read(folder, is_version_2);
            if (quota < least) least = quota;
        }
        free(folder);
    }
    free(group);
    return least;
}

/* Spaces and backslashes in a path are written as \040 and \134. */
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

/* "ID PARENT DEVICE TOP POINT FLAGS... - TYPE SOURCE OPTIONS" */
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

static uint64_t least_quota(const char *root, const struct controller *controller)
{
    uint64_t least = UINT64_MAX;
    char *line = NULL;
    size_t size = 0;
    FILE *file = open_in(root, "proc/self/mountinfo");
    if (file == NULL) return least;
    while (getline(&line, &size, file) > 0) {
        struct mount mount;
        uint64_t quota = parse_mount(line, &mount) ? quota_under(root, controller, &mount) : UINT64_MAX;
        if (quota < least) least = quota;
    }
    free(line);
    (void)fclose(file);
    return least;
}

uint64_t cgroup_processors(const char *root)
{
    return least_quota(root, &(const struct controller){"cpu", quota_in});
}

uint64_t cgroup_memory(const char *root)
{
    return least_quota(root, &(const struct controller){"memory", memory_in});
}
