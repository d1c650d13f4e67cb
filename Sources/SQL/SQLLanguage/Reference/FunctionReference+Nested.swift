// The reference entries for arrays, maps and rows.
extension FunctionReference {
    /// Arrays, maps and rows.
    ///
    /// Array indices start at 1. If a map key repeats, its last value is used.
    ///
    /// Nested values support `=` and `<>`, but have no order. These operators ignore the order of a
    /// map's entries. As a key of `GROUP BY` or of a join, or as elements in an array function, two
    /// maps match only if their entries are in the same order.
    static let nested: [Entry] = [
        Entry(
            "ARRAY[a, …]", "An array. Also `ARRAY(a, …)`.",
            example: "ARRAY[1, 2]", result: "[1,2]"),
        Entry(
            "MAP[key, value, …]", "A map. Also `MAP(key, value, …)`.",
            example: "MAP['a', 1, 'b', 2]", result: #"{"a":1,"b":2}"#),
        Entry(
            "ROW(a, …)", "A row. `CAST` can name its fields.",
            example: "CAST(ROW(1, 2) AS ROW<x INT, y INT>).y", result: "2"),
        Entry(
            "NAMED_STRUCT('name', a, …)", "A row with named fields.",
            example: "NAMED_STRUCT('x', 1, 'y', 2)", result: #"{"x":1,"y":2}"#),
        Entry(
            "array[index]", "Also `map[key]` and `row.field`. NULL if there is no such element.",
            example: "ARRAY['a', 'b'][1]", result: "a"),
        Entry(
            "ELEMENT_AT(a, index)",
            "Like `a[index]`, but a negative array index counts from the end.",
            example: "ELEMENT_AT(ARRAY[1, 2, 3], -1)", result: "3"),
        Entry(
            "ELEMENT(array)", "The only element, or NULL. Several elements are an error.",
            example: "ELEMENT(ARRAY[7])", result: "7"),
        Entry(
            "CARDINALITY(a)", "The number of elements or entries.",
            example: "CARDINALITY(ARRAY[1, 2])", result: "2"),
        Entry(
            "SEQUENCE(first, last[, step])",
            "An array of up to 1,000,000 integers. The default step is 1 or -1.",
            example: "SEQUENCE(1, 7, 3)", result: "[1,4,7]"),
        Entry(
            "ARRAY_CONTAINS(array, a)", "Whether an element equals `a`, which can be NULL.",
            example: "ARRAY_CONTAINS(ARRAY[1, 2], 2)", result: "true"),
        Entry(
            "ARRAY_POSITION(array, a)", "The first index of `a`, or 0.",
            example: "ARRAY_POSITION(ARRAY[5, 6], 6)", result: "2"),
        Entry(
            "ARRAY_APPEND(array, a)", "Adds `a`, which can be NULL, at the end.",
            example: "ARRAY_APPEND(ARRAY[1], 2)", result: "[1,2]"),
        Entry(
            "ARRAY_PREPEND(array, a)", "Adds `a`, which can be NULL, at the start.",
            example: "ARRAY_PREPEND(ARRAY[1], 2)", result: "[2,1]"),
        Entry(
            "ARRAY_REMOVE(array, a)", "Removes every `a`, which can be NULL.",
            example: "ARRAY_REMOVE(ARRAY[1, 2, 1], 1)", result: "[2]"),
        Entry(
            "ARRAY_CONCAT(array, …)", "The joined arrays.",
            example: "ARRAY_CONCAT(ARRAY[1], ARRAY[1, 2])", result: "[1,1,2]"),
        Entry(
            "FLATTEN(arrays)", "Joins the arrays in an array; NULL if one is NULL.",
            example: "FLATTEN(ARRAY[ARRAY[1], ARRAY[2]])", result: "[1,2]"),
        Entry(
            "ARRAY_SLICE(array, first[, last])",
            "The elements from one index through another. Negative indices count from the end.",
            example: "ARRAY_SLICE(ARRAY[1, 2, 3, 4], 2, 3)", result: "[2,3]"),
        Entry(
            "SLICE(array, first, length)",
            "Up to `length` elements. A negative index counts from the end.",
            example: "SLICE(ARRAY[1, 2, 3, 4], 2, 3)", result: "[2,3,4]"),
        Entry(
            "ARRAY_REVERSE(array)", "The elements in reverse order.",
            example: "ARRAY_REVERSE(ARRAY[1, 2])", result: "[2,1]"),
        Entry(
            "ARRAY_SORT(array[, ascending[, nulls_first]])",
            "The sorted elements. By default, NULL is the lowest value.",
            example: "ARRAY_SORT(ARRAY[2, NULL, 1])", result: "[null,1,2]"),
        Entry(
            "ARRAY_MIN(array)", "The lowest element that is not NULL.",
            example: "ARRAY_MIN(ARRAY[2, NULL, 1])", result: "1"),
        Entry(
            "ARRAY_MAX(array)", "The highest element that is not NULL.",
            example: "ARRAY_MAX(ARRAY[2, NULL, 1])", result: "2"),
        Entry(
            "ARRAY_DISTINCT(array)", "The first occurrence of each element.",
            example: "ARRAY_DISTINCT(ARRAY[2, 1, 2])", result: "[2,1]"),
        Entry(
            "ARRAY_UNION(a, b)", "The distinct elements of both arrays.",
            example: "ARRAY_UNION(ARRAY[1, 2], ARRAY[2, 3])", result: "[1,2,3]"),
        Entry(
            "ARRAY_INTERSECT(a, b)", "The distinct elements of `a` that `b` has.",
            example: "ARRAY_INTERSECT(ARRAY[1, 2], ARRAY[2, 3])", result: "[2]"),
        Entry(
            "ARRAY_EXCEPT(a, b)", "The distinct elements of `a` that `b` lacks.",
            example: "ARRAY_EXCEPT(ARRAY[1, 2], ARRAY[2, 3])", result: "[1]"),
        Entry(
            "ARRAY_JOIN(array, separator[, for_null])",
            "The elements as one string. NULL elements are left out, unless `for_null` replaces "
                + "them.",
            example: "ARRAY_JOIN(ARRAY[1, NULL, 2], '-')", result: "1-2"),
        Entry(
            "MAP_KEYS(map)", "An array of the keys.",
            example: "MAP_KEYS(MAP['a', 1])", result: #"["a"]"#),
        Entry(
            "MAP_VALUES(map)", "An array of the values.",
            example: "MAP_VALUES(MAP['a', 1])", result: "[1]"),
        Entry(
            "MAP_ENTRIES(map)", "An array of rows.",
            example: "MAP_ENTRIES(MAP['a', 1])", result: #"[{"key":"a","value":1}]"#),
        Entry(
            "MAP_CONTAINS_KEY(map, key)", "Whether the map has the key.",
            example: "MAP_CONTAINS_KEY(MAP['a', 1], 'b')", result: "false"),
        Entry(
            "MAP_FROM_ARRAYS(keys, values)", "A map. The arrays must have the same length.",
            example: "MAP_FROM_ARRAYS(ARRAY['a'], ARRAY[1])", result: #"{"a":1}"#),
        Entry(
            "MAP_UNION(map, …)", "The entries of all maps.",
            example: "MAP_UNION(MAP['a', 1], MAP['a', 2])", result: #"{"a":2}"#),
    ]
}
