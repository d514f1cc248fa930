#include "net/peer_user.h"

#include <limits.h>
#include <linux/rtnetlink.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define ENDPOINTS_ADVICE "it gets credentials only if --endpoints names it"

enum { WORD_DIGITS = 8, HEXADECIMAL = 16, DECIMAL = 10, LINE_SIZE = 256, ACCOUNT_SIZE = 4096 };

/* One end of a TCP connection. An IPv4 address is mapped into IPv6, and a wildcard of either family is all zeros. */
struct end {
    struct in6_addr address;
    unsigned long port;
};

static struct in6_addr map_ipv4(uint32_t address)
{
    return address == INADDR_ANY ? in6addr_any
                                 : (struct in6_addr){.s6_addr32 = {0, 0, htonl(0xffff), address}};
}

static struct end end_of(const struct sockaddr_storage *address)
{
    const struct sockaddr_in *v4 = (const void *)address;
    const struct sockaddr_in6 *v6 = (const void *)address;
    return address->ss_family == AF_INET ? (struct end){map_ipv4(v4->sin_addr.s_addr), ntohs(v4->sin_port)}
                                         : (struct end){v6->sin6_addr, ntohs(v6->sin6_port)};
}

/* Parses ADDRESS:PORT from the kernel's socket table. The address is one or four 32-bit words in
 * hexadecimal. */
static struct end parse_end(const char *text)
{
    struct end end = {0};
    size_t words = strcspn(text, ":") / WORD_DIGITS;
    for (size_t i = 0; i < words && i < 4; i++) {
        char word[WORD_DIGITS + 1] = "";
        memcpy(word, text + i * WORD_DIGITS, WORD_DIGITS);
        end.address.s6_addr32[i] = (uint32_t)strtoul(word, NULL, HEXADECIMAL);
    }
    if (words == 1) end.address = map_ipv4(end.address.s6_addr32[0]);
    if (text[words * WORD_DIGITS] == ':')
        end.port = strtoul(text + words * WORD_DIGITS + 1, NULL, HEXADECIMAL);
    return end;
}

static bool is_same(const struct end *a, const struct end *b)
{
    return a->port == b->port && IN6_ARE_ADDR_EQUAL(&a->address, &b->address);
}

/* How well a socket matches the peer's end, from worst to best, as the kernel ranks them. A connection that
 * is not accepted yet has no owner, so the listener's owner is used. */
enum fit { FIT_NOT, FIT_WILDCARD_V6, FIT_WILDCARD_V4, FIT_LISTENER, FIT_CONNECTION };

struct search {
    struct end ours, theirs;
    enum fit best;
    uid_t user;
    /* the kernel's socket table lists that end of the connection, even if not accepted yet */
    bool lists_our_end, lists_their_end;
};

static void match_socket_line(struct search *search, char *line, bool is_v4)
{
    enum { LOCAL = 1, REMOTE, STATE, USER = 7, INODE = 9, FIELDS };
    const char *fields[FIELDS];
    char *rest = NULL;
    for (size_t i = 0; i < FIELDS; i++) {
        fields[i] = strtok_r(i == 0 ? line : NULL, " ", &rest);
        if (fields[i] == NULL) return;
    }

    struct end local = parse_end(fields[LOCAL]), remote = parse_end(fields[REMOTE]);
    search->lists_our_end |= is_same(&local, &search->ours) && is_same(&remote, &search->theirs);
    search->lists_their_end |= is_same(&local, &search->theirs) && is_same(&remote, &search->ours);
    if (local.port != search->theirs.port || strcmp(fields[INODE], "0") == 0) return;

    bool listens = strtoul(fields[STATE], NULL, HEXADECIMAL) == TCP_LISTEN;
    enum fit fit = FIT_NOT;
    if (is_same(&local, &search->theirs))
        fit = listens ? FIT_LISTENER : is_same(&remote, &search->ours) ? FIT_CONNECTION : FIT_NOT;
    else if (listens && IN6_IS_ADDR_UNSPECIFIED(&local.address))
        fit = is_v4 ? FIT_WILDCARD_V4 : FIT_WILDCARD_V6;

    if (fit <= search->best) return;
    search->best = fit;
    search->user = (uid_t)strtoul(fields[USER], NULL, DECIMAL);
}

static void search_table(struct search *search, const char *path, bool is_v4)
{
    char line[LINE_SIZE];
    FILE *table = fopen(path, "re");
    if (table == NULL) return;
    while (search->best != FIT_CONNECTION && fgets(line, sizeof(line), table) != NULL)
        match_socket_line(search, line, is_v4);
    fclose(table);
}

/*
 * Asks the kernel for the type of its route to an address: RTN_LOCAL for this host, RTN_UNSPEC if the query fails.
 * The route is right even for a virtual address that moves, and for local ranges that no interface lists. Trying
 * bind() would not work, because with ip_nonlocal_bind it accepts every address.
 */
