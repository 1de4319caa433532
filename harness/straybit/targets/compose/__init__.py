"""Any compose application behind proxies, for trials and for `straybit follow`."""
