#include "parquet_assembly.h"

#include <stdlib.h>
#include <string.h>

#define INLINE static inline __attribute__((always_inline))

typedef millrace_assembly assembly;
typedef millrace_assembly_cursor cursor;
typedef millrace_assembly_node node;

enum {
    BYTES_TAG = 128,
    // From this length on, four bytes with the length follow the tag.
    LONG_BYTES = 127,
    // Comparing all pairs of this many keys is faster than hashing them.
    SMALL_MAP = 16,
};

static __attribute__((noinline)) void grow(assembly *self, size_t size) {
    self->capacity = 2 * self->count + size + 1024;
    self->bytes = realloc(self->bytes, self->capacity);
    if (!self->bytes) abort();
}

INLINE uint8_t *reserve(assembly *self, size_t size) {
    if (self->count + size > self->capacity) grow(self, size);
    return self->bytes + self->count;
}

INLINE void append_byte(assembly *self, uint8_t byte) {
    *reserve(self, 1) = byte;
    self->count++;
}

INLINE void append_word(assembly *self, uint64_t word, size_t size) {
    uint8_t *target = reserve(self, 9);
    self->count += size + 1;
    target[0] = (uint8_t)(size + 1);
    memcpy(target + 1, &word, 8);
}

INLINE size_t significant_bytes(uint64_t word) {
    return (size_t)(8 - __builtin_clzll(word | 1) / 8 - (word == 0));
}

static void append_decimal(assembly *self, __int128 value) {
    unsigned __int128 zigzag = (unsigned __int128)value << 1 ^ (unsigned __int128)(value >> 127);
    uint64_t high = (uint64_t)(zigzag >> 64);
    size_t size = high ? 8 + significant_bytes(high) : significant_bytes((uint64_t)zigzag);

    uint8_t *target = reserve(self, 17);
    self->count += size + 1;
    target[0] = (uint8_t)(size + 1);
    memcpy(target + 1, &zigzag, 16);
}

// Returns the size of the header.
INLINE size_t write_length(uint8_t *target, size_t length) {
    target[0] = (uint8_t)(BYTES_TAG + (length < LONG_BYTES ? length : LONG_BYTES));
    if (length < LONG_BYTES) return 1;
    memcpy(target + 1, &(uint32_t){(uint32_t)length}, 4);
    return 5;
}

INLINE void append_leaf(assembly *self, const node *field, cursor *source) {
    size_t index = source->index++;
    if (source->nulls[index]) {
        if (source->has_failures) {
            self->notify(self->context, MILLRACE_ASSEMBLY_FAILED_VALUE, field->first_cursor);
        }
        append_byte(self, 0);
    } else if (field->kind == MILLRACE_ASSEMBLY_BYTES) {
        millrace_page_bytes text = ((const millrace_page_bytes *)source->values)[index];
        uint8_t *target = reserve(self, text.count + 5);
        size_t header = write_length(target, text.count);
        self->count += header + text.count;
        if (text.count > 0) memcpy(target + header, text.start, text.count);
    } else if (field->kind == MILLRACE_ASSEMBLY_INTEGER) {
        int64_t value = ((const int64_t *)source->values)[index];
        uint64_t zigzag = (uint64_t)value << 1 ^ (uint64_t)(value >> 63);
        append_word(self, zigzag, significant_bytes(zigzag));
    } else if (field->kind == MILLRACE_ASSEMBLY_REAL) {
        double value = ((const double *)source->values)[index];
        uint64_t bits;
        memcpy(&bits, &value, 8);
        append_word(self, value != value ? UINT64_C(0x7ff8) << 48 : bits, 8);
    } else {
        append_decimal(self, ((const __int128 *)source->values)[index]);
    }
}

// Whether the row group has another entry.
INLINE bool has_entry(assembly *self, cursor *source) {
    if (source->index < source->count) return true;
    self->notify(self->context, MILLRACE_ASSEMBLY_REFILL, (size_t)(source - self->cursors));
    return source->index < source->count;
}

INLINE bool is_at_level(assembly *self, cursor *source, uint32_t level) {
    return has_entry(self, source) && source->repetitions[source->index] == level;
}

static bool fail(assembly *self, millrace_assembly_event event, size_t subject) {
    self->notify(self->context, event, subject);
    return false;
}

// Takes the one entry that each leaf has for a null or an empty value.
static bool skip_entries(assembly *self, const node *field, uint32_t definition, uint32_t level) {
    for (size_t index = field->first_cursor; index < field->cursor_end; index++) {
        cursor *source = self->cursors + index;
        if (!is_at_level(self, source, level) || source->definitions[source->index] != definition) {
            return fail(self, MILLRACE_ASSEMBLY_INCONSISTENT, index);
        }
        source->index++;
    }
    return true;
}

static bool append_nested(assembly *self, const node *field, uint32_t level);

