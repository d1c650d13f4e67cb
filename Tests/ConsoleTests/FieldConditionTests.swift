import Operations
import Testing

@Suite struct FieldConditionTests {
    private let value =
        #"{"user":{"age":18,"name":"J\u00f6"},"id":9007199254740993,"a":[1.5,null]}"#

    @Test(arguments: [
        ("user.age>=18", true), ("user.age < 9", false), (" user.name = 'Jö' ", true),
        ("id = 9007199254740992", false), ("a[0] = 1.50", true), ("a.1 = null", true),
        ("a.1 > 0", false), ("a.-1 = 1", false), ("absent != 1", false), ("user.age != x", true),
    ])
    func comparesAField(text: String, expected: Bool) throws {
        #expect(try FieldCondition(text).matches(Array(value.utf8)) == expected)
        #expect(try !FieldCondition(text).matches([0xFF]))
    }

    @Test(arguments: ["age", "= 1", "age =", "age => 1", "a = 1 AND b = 2"])
    func refusesOtherText(text: String) {
        #expect(throws: OperationError.self) { try FieldCondition(text) }
    }
}
