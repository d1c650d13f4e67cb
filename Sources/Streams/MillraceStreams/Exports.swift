// Jobs get the JSON options, `JSONError` and the time formats with this module.
@_exported public import MillraceFormats
