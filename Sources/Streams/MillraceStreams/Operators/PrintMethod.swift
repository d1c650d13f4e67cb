// A method named `print` would hide `Swift.print` in every extension of its type, including those
// in jobs. Unqualified calls ignore dynamic members, so `stream.print()` is a dynamic member.

/// The members that streams and tables have only when they are called with a dot.
public struct QualifiedMembers: Sendable {
    /// `print(name:)` writes to standard output. See `Sink.console`.
    public var print: Void { () }
}

/// The `print` of a stream or table. Call it as `print()` or `print(name:)`.
public struct PrintMethod<Element: ~Escapable> {
    @usableFromInline package let add: (Sink<Element>) -> Void

    @inlinable init(_ add: @escaping (Sink<Element>) -> Void) { self.add = add }
}

extension DataStream where Element: ~Escapable {
    /// Provides `print()`.
    @inlinable
    public subscript(dynamicMember _: KeyPath<QualifiedMembers, Void>) -> PrintMethod<Element> {
        PrintMethod { to($0) }
    }
}

extension Table {
    /// Provides `print()`.
    @inlinable
    public subscript(dynamicMember _: KeyPath<QualifiedMembers, Void>) -> PrintMethod<Value> {
        PrintMethod { to($0) }
    }
}

extension StateTable {
    /// Provides `print()`.
    @inlinable
    public subscript(dynamicMember _: KeyPath<QualifiedMembers, Void>) -> PrintMethod<Value> {
        PrintMethod { to($0) }
    }
}
