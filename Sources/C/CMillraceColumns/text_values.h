// Parses scalar values, and stores them in columns or in `ValueWriter`'s encoding.
//
// The readers work on a copy of the record that is followed by `PADDING` zeros, so they can load a
// block at any position. While `out` is at most `out_limit`, the output has room for the whole
// record and `PADDING` more bytes, and therefore for any one scalar value.
#pragma once
#include "text_blocks.h"

enum { PADDING = 64, LONG_TAG = 255, SHORT_BYTES_MAX = 126 };

typedef unsigned __int128 uint128;

/// The text of a number.
typedef struct {
    const uint8_t *start, *end;
    /// Without the sign and the point. It is valid unless `is_long`.
    uint64_t digits;
    size_t scale;
    bool is_negative;
    /// Whether it has an exponent or more than 19 digits.
    bool is_long;
} number;

extern const uint64_t millrace_text_powers[20];
bool millrace_text_parse_real(const number *text, bool is_float, double *value);
bool millrace_text_parse_decimal(const number *text, const field *f, __int128 *value);
bool millrace_text_parse_time(codec *c, const field *f, span text, int64_t *value);
bool millrace_text_read_json(codec *c, size_t count);
bool millrace_text_read_csv(codec *c, size_t count);

INLINE bool is_digit(uint8_t byte) { return (uint8_t)(byte - '0') <= 9; }

/// Appends the next digits to `value`, up to eight at a time, without a branch for each.
INLINE const uint8_t *scan_digits(const uint8_t *at, uint64_t *value) {
    for (;;) {
        uint64_t word = load_word(at) ^ 0x3030303030303030;
        uint64_t others = (word | (word + 0x7676767676767676)) & 0x8080808080808080;
        size_t count = others ? (size_t)__builtin_ctzll(others) / 8 : 8;
        if (count == 0) return at;

        word <<= 64 - 8 * count;
        word = (word * 10 + (word >> 8)) & 0x00FF00FF00FF00FF;
        word = (word * 100 + (word >> 16)) & 0x0000FFFF0000FFFF;
        *value = *value * millrace_text_powers[count] + (uint32_t)(word * 10000 + (word >> 32));
        at += count;
        if (count < 8) return at;
    }
}

/// Accepts the grammar of JSON.
INLINE bool scan_number(const uint8_t *at, bool allows_leading_zeros, number *found) {
    *found = (number){.start = at, .is_negative = *at == '-'};
    const uint8_t *first = at + found->is_negative;
    at = scan_digits(first, &found->digits);
    size_t whole = (size_t)(at - first);
    if (RARELY(whole == 0 || (!allows_leading_zeros & (*first == '0') & (whole > 1)))) return false;

    if (*at == '.') {
        first = at + 1;
        at = scan_digits(first, &found->digits);
        found->scale = (size_t)(at - first);
        if (RARELY(found->scale == 0)) return false;
    }
    found->is_long = whole + found->scale > 19;

    if (RARELY((*at | 0x20) == 'e')) {
        at += at[1] == '+' || at[1] == '-' ? 2 : 1;
        if (!is_digit(*at)) return false;
        while (is_digit(*at)) at++;
        found->is_long = true;
    }
    found->end = at;
    return true;
}

// The functions below append to the output if `encodes`, and otherwise set the field's column.

INLINE void put_null(codec *c, const field *f, bool encodes) {
    if (encodes) {
        *c->out++ = 0;
    } else if (f->nulls) {
        f->nulls[c->row] = true;
    }
}

INLINE void set_column(codec *c, const field *f, const void *value, size_t size) {
    if (!f->nulls) return;
    size_t row = c->row;
    f->nulls[row] = false;
    memcpy((uint8_t *)f->values + row * size, value, size);
}

INLINE size_t significant_bytes(uint64_t word) {
    return word ? 8 - (size_t)__builtin_clzll(word) / 8 : 0;
}

INLINE void encode_number(codec *c, const void *value, size_t size, size_t kept) {
    uint8_t *out = c->out;
    *out = (uint8_t)(kept + 1);
    memcpy(out + 1, value, size);
    c->out = out + 1 + kept;
}

INLINE void put_integer(codec *c, const field *f, int64_t value, bool encodes) {
    if (!encodes) return set_column(c, f, &value, 8);
    uint64_t zigzag = (uint64_t)value << 1 ^ (uint64_t)(value >> 63);
    encode_number(c, &zigzag, 8, significant_bytes(zigzag));
}

INLINE void put_real(codec *c, const field *f, double value, bool encodes) {
    if (!encodes) return set_column(c, f, &value, 8);
    encode_number(c, &value, 8, 8);
}

INLINE void put_decimal(codec *c, const field *f, __int128 value, bool encodes) {
    if (!encodes) return set_column(c, f, &value, 16);
    uint128 zigzag = (uint128)value << 1 ^ (uint128)(value >> 127);
    size_t high = significant_bytes((uint64_t)(zigzag >> 64));
    encode_number(c, &zigzag, 16, high ? 8 + high : significant_bytes((uint64_t)zigzag));
}

/// Starts a string or a nested value. The caller appends its bytes and then calls `end_bytes`.
INLINE uint8_t *begin_bytes(codec *c, bool encodes) { return c->out += encodes; }

/// Both the source and the output must have a block of room after the bytes.
INLINE void append_bytes(codec *c, const uint8_t *text, size_t count) {
    uint8_t *out = c->out;
    if (count <= 16) {
        memmove(out, text, 16);
    } else {
        memmove(out, text, count);
    }
    c->out = out + count;
}

INLINE void end_bytes(codec *c, const field *f, uint8_t *start, bool encodes) {
    size_t count = (size_t)(c->out - start);
    if (encodes && count <= SHORT_BYTES_MAX) {
        start[-1] = (uint8_t)(128 + count);
    } else if (encodes) {
        memmove(start + 4, start, count);
        start[-1] = LONG_TAG;
        memcpy(start, &count, 4);
        c->out += 4;
    } else if (f->nulls) {
        span *cell = (span *)f->values + c->row;
        f->nulls[c->row] = false;
        *cell = (span){start, count};
        c->cells[c->cell_count++] = cell;
    } else {
        c->out = start;
    }
}

INLINE bool to_integer(const number *text, int64_t highest, int64_t *value) {
    *value = (int64_t)(text->is_negative ? -text->digits : text->digits);
    return !text->is_long && !text->scale && text->digits <= (uint64_t)highest + text->is_negative;
}

/// Requires a field of a numeric kind.
INLINE bool put_number(codec *c, const field *f, const number *text, bool encodes) {
    if (f->kind == MILLRACE_TEXT_INTEGER) {
        int64_t value;
        if (RARELY(!to_integer(text, f->highest, &value))) return false;
        put_integer(c, f, value, encodes);
        return true;
    }

    // The copy lets an integer's text stay in registers.
    number copy = *text;
    if (f->kind == MILLRACE_TEXT_DECIMAL) {
        __int128 value;
        if (!millrace_text_parse_decimal(&copy, f, &value)) return false;
        put_decimal(c, f, value, encodes);
        return true;
    }

    double value;
    if (!millrace_text_parse_real(&copy, f->kind == MILLRACE_TEXT_FLOAT, &value)) return false;
    put_real(c, f, value, encodes);
    return true;
}

INLINE bool put_time(codec *c, const field *f, span text, bool encodes) {
    int64_t value;
    if (!millrace_text_parse_time(c, f, text, &value)) return false;
    put_integer(c, f, value, encodes);
    return true;
}
