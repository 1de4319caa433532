"""Traffic as the proxy captured it: links, messages, values, logins and allowed hosts."""
