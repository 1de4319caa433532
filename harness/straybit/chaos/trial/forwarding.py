"""Make sure that a wrapper inherits no default from the interface that it wraps."""

from __future__ import annotations


def require_forwarded(wrapper: object, interface: type) -> None:
    """Raise TypeError unless a wrapper class overrides every public member of an interface.

    An inherited default would silently hide the wrapped object's own implementation.
    """
    own_classes = [cls for cls in type(wrapper).__mro__ if cls not in interface.__mro__]
    public = {name for name in dir(interface) if not name.startswith("_")}
    if missing := sorted(public.difference(vars(wrapper), *map(vars, own_classes))):
        raise TypeError(
            f"{type(wrapper).__name__} does not forward {', '.join(missing)} "
            f"of {interface.__name__}; define it there, or set it in __init__"
        )
