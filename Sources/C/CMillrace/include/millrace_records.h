// The fast path of record validation (message format 2).
#pragma once
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/// The facts about a batch's records that a topic's rules depend on.
typedef struct {
    int64_t min_timestamp_delta;
    int64_t max_timestamp_delta;
    /// The index of the first record with the largest timestamp delta.
    int32_t max_timestamp_index;
    bool has_null_key;
} millrace_records_summary;

/// Returns true and fills `summary` if the bytes are exactly `count` well-formed records with the
/// offset deltas 0, 1, 2 and so on. Returns false otherwise, and if `count` is not positive.
bool millrace_summarize_records(
    const void *bytes, size_t length, int32_t count, millrace_records_summary *summary);
