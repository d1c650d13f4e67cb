// OperationsCore is a separate module only so that release builds optimize it and not this one.
@_exported public import OperationsCore
