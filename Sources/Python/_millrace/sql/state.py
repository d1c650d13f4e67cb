"""Load a stored accumulator. It comes from a topic, so it must not be able to call arbitrary code."""
from __future__ import annotations

import io
import pickle
from typing import Any

from _millrace.functions.values import BadValue
from _millrace.migrations import modules

DATA_TYPES = {
    "array": "array _array_reconstructor",
    "builtins": "bool bytearray bytes complex dict float frozenset int list range set slice str tuple",
    "collections": "Counter OrderedDict defaultdict deque",
    "datetime": "date datetime time timedelta timezone",
    "decimal": "Decimal",
    "fractions": "Fraction",
    "numpy": "dtype ndarray",
    "numpy._core.multiarray": "_reconstruct scalar",
    "numpy.core.multiarray": "_reconstruct scalar",
    "random": "Random",
    "types": "SimpleNamespace",
    "uuid": "UUID",
}


class AccumulatorUnpickler(pickle.Unpickler):
    """Accepts data types, the classes of the function's module, and the packages in its `state_packages`."""

    def __init__(self, data: bytes, function: Any) -> None:
        super().__init__(io.BytesIO(data))
        self.function = function

    def find_class(self, module: str, name: str) -> Any:
        if name in DATA_TYPES.get(module, "").split():
            return super().find_class(module, name)
        package, owner = module.partition(".")[0], type(self.function)
        listed = getattr(self.function, "state_packages", ())
        packages = [listed] if isinstance(listed, str) else listed
        moved = [successor for entry in packages for successor in modules.successors(entry)]
        if module == owner.__module__ or package in packages or module in moved:
            found = super().find_class(module if module == owner.__module__ else modules.renamed(module, name), name)
            # A module also has the names that it imports.
            origin = str(getattr(found, "__module__", ""))
            is_listed = origin.partition(".")[0] in packages or origin in moved
            if is_listed or (isinstance(found, type) and origin == owner.__module__):
                return found
        raise BadValue(f"the accumulator holds {module}.{name}, which is not plain data; if you trust that package, "
                       f"add {package!r} to the list state_packages of the class {owner.__name__}")
