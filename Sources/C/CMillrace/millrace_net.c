#define _GNU_SOURCE
#include "millrace_net.h"
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

int millrace_epoll_wait(int epoll, struct epoll_event *events, int capacity, int64_t timeout_ns) {
    if (timeout_ns <= 0) return epoll_wait(epoll, events, capacity, timeout_ns < 0 ? -1 : 0);
#ifdef SYS_epoll_pwait2
    // Kernels before 5.11 lack the call, and older container profiles refuse it.
    static atomic_bool is_unavailable;
    if (timeout_ns < 4000000 && !atomic_load_explicit(&is_unavailable, memory_order_relaxed)) {
        struct timespec timeout = {.tv_nsec = timeout_ns};
        long count = syscall(SYS_epoll_pwait2, epoll, events, capacity, &timeout, NULL, 0);
        if (count >= 0 || (errno != ENOSYS && errno != EPERM)) return (int)count;
        atomic_store_explicit(&is_unavailable, true, memory_order_relaxed);
    }
#endif
    int64_t timeout_ms = (timeout_ns - 1) / 1000000 + 1;
    return epoll_wait(epoll, events, capacity, timeout_ms < INT32_MAX ? (int)timeout_ms : INT32_MAX);
}

static int set(int socket, int level, int option, int value) {
    return setsockopt(socket, level, option, &value, sizeof value);
}

int millrace_accept(int listener, struct sockaddr_storage *peer, socklen_t *length) {
    return accept4(listener, (struct sockaddr *)peer, length, SOCK_NONBLOCK | SOCK_CLOEXEC);
}

int millrace_stream_socket(int family) {
    return socket(family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
}

int millrace_set_reuse_address(int socket) { return set(socket, SOL_SOCKET, SO_REUSEADDR, 1); }
int millrace_set_no_delay(int socket) { return set(socket, IPPROTO_TCP, TCP_NODELAY, 1); }
int millrace_set_ipv6_only(int socket, int on) {
    return set(socket, IPPROTO_IPV6, IPV6_V6ONLY, on);
}
int millrace_set_send_buffer(int socket, int bytes) {
    return set(socket, SOL_SOCKET, SO_SNDBUF, bytes);
}
int millrace_set_receive_buffer(int socket, int bytes) {
    return set(socket, SOL_SOCKET, SO_RCVBUF, bytes);
}

int millrace_set_keep_alive(int socket, int idle_seconds, int user_timeout_ms) {
    if (set(socket, SOL_SOCKET, SO_KEEPALIVE, 1)) return -1;
    if (set(socket, IPPROTO_TCP, TCP_KEEPIDLE, idle_seconds)) return -1;
    if (set(socket, IPPROTO_TCP, TCP_KEEPINTVL, idle_seconds / 4 + 1)) return -1;
    if (set(socket, IPPROTO_TCP, TCP_KEEPCNT, 4)) return -1;
    return set(socket, IPPROTO_TCP, TCP_USER_TIMEOUT, user_timeout_ms);
}

int millrace_reset_on_close(int socket) {
    struct linger at_once = {1, 0};
    return setsockopt(socket, SOL_SOCKET, SO_LINGER, &at_once, sizeof at_once);
}

int millrace_socket_error(int socket) {
    int error = 0;
    socklen_t length = sizeof error;
    return getsockopt(socket, SOL_SOCKET, SO_ERROR, &error, &length) ? errno : error;
}

uint64_t millrace_raise_descriptor_limit(void) {
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit)) return 0;
    if (limit.rlim_cur != limit.rlim_max) {
        rlim_t before = limit.rlim_cur;
        limit.rlim_cur = limit.rlim_max;
        if (setrlimit(RLIMIT_NOFILE, &limit)) limit.rlim_cur = before;
    }
    return limit.rlim_cur;
}

void millrace_ignore_sigpipe(void) { signal(SIGPIPE, SIG_IGN); }

int millrace_name_thread(const char *name) { return pthread_setname_np(pthread_self(), name); }
