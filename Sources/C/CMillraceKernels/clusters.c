// Nearest-center search. Each SIMD lane sums the squared differences to one center, in coordinate
// order. The faster expansion |x|^2 - 2 x.c + |c|^2 cannot separate the halves of a split cluster.
#include "dispatch.h"

enum { BLOCK = MR_CENTER_BLOCK, TILE = MR_ROW_TILE };

typedef struct {
    double distance;
    int32_t cluster;
} nearest;

void mr_pack_centers(const double *centers, int64_t count, int64_t dimensions, double *packed) {
    for (int64_t first = 0; first < count; first += BLOCK)
        for (int64_t j = 0; j < dimensions; j++)
            // The padding is infinitely far from every point.
            for (int64_t c = first; c < first + BLOCK; c++)
                *packed++ = c < count ? centers[c * dimensions + j] : INFINITY;
}

static nearest search_portable(const double *row, int64_t d, const double *packed, int64_t k) {
    nearest best = {INFINITY, 0};
    for (int64_t first = 0; first < k; first += BLOCK) {
        double sums[BLOCK] = {0};
        for (int64_t j = 0; j < d; j++, packed += BLOCK) {
            MR_UNROLL for (int c = 0; c < BLOCK; c++) {
                double difference = row[j] - packed[c];
                sums[c] += difference * difference;
            }
        }
        MR_UNROLL for (int c = 0; c < BLOCK; c++) {
            if (sums[c] < best.distance) best = (nearest){sums[c], (int32_t)(first + c)};
        }
    }
    return best;
}

#ifdef MR_AVX2
/// The smallest distance in each SIMD lane so far, and its center.
typedef struct {
    __m256d distance, cluster;
} candidates;

MR_AVX2 MR_INLINE candidates no_candidates(void) {
    return (candidates){_mm256_set1_pd(INFINITY), _mm256_setzero_pd()};
}

MR_AVX2 MR_INLINE void consider(candidates *best, __m256d distance, int64_t first) {
    __m256d cluster = _mm256_add_pd(_mm256_set1_pd((double)first), _mm256_setr_pd(0, 1, 2, 3));
    __m256d closer = _mm256_cmp_pd(distance, best->distance, _CMP_LT_OQ);
    best->distance = _mm256_blendv_pd(best->distance, distance, closer);
    best->cluster = _mm256_blendv_pd(best->cluster, cluster, closer);
}

MR_AVX2 MR_INLINE __m256d spread_minimum(__m256d x) {
    x = _mm256_min_pd(x, _mm256_permute2f128_pd(x, x, 1));
    return _mm256_min_pd(x, _mm256_permute_pd(x, 5));
}

MR_AVX2 MR_INLINE nearest choose(candidates best) {
    __m256d least = spread_minimum(best.distance);
    __m256d tied = _mm256_cmp_pd(best.distance, least, _CMP_EQ_OQ);
    __m256d first = spread_minimum(_mm256_blendv_pd(_mm256_set1_pd(INFINITY), best.cluster, tied));
    return (nearest){_mm256_cvtsd_f64(least), (int32_t)_mm256_cvtsd_f64(first)};
}

/// Compares `n` rows with `blocks` blocks of centers. Both are constants whose product is at most
/// TILE, so that the sums stay in registers.
MR_AVX2 MR_INLINE void compare(int n, int blocks, const double *rows, int64_t d,
                               const double *packed, int64_t first, candidates *best) {
    __m256d low[TILE], high[TILE];
    MR_UNROLL for (int i = 0; i < TILE; i++) low[i] = high[i] = _mm256_setzero_pd();
    for (int64_t j = 0; j < d; j++) {
        MR_UNROLL for (int i = 0; i < n * blocks; i++) {
            const double *centers = packed + (first + i / n * BLOCK) * d + j * BLOCK;
            __m256d x = _mm256_set1_pd(rows[i % n * d + j]);
            __m256d a = _mm256_sub_pd(x, _mm256_loadu_pd(centers));
            __m256d b = _mm256_sub_pd(x, _mm256_loadu_pd(centers + 4));
            low[i] = _mm256_fmadd_pd(a, a, low[i]);
            high[i] = _mm256_fmadd_pd(b, b, high[i]);
        }
    }
    MR_UNROLL for (int i = 0; i < n * blocks; i++) {
        consider(&best[i % n], low[i], first + i / n * BLOCK);
        consider(&best[i % n], high[i], first + i / n * BLOCK + 4);
    }
}

MR_AVX2 static void search_tile_avx2(const double *rows, int64_t d, const double *packed,
                                     int64_t k, nearest *found) {
    candidates best[TILE];
    for (int i = 0; i < TILE; i++) best[i] = no_candidates();
    for (int64_t first = 0; first < k; first += BLOCK)
        compare(TILE, 1, rows, d, packed, first, best);
    for (int i = 0; i < TILE; i++) found[i] = choose(best[i]);
}

MR_AVX2 static nearest search_avx2(const double *row, int64_t d, const double *packed, int64_t k) {
    candidates best = no_candidates();
    int64_t first = 0;
    for (; first + 3 * BLOCK < k; first += 4 * BLOCK) compare(1, 4, row, d, packed, first, &best);
    for (; first < k; first += BLOCK) compare(1, 1, row, d, packed, first, &best);
    return choose(best);
}
#endif

static void search(bool avx2, const double *rows, int64_t n, int64_t d, const double *packed,
                   int64_t k, nearest *found) {
#ifdef MR_AVX2
    if (avx2) {
        if (n == TILE) {
            search_tile_avx2(rows, d, packed, k, found);
        } else {
            for (int64_t i = 0; i < n; i++) found[i] = search_avx2(rows + i * d, d, packed, k);
        }
        return;
    }
#endif
    (void)avx2;
    for (int64_t i = 0; i < n; i++) found[i] = search_portable(rows + i * d, d, packed, k);
}

/// Writes the entries of `n` sparse rows into a matrix, or resets them to zero.
static void expand(mr_rows rows, int64_t first, int64_t n, bool reset, double *matrix) {
    for (int64_t i = 0; i < n; i++)
        for (int64_t at = rows.offsets[first + i]; at < rows.offsets[first + i + 1]; at++)
            matrix[i * rows.dimensions + rows.indices[at]] = reset ? 0 : rows.values[at];
}

static void add_row(const double *restrict row, int64_t d, double *restrict sums) {
    for (int64_t j = 0; j < d; j++) sums[j] += row[j];
}

double mr_assign_clusters(bool avx2, mr_rows rows, const double *packed, int64_t centers,
                          mr_assignment out, double *scratch) {
    const int64_t d = rows.dimensions;
    double total = 0;
    for (int64_t first = 0; first < rows.count; first += TILE) {
        const int64_t n = mr_min(TILE, rows.count - first);
        const double *tile = rows.offsets ? scratch : rows.values + first * d;
        nearest found[TILE];
        if (rows.offsets) expand(rows, first, n, false, scratch);
        search(avx2, tile, n, d, packed, centers, found);
        for (int64_t i = 0; i < n; i++) {
            total += found[i].distance;
            if (out.clusters) {
                out.clusters[first + i] = found[i].cluster;
                out.distances[first + i] = found[i].distance;
            }
            if (out.counts) {
                add_row(tile + i * d, d, out.sums + found[i].cluster * d);
                out.counts[found[i].cluster] += 1;
            }
        }
        if (rows.offsets) expand(rows, first, n, true, scratch);
    }
    return total;
}
