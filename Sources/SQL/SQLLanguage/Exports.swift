// The plans that this module returns consist of the types of these two.
@_exported public import SQLEngine
@_exported public import SQLValues
