"""The stores that straybit knows. Each has a file of facts, and most have a driver beside it.

`settings` has what a description says about a store, and `driver` what all drivers do alike.
`catalog` imports a driver, and with it its library, only when a description names it.
"""
