// Gradients of linear and logistic regression. Rows are processed in blocks that fit in the cache:
// first all margins, then all residuals, then all updates. The rows of a phase are independent, so
// the CPU overlaps them.
#include "dispatch.h"

enum { BLOCK_ROWS = 32, BLOCK_VALUES = 2048 };

/// Computes the dot products of `n` rows, starting at `first`, with the weights.
typedef void margins_function(mr_rows rows, int64_t first, int64_t n, const double *w,
                              double *margins);
/// Adds those rows, multiplied by their residuals, to the gradient.
typedef void update_function(mr_rows rows, int64_t first, int64_t n, const double *residuals,
                             double *gradient);

double mr_sigmoid(double x) { return 1 / (1 + exp(-x)); }

static void margins_sparse(mr_rows rows, int64_t first, int64_t n, const double *w,
                           double *margins) {
    for (int64_t i = 0; i < n; i++) {
        int64_t at = rows.offsets[first + i], end = rows.offsets[first + i + 1];
        double even = 0, odd = 0;
        for (; at + 2 <= end; at += 2) {
            even += rows.values[at] * w[rows.indices[at]];
            odd += rows.values[at + 1] * w[rows.indices[at + 1]];
        }
        if (at < end) even += rows.values[at] * w[rows.indices[at]];
        margins[i] = even + odd;
    }
}

static void update_sparse(mr_rows rows, int64_t first, int64_t n, const double *residuals,
                          double *restrict gradient) {
    for (int64_t i = 0; i < n; i++) {
        int64_t at = rows.offsets[first + i], end = rows.offsets[first + i + 1];
        const double residual = residuals[i];
        for (; at + 2 <= end; at += 2) {
            gradient[rows.indices[at]] += residual * rows.values[at];
            gradient[rows.indices[at + 1]] += residual * rows.values[at + 1];
        }
        if (at < end) gradient[rows.indices[at]] += residual * rows.values[at];
    }
}

static void margins_portable(mr_rows rows, int64_t first, int64_t n, const double *w,
                             double *margins) {
    const int64_t d = rows.dimensions;
    for (int64_t i = 0; i < n; i++) {
        const double *x = rows.values + (first + i) * d;
        double sums[4] = {0};
        int64_t j = 0;
        for (; j + 4 <= d; j += 4) {
            MR_UNROLL for (int lane = 0; lane < 4; lane++) sums[lane] += x[j + lane] * w[j + lane];
        }
        for (; j < d; j++) sums[0] += x[j] * w[j];
        margins[i] = (sums[0] + sums[1]) + (sums[2] + sums[3]);
    }
}

static void update_portable(mr_rows rows, int64_t first, int64_t n, const double *residuals,
                            double *restrict gradient) {
    const int64_t d = rows.dimensions;
    for (int64_t i = 0; i < n; i++) {
        const double *x = rows.values + (first + i) * d;
        for (int64_t j = 0; j < d; j++) gradient[j] += residuals[i] * x[j];
    }
}

#ifdef MR_AVX2
/// Computes the margins of `n` dense rows; `n` is a constant of at most 4.
MR_AVX2 MR_INLINE void dense_margins(int n, const double *x, int64_t d, const double *w,
                                     double *margins) {
    __m256d sums[4];
    MR_UNROLL for (int i = 0; i < n; i++) sums[i] = _mm256_setzero_pd();
    int64_t j = 0;
    for (; j + 4 <= d; j += 4) {
        __m256d weights = _mm256_loadu_pd(w + j);
        MR_UNROLL for (int i = 0; i < n; i++)
            sums[i] = _mm256_fmadd_pd(_mm256_loadu_pd(x + i * d + j), weights, sums[i]);
    }
    MR_UNROLL for (int i = 0; i < n; i++) {
        double sum = (sums[i][0] + sums[i][2]) + (sums[i][1] + sums[i][3]);
        for (int64_t rest = j; rest < d; rest++) sum += x[i * d + rest] * w[rest];
        margins[i] = sum;
    }
}

/// Adds multiples of `n` dense rows to the gradient; `n` is a constant of at most 4.
MR_AVX2 MR_INLINE void dense_update(int n, const double *x, int64_t d, const double *residuals,
                                    double *restrict gradient) {
    int64_t j = 0;
    for (; j + 4 <= d; j += 4) {
        __m256d sum = _mm256_loadu_pd(gradient + j);
        MR_UNROLL for (int i = 0; i < n; i++) {
            __m256d row = _mm256_loadu_pd(x + i * d + j);
            sum = _mm256_fmadd_pd(_mm256_set1_pd(residuals[i]), row, sum);
        }
        _mm256_storeu_pd(gradient + j, sum);
    }
    for (; j < d; j++) {
        MR_UNROLL for (int i = 0; i < n; i++) gradient[j] += residuals[i] * x[i * d + j];
    }
}

