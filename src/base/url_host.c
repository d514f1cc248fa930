#include "base/url_host.h"

#include "base/memory.h"

char *url_host_unescape(struct bytes host)
{
    char *text = mem_printf("%.*s", (int)host.size, (const char *)host.data);
    char *zone = strchr(text, '%');
    if (zone != NULL && strncmp(zone, "%25", 3) == 0 && zone[3] != 0 && zone[3] != ']')
        memmove(zone + 1, zone + 3, strlen(zone + 3) + 1);
    return text;
}
