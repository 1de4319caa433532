"""The programs at the border of a sealed copy: its name server, and the relays to allowed hosts."""
