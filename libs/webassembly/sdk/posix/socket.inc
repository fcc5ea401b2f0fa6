/* Part of posix.c: BSD sockets for IPv4. send, recv, shutdown, poll and select are wasi-libc's own. */
#include <arpa/inet.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

static int socket_flags(int flags) {
  return (flags & SOCK_NONBLOCK ? DVOS_SOCK_NONBLOCK : 0) | (flags & SOCK_CLOEXEC ? DVOS_SOCK_CLOEXEC : 0);
}

static int take_name(const struct sockaddr *address, socklen_t length, dvos_name *name) {
  const struct sockaddr_in *inet = (const struct sockaddr_in *)address;
  if (length < sizeof *inet) return result(DVOS_EINVAL);
  if (inet->sin_family != AF_INET) return errno = EAFNOSUPPORT, -1;
  *name = (dvos_name){ntohl(inet->sin_addr.s_addr), ntohs(inet->sin_port)};
  return 0;
}

static struct sockaddr_in address_of(dvos_name name) {
  return (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons((uint16_t)name.port), .sin_addr = {htonl(name.address)}};
}

/* The result of a call that has written `name`, of which the caller gets as much as it has room for. */
static int give_name(int status, const dvos_name *name, struct sockaddr *address, socklen_t *length) {
  if (status < 0 || address == NULL) return result(status);
  struct sockaddr_in inet = address_of(*name);
  memcpy(address, &inet, *length < sizeof inet ? *length : sizeof inet);
  *length = sizeof inet;
  return status;
}

int socket(int domain, int type, int protocol) {
  int kind = type & ~(SOCK_NONBLOCK | SOCK_CLOEXEC);
  if (domain != AF_INET) return errno = EAFNOSUPPORT, -1;
  if (protocol != 0 && protocol != (kind == SOCK_STREAM ? IPPROTO_TCP : IPPROTO_UDP)) return errno = EPROTONOSUPPORT, -1;
  return result(dvos_socket(kind, socket_flags(type)));
}

int bind(int fd, const struct sockaddr *address, socklen_t length) {
  dvos_name name;
  return take_name(address, length, &name) < 0 ? -1 : result(dvos_bind(fd, name.address, name.port));
}

int connect(int fd, const struct sockaddr *address, socklen_t length) {
  dvos_name name;
  return take_name(address, length, &name) < 0 ? -1 : result(dvos_connect(fd, name.address, name.port));
}

int listen(int fd, int backlog) { return result(dvos_listen(fd, backlog)); }

int accept4(int fd, struct sockaddr *restrict address, socklen_t *restrict length, int flags) {
  dvos_name name;
  return give_name(RESTARTING(DVOS_EINTR, dvos_accept(fd, socket_flags(flags), &name)), &name, address, length);
}

int accept(int fd, struct sockaddr *restrict address, socklen_t *restrict length) { return accept4(fd, address, length, 0); }

int getsockname(int fd, struct sockaddr *address, socklen_t *length) {
  dvos_name name;
  return give_name(dvos_getsockname(fd, &name), &name, address, length);
}

int getpeername(int fd, struct sockaddr *address, socklen_t *length) {
  dvos_name name;
  return give_name(dvos_getpeername(fd, &name), &name, address, length);
}

ssize_t sendto(int fd, const void *data, size_t size, int flags, const struct sockaddr *address, socklen_t length) {
  dvos_name name;
  if (address == NULL) return send(fd, data, size, flags);
  if (flags != 0) return result(DVOS_ENOTSUP);
  return take_name(address, length, &name) < 0 ? -1 : result(dvos_sendto(fd, data, (int)size, name.address, name.port));
}

ssize_t recvfrom(int fd, void *data, size_t size, int flags, struct sockaddr *address, socklen_t *length) {
  dvos_name name;
  int status = RESTARTING(DVOS_EINTR, dvos_recvfrom(fd, data, (int)size, flags & MSG_PEEK, &name));
  if (status != DVOS_ENOTSUP) return give_name(status, &name, address, length);
  /* A connection. */
  if (address != NULL) *length = 0;
  return recv(fd, data, size, flags);
}

int getsockopt(int fd, int level, int option, void *restrict value, socklen_t *restrict length) {
  if (level != SOL_SOCKET) return errno = ENOPROTOOPT, -1;
  if (*length < sizeof(int)) return result(DVOS_EINVAL);
  int found = result(dvos_getsockopt(fd, option));
  if (found < 0) return -1;
  *(int *)value = option == SO_ERROR ? errno_of(-found) : found;
  *length = sizeof(int);
  return 0;
}

int setsockopt(int fd, int level, int option, const void *value, socklen_t length) {
  if (length < sizeof(int)) return result(DVOS_EINVAL);
  /* No connection waits for more to send. */
  if (level == IPPROTO_TCP && option == TCP_NODELAY) return result(dvos_getsockopt(fd, SO_TYPE)) < 0 ? -1 : 0;
  if (level != SOL_SOCKET) return errno = ENOPROTOOPT, -1;
  return result(dvos_setsockopt(fd, option, *(const int *)value));
}

in_addr_t inet_addr(const char *text) {
  struct in_addr address;
  return inet_aton(text, &address) ? address.s_addr : INADDR_NONE;
}

char *inet_ntoa(struct in_addr address) {
  static char text[INET_ADDRSTRLEN];
  inet_ntop(AF_INET, &address, text, sizeof text);
  return text;
}

/* One address, of a stream unless the hints say otherwise. A service is a number. */
int getaddrinfo(const char *host, const char *service, const struct addrinfo *hints, struct addrinfo **found) {
  struct addrinfo wanted = hints != NULL ? *hints : (struct addrinfo){0};
  if (wanted.ai_family != AF_UNSPEC && wanted.ai_family != AF_INET) return EAI_FAMILY;
  if (host == NULL && service == NULL) return EAI_NONAME;
  char *rest = "";
  unsigned long port = service != NULL ? strtoul(service, &rest, 10) : 0;
  if (*rest != '\0' || port > UINT16_MAX) return EAI_SERVICE;
  dvos_name name = {wanted.ai_flags & AI_PASSIVE ? INADDR_ANY : INADDR_LOOPBACK, (int32_t)port};
  if (host != NULL) {
    if (wanted.ai_flags & AI_NUMERICHOST && !inet_aton(host, &(struct in_addr){0})) return EAI_NONAME;
    if (result(dvos_resolve(DVOS_TEXT(host), &name.address)) < 0) return errno == ENOENT ? EAI_NONAME : EAI_SYSTEM;
  }
  struct {
    struct addrinfo info;
    struct sockaddr_in address;
  } *answer = malloc(sizeof *answer);
  if (answer == NULL) return EAI_MEMORY;
  answer->address = address_of(name);
  answer->info = (struct addrinfo){
      .ai_family = AF_INET,
      .ai_socktype = wanted.ai_socktype != 0 ? wanted.ai_socktype : SOCK_STREAM,
      .ai_protocol = wanted.ai_protocol,
      .ai_addrlen = sizeof answer->address,
      .ai_addr = (struct sockaddr *)&answer->address,
  };
  *found = &answer->info;
  return 0;
}

void freeaddrinfo(struct addrinfo *found) { free(found); }

const char *gai_strerror(int error) {
  switch (error) {
    case EAI_NONAME: return "Name does not resolve";
    case EAI_FAMILY: return "Only IPv4 is supported";
    case EAI_SERVICE: return "Service is not a port number";
    case EAI_MEMORY: return "Out of memory";
    default: return "System error";
  }
}
