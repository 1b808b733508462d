/* A task has no network, but R's clusters, Dask and MPI connect their own processes through TCP on localhost. They get Unix
 * sockets instead. A port becomes an abstract name, which exists only in the task's own namespace. */
#include "pins.h"

#include <netinet/in.h>
#include <sys/socket.h>

#define PREFIX "\0sheaf-tcp:"

struct port_name {
	sa_family_t family;
	char prefix[sizeof PREFIX];
	in_port_t port;
};

enum { FIRST_FREE_PORT = 32768, PORTS = 65536 };

static struct port_name name_of(in_port_t port) { return (struct port_name){AF_UNIX, PREFIX, port}; }

static const struct sockaddr_in *as_internet(__CONST_SOCKADDR_ARG address, socklen_t size)
{
	const struct sockaddr_in *a = address.__sockaddr_in__;
	return a && size >= sizeof *a && a->sin_family == AF_INET ? a : NULL;
}

EXPORT int socket(int family, int type, int protocol)
{
	bool is_tcp = family == AF_INET && (type & ~(SOCK_NONBLOCK | SOCK_CLOEXEC)) == SOCK_STREAM;
	return is_tcp ? KERNEL(socket, AF_UNIX, type, 0) : KERNEL(socket, family, type, protocol);
}

static int bind_port(int fd, in_port_t port)
{
	struct port_name name = name_of(port);
	return KERNEL(bind, fd, &name, sizeof name);
}

/* The choice is random, because programs find a free port, release it, and expect it to stay free. */
static int bind_free_port(int fd)
{
	for (int attempt = 0; attempt < PORTS; attempt++) {
		int result = bind_port(fd, htons(FIRST_FREE_PORT + draw(PORT_NUMBERS) % (PORTS - FIRST_FREE_PORT)));
		if (result == 0 || errno != EADDRINUSE)
			return result;
	}
	return -1;
}

EXPORT int bind(int fd, __CONST_SOCKADDR_ARG address, socklen_t size)
{
	const struct sockaddr_in *a = as_internet(address, size);
	if (!a)
		return KERNEL(bind, fd, address.__sockaddr__, size);
	return a->sin_port ? bind_port(fd, a->sin_port) : bind_free_port(fd);
}

EXPORT int connect(int fd, __CONST_SOCKADDR_ARG address, socklen_t size)
{
	const struct sockaddr_in *a = as_internet(address, size);
	if (!a)
		return NEXT(connect)(fd, address, size);
	in_addr_t host = ntohl(a->sin_addr.s_addr);
	if (host != INADDR_ANY && host >> IN_CLASSA_NSHIFT != IN_LOOPBACKNET) {
		errno = ENETUNREACH;
		return -1;
	}
	bind_free_port(fd); /* fails if the socket has a port already */
	struct port_name name = name_of(a->sin_port);
	return NEXT(connect)(fd, (struct sockaddr *)&name, sizeof name);
}

/* Asks the kernel for the address of one end of a socket, and turns a port's name back into 127.0.0.1 and that port. */
static int get_address(long call, int fd, __SOCKADDR_ARG address, socklen_t *size)
{
	union {
		struct sockaddr_storage any;
		struct port_name name;
		struct sockaddr_in internet;
	} found = {0};
	socklen_t n = sizeof found;
	if (kernel(call, fd, (long)&found, (long)&n, 0, 0, 0) != 0)
		return -1;
	struct port_name name = name_of(found.name.port);
	if (memcmp(&found, &name, sizeof name) == 0) {
		found.internet = (struct sockaddr_in){.sin_family = AF_INET, .sin_port = name.port, .sin_addr = {htonl(INADDR_LOOPBACK)}};
		n = sizeof found.internet;
	}
	memcpy(address.__sockaddr__, &found, n < *size ? n : *size);
	*size = n;
	return 0;
}

EXPORT int getsockname(int fd, __SOCKADDR_ARG address, socklen_t *size) { return get_address(SYS_getsockname, fd, address, size); }
EXPORT int getpeername(int fd, __SOCKADDR_ARG address, socklen_t *size) { return get_address(SYS_getpeername, fd, address, size); }

EXPORT int accept4(int fd, __SOCKADDR_ARG address, socklen_t *size, int flags)
{
	int accepted = NEXT(accept4)(fd, NULL, NULL, flags);
	if (accepted >= 0 && address.__sockaddr__)
		getpeername(accepted, address, size);
	return accepted;
}

EXPORT int accept(int fd, __SOCKADDR_ARG address, socklen_t *size) { return accept4(fd, address, size, 0); }
