// The durable mode of nullbroker.c, which the variable SYNC selects. It syncs as Millrace does: a small batch is also copied
// to a prewritten journal, a large one syncs its segment, and the responses to all requests of a round wait for one sync.
enum { JOURNAL_BYTES = 32 << 20, LARGE_BATCH_BYTES = 256 << 10 };

static int journal = -1, has_large_batch;
static char *journal_queue;
static size_t journal_queued, journal_position;

static void journal_open(const char *segment) {
    char path[4096];
    snprintf(path, sizeof path, "%s-journal", segment);
    journal = open(path, O_CREAT | O_WRONLY | O_TRUNC, 0644);
    journal_queue = calloc(1, JOURNAL_BYTES);
    if (journal < 0 || write(journal, journal_queue, JOURNAL_BYTES) != JOURNAL_BYTES || fsync(journal) || unlink(path))
        perror(path), exit(1);
}

static void journal_add(const void *batch, size_t size) {
    if (journal < 0) return;
    if (size >= LARGE_BATCH_BYTES || journal_queued + size > JOURNAL_BYTES) {
        has_large_batch = 1;
        return;
    }
    memcpy(journal_queue + journal_queued, batch, size);
    journal_queued += size;
}

/// Makes all batches durable. When the journal starts over, another thread syncs the segment.
static void journal_sync(int segment) {
    if (has_large_batch) {
        if (fdatasync(segment)) perror("segment"), exit(1);
    } else if (journal_queued) {
        if (journal_position + journal_queued > JOURNAL_BYTES) {
            pthread_t thread;
            if (pthread_create(&thread, NULL, segment_finish, (void *)(intptr_t)dup(segment))) perror("thread"), exit(1);
            pthread_detach(thread);
            journal_position = 0;
        }
        if (pwrite(journal, journal_queue, journal_queued, journal_position) != (ssize_t)journal_queued || fdatasync(journal))
            perror("journal"), exit(1);
        journal_position += journal_queued;
    }
    has_large_batch = journal_queued = 0;
}
