// probe: how long partitions stand still. A client of its own, so that no library's back-off is measured.
//
//   probe HOST:PORT[,HOST:PORT…] TOPIC
//
// It sends one record at a time to each partition of TOPIC, at most one a millisecond, acks=all. While a partition has no leader
// that answers, each node is asked for Metadata every 10 ms. On stdin: "mark" begins a window, "tell" prints what was seen since:
// {"gap_ms": [the longest time without an acknowledgement, a partition each], "acks": N, "errors": {"code": N},
//  "in_sync": the fewest replicas in sync of a partition, "leaders": […]}. One that is open still counts.
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

enum { NODES = 16, PARTITIONS = 4096, PENDING = 8192, METADATA = -1 };
static const double TICK = 0.001, ASK = 0.010, PATIENCE = 0.100, WATCH = 0.250;

typedef struct { int partition; uint32_t serial; } request;
typedef struct {
  int id, fd, isAsked;
  struct sockaddr_in address;
  double dialAt;
  request pending[PENDING];  // answers come in the order of requests
  unsigned first, end;
  uint8_t *in, *out;
  size_t inCount, inSize, outCount, outSize;
} node;
typedef struct {
  int leader, epoch, inSync;  // leader: an index of nodes; -1: none that answers
  uint32_t serial;            // of the request under way
  int isWaiting;
  double sentAt, ackedAt, gap;
} partition;

static node nodes[NODES];
static partition partitions[PARTITIONS];
static int nodeCount, partitionCount;
static const char *topic;
static uint8_t batch[256];
static size_t batchSize;
static long acks, errors[256];

static double now(void) { struct timespec t; clock_gettime(CLOCK_MONOTONIC, &t); return t.tv_sec + t.tv_nsec / 1e9; }

// ---------------------------------------------------------------- bytes
static uint8_t *put(uint8_t *p, uint64_t v, int size) { for (int i = size - 1; i >= 0; i--) *p++ = v >> (8 * i); return p; }
static uint8_t *putText(uint8_t *p, const char *s) { size_t n = strlen(s); p = put(p, n, 2); memcpy(p, s, n); return p + n; }
static int64_t get(const uint8_t **p, int size) {
  uint64_t v = 0;
  for (int i = 0; i < size; i++) v = v << 8 | *(*p)++;
  return size == 8 ? (int64_t)v : (int64_t)(v << (64 - 8 * size)) >> (64 - 8 * size);
}
static void skipText(const uint8_t **p) { int64_t n = get(p, 2); if (n > 0) *p += n; }

static void makeBatch(void) {
  uint8_t record[64], *r = record, *p = batch;
  *r++ = 0; *r++ = 0; *r++ = 0; *r++ = 1;                     // attributes, deltas, no key
  *r++ = 16; memcpy(r, "a record", 8); r += 8; *r++ = 0;      // value, no headers
  size_t size = r - record;
  p = put(p, 0, 8); p = put(p, 49 + 1 + size, 4); p = put(p, -1, 4); *p++ = 2;
  uint8_t *crcAt = p, *body = p + 4;
  p = put(body, 0, 2); p = put(p, 0, 4);                      // attributes, last offset delta
  uint64_t ms = (uint64_t)time(NULL) * 1000;
  p = put(p, ms, 8); p = put(p, ms, 8); p = put(p, -1, 8); p = put(p, -1, 2); p = put(p, -1, 4); p = put(p, 1, 4);
  *p++ = size * 2; memcpy(p, record, size); p += size;
  uint32_t crc = ~0u;
  for (uint8_t *b = body; b < p; b++) { crc ^= *b; for (int i = 0; i < 8; i++) crc = crc >> 1 ^ (crc & 1 ? 0x82f63b78 : 0); }
  put(crcAt, ~crc, 4);
  batchSize = p - batch;
}

// ---------------------------------------------------------------- connections
static void loseLeader(partition *p) { p->leader = -1; p->isWaiting = 0; }

static void hangUp(node *n) {
  if (n->fd >= 0) close(n->fd);
  n->fd = -1; n->first = n->end; n->inCount = n->outCount = 0; n->isAsked = 0; n->dialAt = now() + ASK;
  for (int i = 0; i < partitionCount; i++) if (partitions[i].leader == n - nodes) loseLeader(&partitions[i]);
}