// `level` is the repetition level of the value's first entries. `floor` is the definition level of
// its parent, which is not null.
INLINE bool append_value(assembly *self, const node *field, uint32_t level, uint32_t floor) {
    if (field->kind == MILLRACE_ASSEMBLY_MISSING) {
        append_byte(self, 0);
        return true;
    }
    cursor *first = self->cursors + field->first_cursor;
    if (!is_at_level(self, first, level) || first->definitions[first->index] < floor) {
        return fail(self, MILLRACE_ASSEMBLY_INCONSISTENT, field->first_cursor);
    }
    if (field->kind > MILLRACE_ASSEMBLY_BYTES) return append_nested(self, field, level);
    append_leaf(self, field, first);
    return true;
}

INLINE bool check_size(assembly *self, const node *field, size_t start) {
    return self->count - start <= self->value_bytes_max
        || fail(self, MILLRACE_ASSEMBLY_TOO_LARGE, (size_t)(field - self->nodes));
}

static bool append_fields(assembly *self, const node *row, uint32_t level) {
    size_t start = self->count;
    for (const node *part = row + 1; part <= row + row->descendants; part += part->descendants + 1) {
        if (!append_value(self, part, level, row->definition)) return false;
    }

    if (row->kind == MILLRACE_ASSEMBLY_EMPTY_ROW) {
        cursor *other = self->cursors + row->first_cursor;
        do {
            other->index++;
        } while (has_entry(self, other) && other->repetitions[other->index] > row->repetition);
    }
    return check_size(self, row, start);
}

static bool append_elements(assembly *self, const node *list, uint32_t level) {
    size_t start = self->count;
    cursor *first = self->cursors + list->first_cursor;
    do {
        if (!append_value(self, list + 1, level, list->definition + 1)) return false;
        if (!check_size(self, list, start)) return false;
        level = list->repetition + 1;
    } while (is_at_level(self, first, level));
    return true;
}

static __attribute__((noinline)) bool append_entries(
    assembly *self, const node *map, uint32_t level) {
    const node *key = map + 1;
    const node *value = key + key->descendants + 1;
    size_t start = self->count;
    size_t key_starts[SMALL_MAP];
    size_t key_count = 0;
    bool may_repeat = false;

    do {
        size_t key_start = self->count;
        if (!append_value(self, key, level, map->definition + 1)) return false;

        // No encoded value is a prefix of another.
        const uint8_t *bytes = self->bytes + key_start;
        may_repeat |= key_count == SMALL_MAP;
        for (size_t index = 0; index < key_count && !may_repeat; index++) {
            const uint8_t *other = self->bytes + key_starts[index];
            may_repeat = *other == *bytes && memcmp(other, bytes, self->count - key_start) == 0;
        }
        if (!may_repeat) key_starts[key_count++] = key_start;

        if (!append_value(self, value, level, map->definition + 1)) return false;
        if (self->bytes[key_start] == 0) {
            self->notify(self->context, MILLRACE_ASSEMBLY_NULL_KEY, (size_t)(map - self->nodes));
        }
        if (!check_size(self, map, start)) return false;
        level = map->repetition + 1;
    } while (is_at_level(self, self->cursors + map->first_cursor, level));

    if (may_repeat) self->notify(self->context, MILLRACE_ASSEMBLY_KEYS_MAY_REPEAT, start);
    return true;
}

static bool append_nested(assembly *self, const node *field, uint32_t level) {
    const cursor *first = self->cursors + field->first_cursor;
    uint32_t definition = first->definitions[first->index];
    bool is_null = definition < field->definition;
    bool is_row = field->kind < MILLRACE_ASSEMBLY_LIST;

    append_byte(self, is_null ? 0 : BYTES_TAG);
    if (is_null || (!is_row && definition == field->definition)) {
        return skip_entries(self, field, definition, level);
    }

    size_t start = self->count;
    bool is_complete = is_row ? append_fields(self, field, level)
        : field->kind == MILLRACE_ASSEMBLY_LIST ? append_elements(self, field, level)
        : append_entries(self, field, level);
    if (!is_complete) return false;

    size_t length = self->count - start;
    if (length >= LONG_BYTES) {
        reserve(self, 4);
        memmove(self->bytes + start + 4, self->bytes + start, length);
        self->count += 4;
    }
    write_length(self->bytes + start - 1, length);
    return true;
}

size_t millrace_assemble(assembly *self, size_t limit) {
    const node *end = self->nodes + self->node_count;
    size_t rows = 0;
    self->count = 0;

    // The output can move, so the values first have offsets instead of addresses.
    for (; rows < limit && self->count <= self->batch_bytes_max; rows++) {
        self->row = rows;
        for (const node *field = self->nodes; field < end; field += field->descendants + 1) {
            size_t start = self->count;
            if (!append_value(self, field, 0, 0)) return 0;

            uint8_t tag = self->bytes[start];
            field->nulls[rows] = tag < BYTES_TAG;
            if (!field->strings) continue;
            start += tag == BYTES_TAG + LONG_BYTES ? 5 : 1;
            ((millrace_page_bytes *)field->strings)[rows] =
                (millrace_page_bytes){(const uint8_t *)start, self->count - start};
        }
    }

    const uint8_t *bytes = self->bytes;
    for (const node *field = self->nodes; field < end; field += field->descendants + 1) {
        millrace_page_bytes *values = field->strings;
        for (size_t row = 0; values && row < rows; row++) {
            values[row].start = bytes + (size_t)values[row].start;
        }
    }
    return rows;
}
