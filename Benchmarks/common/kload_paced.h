// The `paced` mode of kload.c: an open-loop latency test with pre-encoded batches.
//
// Each partition has a producer connection and a consumer connection. Request number n is due at
// start + n * interval and goes to partition n % partitions. It does not wait for earlier responses.
// Latency is measured from the time at which a request was due, so a stall counts against every
// request that it delays (no coordinated omission). The topic must be empty, because the consumer
// derives a batch's number from its offset.
#include <poll.h>
#include <sys/prctl.h>

#define PACED_PARTITIONS_MAX 64
#define PACED_RECEIVE_BYTES (8 << 20)

typedef struct {
    conn producer, consumer;
    /// Counts of this partition's requests.
    uint64_t sent, acknowledged, consumed;
} paced_partition;

static hist paced_acknowledgements, paced_deliveries;

static void paced_fail(const char *reason) {
    fprintf(stderr, "kload: %s\n", reason);
    exit(1);
}

static int64_t paced_due(int partition, uint64_t request) {
    return tstart + (int64_t)((request * parts + partition) * (1e6 * recs / rate));
}

/// Writes the rest of the request in `c->tx`. Returns whether all of it has been written.
static int paced_write(conn *c) {
    while (c->txoff < c->tx.n) {
        ssize_t count = cw(c, c->tx.b + c->txoff, c->tx.n - c->txoff);
        if (count < 0 && errno != EAGAIN) paced_fail(strerror(errno));
        if ((c->want_w = count < 0)) return 0;
        c->txoff += count;
    }
    c->txoff = 0;
    return 1;
}

static void paced_fetch(conn *c) {
    fetch_req(c);
    if (!paced_write(c)) paced_fail("the broker does not read Fetch requests");
}

static void paced_acknowledged(paced_partition *p, const uint8_t *response, size_t size) {
    size_t at = 8 + 2 + strlen(topic) + 8;
    if (size < at + 10) paced_fail("truncated Produce response");
    if (g16(response + at)) paced_fail(rd_kafka_err2name((int16_t)g16(response + at)));
    if (g64(response + at + 2) != p->acknowledged * recs) paced_fail("paced requires an empty topic");
    hadd(&paced_acknowledgements, now_us() - paced_due(p->producer.part, p->acknowledged++));
}

static void paced_fetched(paced_partition *p, const uint8_t *response, size_t size) {
    size_t at = 12 + 2 + strlen(topic) + 8;
    if (size < at + 26) paced_fail("truncated Fetch response");
    if (g16(response + at)) paced_fail(rd_kafka_err2name((int16_t)g16(response + at)));
    int64_t now = now_us();
    for (at += 26; at + 61 <= size; at += 12 + g32(response + at + 8)) {
        if (at + 12 + g32(response + at + 8) > size) break;
        if (g64(response + at) != p->consumed * recs) paced_fail("a fetched batch has a wrong offset");
        hadd(&paced_deliveries, now - paced_due(p->consumer.part, p->consumed++));
    }
    p->consumer.off = p->consumed * recs;
    paced_fetch(&p->consumer);
}

static void paced_read(paced_partition *p, conn *c) {
    do {
        if (c->rxn == c->rxcap) paced_fail("a response is larger than the receive buffer");
        ssize_t count = cr(c, c->rx + c->rxn, c->rxcap - c->rxn);
        if (count < 0 && errno == EAGAIN) return;
        if (count <= 0) paced_fail("the broker closed the connection");
        c->rxn += count;
        size_t at = 0;
        for (; c->rxn - at >= 4 && c->rxn - at - 4 >= g32(c->rx + at); at += 4 + g32(c->rx + at))
            (c == &p->producer ? paced_acknowledged : paced_fetched)(p, c->rx + at + 4, g32(c->rx + at));
        if (at > 0) memmove(c->rx, c->rx + at, c->rxn -= at);
    } while (c->ssl && SSL_has_pending(c->ssl));
}

static void paced_connect(conn *c, int partition, const char *host, int port) {
    c->part = partition;
    c->rx = malloc(c->rxcap = PACED_RECEIVE_BYTES);
    memset(c->rx, 1, c->rxcap);
    dial(c, host, port);
}

/// Sends the requests that are due, waits until the next one is, and reads responses.
/// Returns whether a partition has fewer than `total` requests completed.
static int paced_step(paced_partition *all, uint64_t total) {
    struct pollfd polled[2 * PACED_PARTITIONS_MAX];
    int64_t wake = now_us() + 100000;
    int is_running = 0;
    for (int i = 0; i < parts; i++) {
        paced_partition *p = &all[i];
        // One request per step, so that responses are read while a backlog is sent.
        if (p->sent < total && paced_due(i, p->sent) <= now_us()) p->sent += paced_write(&p->producer);
        if (p->sent < total && !p->producer.want_w && paced_due(i, p->sent) < wake) wake = paced_due(i, p->sent);
        polled[2 * i] = (struct pollfd){p->producer.fd, POLLIN | (p->producer.want_w ? POLLOUT : 0), 0};
        polled[2 * i + 1] = (struct pollfd){noconsumer ? -1 : p->consumer.fd, POLLIN, 0};
    }
    int64_t wait = wake - now_us();
    ppoll(polled, 2 * parts, &(struct timespec){0, wait > 0 ? wait * 1000 : 0}, NULL);
    for (int i = 0; i < parts; i++) {
        paced_partition *p = &all[i];
        if (polled[2 * i].revents & ~POLLOUT) paced_read(p, &p->producer);
        if (polled[2 * i + 1].revents) paced_read(p, &p->consumer);
        is_running |= p->acknowledged < total || (!noconsumer && p->consumed < total);
    }
    return is_running;
}

static int do_paced(void) {
    static char hosts[PACED_PARTITIONS_MAX][256];
    static int ports[PACED_PARTITIONS_MAX];
    static paced_partition all[PACED_PARTITIONS_MAX];
    if (rate <= 0) paced_fail("paced requires a rate; pass -r RECORDS_PER_SECOND");
    crcinit();
    tls_init();
    ensure_topic();
    parts = leaders(hosts, ports, PACED_PARTITIONS_MAX);
    if (parts > PACED_PARTITIONS_MAX) paced_fail("paced supports at most 64 partitions");
    for (int i = 0; i < parts; i++) {
        paced_connect(&all[i].producer, i, hosts[i], ports[i]);
        produce_req(&all[i].producer.tx, i, i);
        if (noconsumer) continue;
        paced_connect(&all[i].consumer, i, hosts[i], ports[i]);
        paced_fetch(&all[i].consumer);
    }
    prctl(PR_SET_TIMERSLACK, 1);
    meter_start();
    tstart = now_us() + 20000;
    while (paced_step(all, (uint64_t)(rate * dur / recs / parts)))
        if (now_us() > tstart + (dur + 60) * 1e6) paced_fail("the broker is more than 60 s behind");

    hist *acks = &paced_acknowledgements;
    char extra[200];
    snprintf(
        extra, sizeof extra, ",\"ack_ms\":{\"p50\":%.3f,\"p99\":%.3f,\"p9999\":%.3f,\"max\":%.3f}",
        hq(acks, .5), hq(acks, .99), hq(acks, .9999), acks->max / 1000.0);
    uint64_t records = acks->cnt * recs;
    report((now_us() - tstart) / 1e6, records, records * rsize, 0, noconsumer ? acks : &paced_deliveries, extra);
    return records ? 0 : 1;
}
