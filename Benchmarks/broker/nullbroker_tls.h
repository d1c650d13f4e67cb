// The TLS mode of nullbroker.c, which includes this file after it has defined `conn` and `handle`.
//
// One read(2) takes up to 256 KiB of records, and no read is made only to find the socket empty.
// The read-ahead is a buffering BIO, which measured cheaper than SSL_set_read_ahead: that moves all
// unread bytes once per record. The responses to one read share a record and a write(2). Each
// connection keeps its buffers. As in Millrace, the protocol version and the cipher are the first of
// OpenSSL's defaults that the client supports.
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <poll.h>

enum { READ_AHEAD_BYTES = 256 * 1024, EVENTS_MAX = 256 };

typedef struct {
    conn plain;
    SSL *ssl;
} tls_conn;

static SSL_CTX *tls_context(const char *certificate, const char *key) {
    SSL_CTX *context = SSL_CTX_new(TLS_server_method());
    if (!context || SSL_CTX_use_certificate_chain_file(context, certificate) != 1 ||
        SSL_CTX_use_PrivateKey_file(context, key, SSL_FILETYPE_PEM) != 1) {
        fprintf(stderr, "nullbroker: cannot load %s and %s\n", certificate, key);
        ERR_print_errors_fp(stderr);
        exit(1);
    }
    SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION);
    SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION | SSL_OP_CIPHER_SERVER_PREFERENCE);
    return context;
}

static void tls_close(tls_conn *connection) {
    ERR_clear_error();
    SSL_free(connection->ssl);
    close(connection->plain.fd);
    free(connection->plain.rx);
    free(connection);
}

static void tls_accept(SSL_CTX *context, int listener, int epoll) {
    int descriptor = accept4(listener, NULL, NULL, SOCK_NONBLOCK), enabled = 1;
    if (descriptor < 0) return;
    setsockopt(descriptor, IPPROTO_TCP, TCP_NODELAY, &enabled, sizeof enabled);
    tls_conn *connection = calloc(1, sizeof *connection);
    connection->plain.fd = descriptor;
    connection->plain.cap = 1 << 20;
    connection->plain.rx = malloc(connection->plain.cap);
    connection->ssl = SSL_new(context);
    BIO *socket = BIO_new_socket(descriptor, BIO_NOCLOSE), *buffer = BIO_new(BIO_f_buffer());
    BIO_set_read_buffer_size(buffer, READ_AHEAD_BYTES);
    BIO_up_ref(socket);
    SSL_set_bio(connection->ssl, BIO_push(buffer, socket), socket);
    // The first calls of SSL_read perform the handshake.
    SSL_set_accept_state(connection->ssl);
    struct epoll_event event = {EPOLLIN, {.ptr = connection}};
    epoll_ctl(epoll, EPOLL_CTL_ADD, descriptor, &event);
}

// Sends the queued responses, and waits if the socket is full. Returns 0 if the connection failed.
static int tls_flush(tls_conn *connection) {
    conn *plain = &connection->plain;
    journal_sync(out);
    while (plain->tn > 0) {
        int result = SSL_write(connection->ssl, plain->tx, (int)plain->tn);
        if (result > 0) break;
        if (SSL_get_error(connection->ssl, result) != SSL_ERROR_WANT_WRITE) return 0;
        poll(&(struct pollfd){plain->fd, POLLOUT, 0}, 1, -1);
    }
    plain->tn = 0;
    return 1;
}

// Handles the complete requests in the receive buffer. Returns 0 if the connection failed.
static int tls_handle_requests(tls_conn *connection) {
    conn *plain = &connection->plain;
    size_t used = 0;
    while (plain->n - used >= 4) {
        uint32_t length = g32(plain->rx + used);
        if (plain->n - used - 4 < length) break;
        // Above this size, `handle` would write the responses without encryption.
        if (plain->tn > 32768 && !tls_flush(connection)) return 0;
        handle(plain, plain->rx + used + 4, length);
        used += 4 + length;
    }
    if (used > 0) memmove(plain->rx, plain->rx + used, plain->n - used);
    plain->n -= used;
    return 1;
}

// Serves a readable connection. Returns 0 if it has ended.
static int tls_receive(tls_conn *connection) {
    conn *plain = &connection->plain;
    size_t unanswered = 0;
    // epoll cannot see what has been read ahead, so all of that is decrypted now.
    do {
        if (plain->cap - plain->n < SSL3_RT_MAX_PLAIN_LENGTH) {
            plain->cap *= 2;
            plain->rx = realloc(plain->rx, plain->cap);
        }
        int count = SSL_read(connection->ssl, plain->rx + plain->n, SSL3_RT_MAX_PLAIN_LENGTH);
        if (count <= 0) {
            if (SSL_get_error(connection->ssl, count) != SSL_ERROR_WANT_READ) return 0;
            break;
        }
        plain->n += count;
        if (!tls_handle_requests(connection)) return 0;
        unanswered += count;
        if (unanswered >= READ_AHEAD_BYTES && journal < 0) {
            unanswered = 0;
            if (!tls_flush(connection)) return 0;
        }
    } while (BIO_pending(SSL_get_rbio(connection->ssl)) > 0);
    return 1;
}

// Runs the event loop. `epoll` already watches `listener`, with a null pointer as its data.
static void tls_serve(int listener, int epoll, const char *certificate, const char *key) {
    SSL_CTX *context = tls_context(certificate, key);
    struct epoll_event events[EVENTS_MAX];
    for (;;) {
        int count = epoll_wait(epoll, events, EVENTS_MAX, -1);
        for (int index = 0; index < count; index++) {
            tls_conn *connection = events[index].data.ptr;
            if (!connection) {
                tls_accept(context, listener, epoll);
            } else if (!tls_receive(connection)) {
                tls_close(connection);
                events[index].data.ptr = NULL;
            }
        }
        for (int index = 0; index < count; index++) {
            tls_conn *connection = events[index].data.ptr;
            if (connection && !tls_flush(connection)) tls_close(connection);
        }
    }
}
