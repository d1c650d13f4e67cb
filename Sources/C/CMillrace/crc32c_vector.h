// Part of crc32c.c: CRC-32C with VPCLMULQDQ and the CRC32 instruction at the same time.
//
// The two instructions run on different execution units. Each chunk is therefore split into a first
// half, which is folded with carry-less multiplication, and four streams for CRC32.
#include <immintrin.h>

#define VECTOR __attribute__((target("avx2,vpclmulqdq,pclmul,sse4.2")))
#define STREAMS 4
#define STREAM_BYTES 1024
#define FOLDED_BYTES (STREAMS * STREAM_BYTES)
#define CHUNK_BYTES (2 * FOLDED_BYTES)
/// Each step folds four 32-byte registers, and advances each stream by 32 bytes.
#define STEP_BYTES 128

static int use_vectors;
static shift_table shift_stream;
/// The factors that move both halves of a 16-byte value forward by 128, 32 and 16 bytes.
static uint64_t fold_step[2], fold_32[2], fold_16[2];

/// x to the power of `exponent`, modulo the polynomial, with its bits reversed.
static uint32_t power_of_x(int exponent) {
    uint32_t power = 0x80000000u;
    while (exponent--) power = (power >> 1) ^ ((power & 1) ? POLYNOMIAL : 0);
    return power;
}

static void make_fold(uint64_t factors[2], int bytes) {
    factors[0] = power_of_x(8 * bytes + 31);
    factors[1] = power_of_x(8 * bytes - 33);
}

static void prepare_vectors(void) {
    make_shift(shift_stream, STREAM_BYTES);
    make_fold(fold_step, STEP_BYTES);
    make_fold(fold_32, 32);
    make_fold(fold_16, 16);
    use_vectors = __builtin_cpu_supports("avx2") && __builtin_cpu_supports("vpclmulqdq");
}

VECTOR static inline __m256i load_vector(const uint8_t *p) {
    return _mm256_loadu_si256((const __m256i *)p);
}

/// Moves `value` forward by the distance of `factors`, and adds `next`.
VECTOR static inline __m256i fold(__m256i value, const uint64_t factors[2], __m256i next) {
    __m256i both = _mm256_broadcastsi128_si256(_mm_loadu_si128((const __m128i *)factors));
    return _mm256_clmulepi64_epi128(value, both, 0x00) ^
        _mm256_clmulepi64_epi128(value, both, 0x11) ^ next;
}

VECTOR static inline uint32_t vector_chunk(uint32_t crc, const uint8_t *p) {
    __m256i sums[4];
    uint64_t streams[STREAMS] = {0};
#pragma GCC unroll 4
    for (int i = 0; i < 4; i++) sums[i] = load_vector(p + 32 * i);
    sums[0] ^= _mm256_set_epi64x(0, 0, 0, crc);
    for (size_t step = 0; step < FOLDED_BYTES / STEP_BYTES; step++) {
        const uint8_t *words = p + FOLDED_BYTES + 32 * step;
#pragma GCC unroll 4
        for (int i = 0; i < 4; i++) {
            if (step > 0)
                sums[i] = fold(sums[i], fold_step, load_vector(p + STEP_BYTES * step + 32 * i));
#pragma GCC unroll 4
            for (int s = 0; s < STREAMS; s++)
                streams[s] = STEP8(streams[s], load(words + s * STREAM_BYTES + 8 * i));
        }
    }
    __m256i sum = sums[0];
#pragma GCC unroll 4
    for (int i = 1; i < 4; i++) sum = fold(sum, fold_32, sums[i]);
    sum = fold(sum, fold_16, _mm256_permute2x128_si256(sum, sum, 1));
    crc = (uint32_t)STEP8(STEP8(0, _mm256_extract_epi64(sum, 0)), _mm256_extract_epi64(sum, 1));
#pragma GCC unroll 4
    for (int s = 0; s < STREAMS; s++) crc = shift(shift_stream, crc) ^ (uint32_t)streams[s];
    return crc;
}

/// Consumes all whole chunks.
VECTOR static uint32_t vector_chunks(uint32_t crc, const uint8_t **bytes, size_t *length) {
    for (; *length >= CHUNK_BYTES; *length -= CHUNK_BYTES, *bytes += CHUNK_BYTES)
        crc = vector_chunk(crc, *bytes);
    return crc;
}