static void dial(node *n) {
  int on = 1;
  n->fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
  setsockopt(n->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  if (connect(n->fd, (struct sockaddr *)&n->address, sizeof n->address) < 0 && errno != EINPROGRESS) hangUp(n);
}

static void flushOut(node *n) {
  if (!n->outCount) return;
  ssize_t sent = send(n->fd, n->out, n->outCount, MSG_NOSIGNAL);
  if (sent < 0) { if (errno != EAGAIN && errno != ENOTCONN) hangUp(n); return; }
  memmove(n->out, n->out + sent, n->outCount -= sent);
}

static void ask(node *n, int api, int version, const uint8_t *body, size_t size, int partition, uint32_t serial) {
  if (n->end - n->first == PENDING) return;
  uint8_t head[32], *p = put(head, 15 + size, 4);
  p = put(p, api, 2); p = put(p, version, 2); p = put(p, n->end, 4); p = putText(p, "probe");
  if (n->outCount + size + 32 > n->outSize) n->out = realloc(n->out, n->outSize = 2 * (n->outSize + size + 32));
  memcpy(n->out + n->outCount, head, p - head);
  memcpy(n->out + n->outCount + (p - head), body, size);
  n->outCount += p - head + size;
  n->pending[n->end++ % PENDING] = (request){partition, serial};
}

static void askMetadata(node *n) {
  uint8_t body[300], *p = put(body, 1, 4);
  p = putText(p, topic); *p++ = 0;
  ask(n, 3, 7, body, p - body, METADATA, 0);
  n->isAsked = 1;
}

static void produce(int index) {
  partition *it = &partitions[index];
  uint8_t body[700], *p = put(body, -1, 2);
  p = put(p, -1, 2); p = put(p, 30000, 4);                    // acks=all
  p = put(p, 1, 4); p = putText(p, topic); p = put(p, 1, 4); p = put(p, index, 4);
  p = put(p, batchSize, 4); memcpy(p, batch, batchSize); p += batchSize;
  it->isWaiting = 1; it->sentAt = now();
  ask(&nodes[it->leader], 0, 7, body, p - body, index, ++it->serial);
}

// ---------------------------------------------------------------- answers
static void tookMetadata(const uint8_t *p) {
  get(&p, 4);
  for (int64_t count = get(&p, 4); count > 0; count--) {
    int id = get(&p, 4); char host[256] = ""; int size = get(&p, 2);
    memcpy(host, p, size); p += size;
    int port = get(&p, 4); skipText(&p);
    for (int i = 0; i < nodeCount; i++) if (ntohs(nodes[i].address.sin_port) == port) nodes[i].id = id;
  }
  skipText(&p); get(&p, 4);
  if (get(&p, 4) < 1 || get(&p, 2)) return;                   // the topic is not known yet
  skipText(&p); get(&p, 1);
  int count = get(&p, 4);
  for (; count > 0; count--) {
    get(&p, 2);
    int index = get(&p, 4), leader = get(&p, 4), epoch = get(&p, 4), lists[3];
    for (int i = 0; i < 3; i++) { lists[i] = get(&p, 4); p += 4 * lists[i]; }
    if (index >= PARTITIONS) continue;
    partition *it = &partitions[index];
    if (index >= partitionCount) { partitionCount = index + 1; *it = (partition){.leader = -1, .epoch = -1, .ackedAt = now()}; }
    if (epoch < it->epoch) continue;                          // of a node that has heard less
    it->inSync = lists[1];
    int isLost = it->leader < 0 || (it->isWaiting && now() - it->sentAt > PATIENCE && epoch > it->epoch);
    if (!isLost || leader < 0) continue;
    for (int i = 0; i < nodeCount; i++) if (nodes[i].id == leader && nodes[i].fd >= 0) {
      it->leader = i; it->epoch = epoch; it->isWaiting = 0;
    }
  }
}

static void tookProduced(const uint8_t *p, request asked) {
  partition *it = &partitions[asked.partition];
  get(&p, 4); skipText(&p); get(&p, 4); get(&p, 4);
  int code = get(&p, 2);
  if (asked.serial != it->serial) return;                     // of a leader that was given up
  it->isWaiting = 0;
  if (code) { errors[code & 255]++; return loseLeader(it); }
  double time = now();
  if (time - it->ackedAt > it->gap) it->gap = time - it->ackedAt;
  it->ackedAt = time; acks++;
}

static void receive(node *n) {
  while (n->fd >= 0) {
    if (n->inSize - n->inCount < 65536) n->in = realloc(n->in, n->inSize = 2 * n->inSize + 65536);
    ssize_t got = recv(n->fd, n->in + n->inCount, n->inSize - n->inCount, 0);
    if (got < 0 && errno == EAGAIN) return;
    if (got <= 0) return hangUp(n);
    n->inCount += got;
    size_t at = 0;
    while (n->inCount - at >= 4) {
      const uint8_t *p = n->in + at;
      size_t size = get(&p, 4);
      if (n->inCount - at < 4 + size) break;
      request asked = n->pending[n->first++ % PENDING];
      if (asked.partition == METADATA) { n->isAsked = 0; tookMetadata(p + 4); } else tookProduced(p + 4, asked);
      at += 4 + size;
    }
    memmove(n->in, n->in + at, n->inCount -= at);
  }
}

// ---------------------------------------------------------------- windows
static void mark(void) {
  acks = 0; memset(errors, 0, sizeof errors);
  for (int i = 0; i < partitionCount; i++) partitions[i].gap = 0;
}

static void tell(void) {
  int inSync = partitionCount ? 99 : 0; const char *comma = "";
  printf("{\"gap_ms\": [");
  for (int i = 0; i < partitionCount; i++) {
    double open = now() - partitions[i].ackedAt;
    printf("%s%.1f", i ? ", " : "", 1000 * (open > partitions[i].gap ? open : partitions[i].gap));
    if (partitions[i].inSync < inSync) inSync = partitions[i].inSync;
  }
  printf("], \"acks\": %ld, \"in_sync\": %d, \"leaders\": [", acks, inSync);
  for (int i = 0; i < partitionCount; i++) printf("%s%d", i ? ", " : "", partitions[i].leader < 0 ? -1 : nodes[partitions[i].leader].id);
  printf("], \"errors\": {");
  for (int i = 0; i < 256; i++) if (errors[i]) { printf("%s\"%d\": %ld", comma, i, errors[i]); comma = ", "; }
  printf("}}\n"); fflush(stdout);
}

int main(int count, char **arguments) {
  if (count != 3) { fprintf(stderr, "usage: probe HOST:PORT[,HOST:PORT...] TOPIC\n"); return 64; }
  topic = arguments[2];
  for (char *at = strtok(arguments[1], ","); at && nodeCount < NODES; at = strtok(NULL, ",")) {
    char *colon = strrchr(at, ':'); node *n = &nodes[nodeCount++];
    if (!colon) { fprintf(stderr, "missing port in %s\n", at); return 64; }
    *colon = 0; n->id = n->fd = -1; n->address.sin_family = AF_INET; n->address.sin_port = htons(atoi(colon + 1));
    if (inet_pton(AF_INET, at, &n->address.sin_addr) != 1) {
      fprintf(stderr, "%s is not a valid IPv4 address\n", at);
      return 64;
    }
  }
  makeBatch();
  double askedAt = 0;
  while (1) {
    struct pollfd polled[NODES + 1] = {{.fd = 0, .events = POLLIN}};
    for (int i = 0; i < nodeCount; i++) {
      if (nodes[i].fd < 0 && now() >= nodes[i].dialAt) dial(&nodes[i]);
      polled[i + 1] = (struct pollfd){.fd = nodes[i].fd, .events = POLLIN | (nodes[i].outCount ? POLLOUT : 0)};
    }
    poll(polled, nodeCount + 1, 1);
    for (int i = 0; i < nodeCount; i++) if (nodes[i].fd >= 0 && polled[i + 1].revents) receive(&nodes[i]);
    double time = now(); int isLost = !partitionCount;
    for (int i = 0; i < partitionCount; i++) {
      partition *it = &partitions[i];
      if (it->leader >= 0 && !it->isWaiting && time - it->sentAt >= TICK) produce(i);
      isLost |= it->leader < 0 || (it->isWaiting && time - it->sentAt > PATIENCE);
    }
    if (time - askedAt >= (isLost ? ASK : WATCH)) {
      askedAt = time;
      for (int i = 0; i < nodeCount; i++) if (nodes[i].fd >= 0 && !nodes[i].isAsked) askMetadata(&nodes[i]);
    }
    for (int i = 0; i < nodeCount; i++) if (nodes[i].fd >= 0) flushOut(&nodes[i]);
    if (polled[0].revents) {
      char line[64]; ssize_t got = read(0, line, sizeof line);
      if (got <= 0) return 0;
      if (line[0] == 'm') mark(); else tell();
    }
  }
}
