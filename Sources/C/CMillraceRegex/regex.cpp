#include "millrace_regex.h"

#include <re2/re2.h>

#include <cstring>
#include <vector>

struct millrace_regex {
    RE2 program;
    explicit millrace_regex(re2::StringPiece pattern) : program(pattern, RE2::Quiet) {}
};

// RE2 tells an empty match from no match by its address, so an empty text needs one.
static re2::StringPiece piece(const uint8_t *bytes, size_t length) {
    return {bytes ? reinterpret_cast<const char *>(bytes) : "", length};
}

millrace_regex *millrace_regex_compile(const uint8_t *pattern, size_t length) {
    return new millrace_regex(piece(pattern, length));
}

void millrace_regex_free(millrace_regex *regex) { delete regex; }

const char *millrace_regex_error(const millrace_regex *regex) {
    return regex->program.ok() ? nullptr : regex->program.error().c_str();
}

int millrace_regex_groups(const millrace_regex *regex) {
    return regex->program.NumberOfCapturingGroups();
}

bool millrace_regex_find(const millrace_regex *regex, const uint8_t *text, size_t length,
                         size_t start, ptrdiff_t *spans, int count) {
    thread_local std::vector<re2::StringPiece> groups;
    groups.resize(count);
    re2::StringPiece whole = piece(text, length);
    if (!regex->program.Match(whole, start, length, RE2::UNANCHORED, groups.data(), count)) {
        return false;
    }
    for (int index = 0; index < count; index++) {
        const re2::StringPiece &group = groups[index];
        ptrdiff_t first = group.data() ? group.data() - whole.data() : -1;
        spans[2 * index] = first;
        spans[2 * index + 1] = first + static_cast<ptrdiff_t>(group.size());
    }
    return true;
}

ptrdiff_t millrace_find_bytes(const uint8_t *text, size_t length, const uint8_t *part,
                              size_t part_length) {
    const void *found = memmem(text, length, part, part_length);
    return found ? static_cast<const uint8_t *>(found) - text : -1;
}