static unsigned route_type(const struct in6_addr *address, uint32_t link)
{
    bool is_v4 = IN6_IS_ADDR_V4MAPPED(address);
    uint8_t size = is_v4 ? sizeof(struct in_addr) : sizeof(*address);
    struct {
        struct nlmsghdr header;
        struct rtmsg route;
        struct rtattr link_header;
        uint32_t link;
        struct rtattr address_header;
        struct in6_addr address;
    } message = {
        .header = {.nlmsg_type = RTM_GETROUTE, .nlmsg_flags = NLM_F_REQUEST},
        .route = {.rtm_family = is_v4 ? AF_INET : AF_INET6, .rtm_dst_len = (uint8_t)(size * CHAR_BIT)},
        .link_header = {.rta_len = RTA_LENGTH(sizeof(link)), .rta_type = RTA_OIF},
        .link = link,
        .address_header = {.rta_len = (uint16_t)RTA_LENGTH(size), .rta_type = RTA_DST},
    };
    memcpy(&message.address, address->s6_addr + sizeof(*address) - size, size);
    message.header.nlmsg_len = (uint32_t)(sizeof(message) - sizeof(*address) + size);

    /* The kernel's reply is ready when send returns, and begins with the same headers as the request. */
    int kernel = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_ROUTE);
    if (kernel < 0) return RTN_UNSPEC;
    bool is_answered = send(kernel, &message, message.header.nlmsg_len, 0) > 0 &&
                       recv(kernel, &message, sizeof(message), 0) > 0 &&
                       message.header.nlmsg_type == RTM_NEWROUTE;
    close(kernel);
    return is_answered ? message.route.rtm_type : RTN_UNSPEC;
}

/* Returns the route_type of a connection's peer. Loopback and our own address are local without asking the kernel. */
static unsigned route_type_of_peer(const struct search *search, const struct sockaddr_storage *peer)
{
    const struct in6_addr *address = &search->theirs.address;
    const struct sockaddr_in6 *v6 = (const void *)peer;
    bool is_loopback =
        IN6_IS_ADDR_V4MAPPED(address) && ntohl(address->s6_addr32[3]) >> IN_CLASSA_NSHIFT == IN_LOOPBACKNET;
    if (is_loopback || IN6_ARE_ADDR_EQUAL(address, &search->ours.address)) return RTN_LOCAL;

    return route_type(address, peer->ss_family == AF_INET6 ? v6->sin6_scope_id : 0);
}

enum peer_place peer_user_of(int socket, uid_t *user)
{
    struct sockaddr_storage ours = {0}, theirs = {0};
    socklen_t our_size = sizeof(ours), their_size = sizeof(theirs);
    if (getsockname(socket, (struct sockaddr *)&ours, &our_size) != 0 ||
        getpeername(socket, (struct sockaddr *)&theirs, &their_size) != 0)
        return PEER_UNPROVED;
    if (ours.ss_family == AF_UNIX) {
        struct ucred peer;
        if (getsockopt(socket, SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){sizeof(peer)}) != 0)
            return PEER_UNPROVED;
        *user = peer.uid;
        return PEER_HERE;
    }

    struct search search = {.ours = end_of(&ours), .theirs = end_of(&theirs)};
    unsigned route = route_type_of_peer(&search, &theirs);
    if (route == RTN_UNICAST) return PEER_ELSEWHERE;

    if (IN6_IS_ADDR_V4MAPPED(&search.theirs.address)) search_table(&search, "/proc/net/tcp", true);
    search_table(&search, "/proc/net/tcp6", false);
    /* A sandbox may forbid route queries. The peer is then remote if the kernel lists only our end. */
    if (route == RTN_UNSPEC && search.lists_our_end && !search.lists_their_end) return PEER_ELSEWHERE;
    if (search.best == FIT_NOT) return PEER_UNPROVED;
    *user = search.user;
    return PEER_HERE;
}

bool peer_users_has(const struct peer_users *users, uid_t user)
{
    for (size_t i = 0; i < users->count; i++)
        if (users->ids[i] == user) return true;
    return false;
}

void peer_users_add(struct peer_users *users, uid_t user)
{
    if (users->count < PEER_USERS_MAX && !peer_users_has(users, user)) users->ids[users->count++] = user;
}

struct error *peer_users_refuse(uid_t user)
{
    struct passwd account, *found = NULL;
    char space[ACCOUNT_SIZE];
    if (getpwuid_r(user, &account, space, sizeof(space), &found) != 0 || found == NULL)
        return error_new(ERROR_UNAVAILABLE, "it belongs to user %u of this host; " ENDPOINTS_ADVICE, user);
    return error_new(ERROR_UNAVAILABLE, "it belongs to the user %s of this host; " ENDPOINTS_ADVICE,
                     found->pw_name);
}

struct error *peer_users_admit(const struct peer_users *users, int socket)
{
    uid_t user = 0;
    enum peer_place place = users->count == 0 ? PEER_ELSEWHERE : peer_user_of(socket, &user);
    if (place == PEER_UNPROVED)
        return error_new(ERROR_UNAVAILABLE, "the kernel does not report its owner; " ENDPOINTS_ADVICE);
    return place == PEER_ELSEWHERE || peer_users_has(users, user) ? NULL : peer_users_refuse(user);
}
