#include "millrace_text.h"

/// Every position is stored and only a match keeps it, so no branch depends on the text.
static inline size_t find_in_range(const uint8_t *bytes, size_t start, size_t end, uint8_t byte,
                                   uint16_t *positions) {
    size_t count = 0;
    for (size_t at = start; at < end; at++) {
        positions[count] = (uint16_t)at;
        count += bytes[at] == byte;
    }
    return count;
}

size_t millrace_text_find_all_portable(const uint8_t *bytes, uint16_t length, uint8_t byte,
                                       uint16_t *positions) {
    return find_in_range(bytes, 0, length, byte, positions);
}

#if defined(__x86_64__)
#include <immintrin.h>

#define AVX2 __attribute__((target("avx2,bmi,popcnt")))

/// Returns a bit for each of 32 bytes that equals the byte in `pattern`.
AVX2 static inline uint64_t matching_bytes(const uint8_t *bytes, __m256i pattern) {
    __m256i block = _mm256_loadu_si256((const __m256i *)bytes);
    return (uint32_t)_mm256_movemask_epi8(_mm256_cmpeq_epi8(block, pattern));
}

AVX2 static size_t find_all_avx2(const uint8_t *bytes, size_t length, uint8_t byte,
                                 uint16_t *positions) {
    __m256i pattern = _mm256_set1_epi8((char)byte);
    size_t count = 0, at = 0;
    for (; length - at >= 64; at += 64) {
        uint64_t matches = matching_bytes(bytes + at, pattern);
        matches |= matching_bytes(bytes + at + 32, pattern) << 32;
        uint16_t *next = positions + count;
        count += (size_t)__builtin_popcountll(matches);
        // A fixed number of stores keeps the loop predictable. The surplus is overwritten later.
        for (; matches; next += MILLRACE_TEXT_SLACK) {
#pragma GCC unroll 16
            for (int i = 0; i < MILLRACE_TEXT_SLACK; i++) {
                next[i] = (uint16_t)(at + _tzcnt_u64(matches));
                matches &= matches - 1;
            }
        }
    }
    return count + find_in_range(bytes, at, length, byte, positions + count);
}
#endif

size_t millrace_text_find_all(const uint8_t *bytes, uint16_t length, uint8_t byte,
                              uint16_t *positions) {
#if defined(__x86_64__)
    if (__builtin_cpu_supports("avx2") && __builtin_cpu_supports("bmi")) {
        return find_all_avx2(bytes, length, byte, positions);
    }
#endif
    return millrace_text_find_all_portable(bytes, length, byte, positions);
}
