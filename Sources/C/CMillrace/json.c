#include "millrace_json.h"

#include <stdbool.h>
#include <string.h>

static inline bool is_plain(uint8_t byte) {
    return byte >= 0x20 && byte < 0x80 && byte != '"' && byte != '\\';
}

size_t millrace_json_plain_prefix_portable(const uint8_t *bytes, size_t length) {
    const uint64_t ones = 0x0101010101010101;
    size_t at = 0;
    for (; length - at >= 8; at += 8) {
        uint64_t word;
        memcpy(&word, bytes + at, 8);
        // Flipping bit 1 turns a quote into a space, so one subtraction finds both it and the
        // control characters.
        uint64_t low = (word ^ ones * 2) - ones * 0x21;
        uint64_t backslashes = (word ^ ones * '\\') - ones;
        if ((word | low | backslashes) & ones * 0x80) break;
    }
    while (at < length && is_plain(bytes[at])) at++;
    return at;
}

#if defined(__x86_64__)
#include <immintrin.h>

/// Returns a bit for each of 32 bytes that is not plain.
__attribute__((target("avx2"))) static inline uint32_t special_bytes(const uint8_t *bytes) {
    __m256i block = _mm256_loadu_si256((const __m256i *)bytes);
    // The comparison is signed, so it also matches the bytes above 0x7F.
    __m256i low = _mm256_cmpgt_epi8(_mm256_set1_epi8(0x20), block);
    __m256i quotes = _mm256_cmpeq_epi8(block, _mm256_set1_epi8('"'));
    __m256i backslashes = _mm256_cmpeq_epi8(block, _mm256_set1_epi8('\\'));
    return (uint32_t)_mm256_movemask_epi8(
        _mm256_or_si256(low, _mm256_or_si256(quotes, backslashes)));
}

/// Requires at least 32 bytes.
__attribute__((target("avx2"))) static size_t plain_prefix_avx2(const uint8_t *bytes,
                                                                size_t length) {
    size_t last = length - 32;
    for (size_t at = 0; at < last; at += 32) {
        uint32_t special = special_bytes(bytes + at);
        if (special) return at + (size_t)__builtin_ctz(special);
    }
    // The last block overlaps the previous one, so that no load passes the end.
    uint32_t special = special_bytes(bytes + last);
    return special ? last + (size_t)__builtin_ctz(special) : length;
}
#endif

size_t millrace_json_plain_prefix(const uint8_t *bytes, size_t length) {
#if defined(__x86_64__)
    if (length >= 32 && __builtin_cpu_supports("avx2")) return plain_prefix_avx2(bytes, length);
#endif
    return millrace_json_plain_prefix_portable(bytes, length);
}
