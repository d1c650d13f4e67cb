#include "millrace_records.h"

#define INLINE static inline __attribute__((always_inline))
#define LIKELY(condition) __builtin_expect(!!(condition), 1)

// Varints stay in their zigzag form where possible: an odd value is negative, and an even value is
// twice the number.
typedef struct {
    const uint8_t *next;
    const uint8_t *end;
} cursor;

/// Reads a varint of at most `bits` bits.
INLINE bool read_varint(cursor *in, int bits, uint64_t *value) {
    if (!LIKELY(in->next < in->end)) return false;
    uint64_t byte = *in->next++;
    *value = byte;
    if (byte < 0x80) return true;
    if (!LIKELY(in->next < in->end)) return false;
    byte = *in->next++;
    *value += (byte << 7) - 0x80;
    for (int shift = 14; !LIKELY(byte < 0x80); shift += 7) {
        if (in->next == in->end) return false;
        byte = *in->next++;
        if (bits - shift < 7 && byte >> (bits - shift)) return false;
        // The subtraction clears the continuation bit of the previous byte.
        *value += (byte - 1) << shift;
    }
    return true;
}

/// Skips a length and that many bytes. A negative length means null and sets bit 0 of `nulls`.
INLINE bool skip_field(cursor *in, uint64_t *nulls) {
    uint64_t length;
    if (!read_varint(in, 32, &length)) return false;
    *nulls |= length;
    if (length & 1) return true;
    if (!LIKELY(length / 2 <= (size_t)(in->end - in->next))) return false;
    in->next += length / 2;
    return true;
}

INLINE bool skip_headers(cursor *in) {
    if (LIKELY(in->next + 1 == in->end)) return *in->next++ == 0;
    uint64_t count, null_names = 0, null_values = 0;
    if (!read_varint(in, 32, &count) || count & 1) return false;
    for (count /= 2; count > 0; count--)
        if (!skip_field(in, &null_names) || !skip_field(in, &null_values)) return false;
    return !(null_names & 1);
}

bool millrace_summarize_records(
    const void *bytes, size_t length, int32_t count, millrace_records_summary *summary) {
    if (count <= 0 || length == 0) return false;
    cursor batch = {bytes, (const uint8_t *)bytes + length};
    int64_t min_delta = INT64_MAX, max_delta = INT64_MIN;
    uint64_t max_index = 0, null_keys = 0, null_values = 0, previous_delta = 0;
    for (uint64_t index = 0; index < (uint64_t)count; index++) {
        uint64_t size, timestamp_delta, offset_delta;
        if (!read_varint(&batch, 32, &size) || size & 1) return false;
        size /= 2;
        if (size == 0 || size > (size_t)(batch.end - batch.next)) return false;
        // The first byte holds the record's attributes, which are unused.
        cursor record = {batch.next + 1, batch.next + size};
        batch.next = record.end;

        if (!read_varint(&record, 64, &timestamp_delta)) return false;
        if (!read_varint(&record, 32, &offset_delta) || offset_delta != 2 * index) return false;
        if (!skip_field(&record, &null_keys) || !skip_field(&record, &null_values)) return false;
        if (!skip_headers(&record) || record.next != record.end) return false;

        // Timestamps are in milliseconds, so most records have that of the previous record.
        if (LIKELY(timestamp_delta == previous_delta && index > 0)) continue;
        previous_delta = timestamp_delta;
        int64_t delta = (int64_t)(timestamp_delta >> 1) ^ -(int64_t)(timestamp_delta & 1);
        if (delta < min_delta) min_delta = delta;
        if (delta > max_delta) {
            max_delta = delta;
            max_index = index;
        }
    }
    *summary = (millrace_records_summary){min_delta, max_delta, (int32_t)max_index, null_keys & 1};
    return batch.next == batch.end;
}
