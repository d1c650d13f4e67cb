/// Whether the product is compiled without optimization. Slow randomized tests then do less.
package var isDebug: Bool {
    #if DEBUG
        true
    #else
        false
    #endif
}