MR_AVX2 static void margins_avx2(mr_rows rows, int64_t first, int64_t n, const double *w,
                                 double *margins) {
    const int64_t d = rows.dimensions;
    int64_t i = 0;
    for (; i + 4 <= n; i += 4) dense_margins(4, rows.values + (first + i) * d, d, w, margins + i);
    for (; i < n; i++) dense_margins(1, rows.values + (first + i) * d, d, w, margins + i);
}

MR_AVX2 static void update_avx2(mr_rows rows, int64_t first, int64_t n, const double *residuals,
                                double *restrict gradient) {
    const int64_t d = rows.dimensions;
    int64_t i = 0;
    for (; i + 4 <= n; i += 4)
        dense_update(4, rows.values + (first + i) * d, d, residuals + i, gradient);
    for (; i < n; i++) dense_update(1, rows.values + (first + i) * d, d, residuals + i, gradient);
}

/// Loads four elements by index. On many CPUs this is faster than the gather instruction.
MR_AVX2 MR_INLINE __m256d load_indexed(const double *base, const int32_t *indices) {
    return _mm256_setr_pd(base[indices[0]], base[indices[1]], base[indices[2]], base[indices[3]]);
}

MR_AVX2 static void margins_sparse_avx2(mr_rows rows, int64_t first, int64_t n, const double *w,
                                        double *margins) {
    for (int64_t i = 0; i < n; i++) {
        int64_t at = rows.offsets[first + i], end = rows.offsets[first + i + 1];
        __m256d sums = _mm256_setzero_pd();
        for (; at + 4 <= end; at += 4) {
            __m256d values = _mm256_loadu_pd(rows.values + at);
            sums = _mm256_fmadd_pd(values, load_indexed(w, rows.indices + at), sums);
        }
        double sum = (sums[0] + sums[2]) + (sums[1] + sums[3]);
        for (; at < end; at++) sum += rows.values[at] * w[rows.indices[at]];
        margins[i] = sum;
    }
}

MR_AVX2 static void update_sparse_avx2(mr_rows rows, int64_t first, int64_t n,
                                       const double *residuals, double *restrict gradient) {
    for (int64_t i = 0; i < n; i++) {
        int64_t at = rows.offsets[first + i], end = rows.offsets[first + i + 1];
        const __m256d residual = _mm256_set1_pd(residuals[i]);
        // The indices of a row are distinct, so four updates cannot overlap.
        for (; at + 4 <= end; at += 4) {
            const int32_t *indices = rows.indices + at;
            __m256d values = _mm256_loadu_pd(rows.values + at);
            __m256d sums = _mm256_fmadd_pd(values, residual, load_indexed(gradient, indices));
            MR_UNROLL for (int lane = 0; lane < 4; lane++) gradient[indices[lane]] = sums[lane];
        }
        for (; at < end; at++) gradient[rows.indices[at]] += residuals[i] * rows.values[at];
    }
}
#else
#define margins_sparse_avx2 margins_sparse
#define update_sparse_avx2 update_sparse
#define margins_avx2 margins_portable
#define update_avx2 update_portable
#endif

double mr_add_gradient(bool avx2, mr_rows rows, const double *labels, const double *weights,
                       double intercept, bool logistic, double *gradient) {
    margins_function *margins = avx2 ? margins_avx2 : margins_portable;
    update_function *update = avx2 ? update_avx2 : update_portable;
    if (rows.offsets) {
        margins = avx2 ? margins_sparse_avx2 : margins_sparse;
        update = avx2 ? update_sparse_avx2 : update_sparse;
    }
    int64_t block = BLOCK_ROWS;
    while (!rows.offsets && block > 4 && block * rows.dimensions > BLOCK_VALUES) block /= 2;
    double total = 0, residuals[BLOCK_ROWS];
    for (int64_t first = 0; first < rows.count; first += block) {
        const int64_t n = mr_min(block, rows.count - first);
        margins(rows, first, n, weights, residuals);
        for (int64_t i = 0; i < n; i++) {
            const double margin = residuals[i] + intercept;
            residuals[i] = (logistic ? mr_sigmoid(margin) : margin) - labels[first + i];
            total += residuals[i];
        }
        update(rows, first, n, residuals, gradient);
    }
    return total;
}
