"""Private disks: file systems of straybit's own, which stand in for volumes.

Theory of operation.

Each volume is copied to an ext4 on a loop device, which then *covers* the volume's folder.
The user's files stay below it, so that removing the cover undoes everything.
The kernel can shut such a file system down without writing its cache, and then recover it,
as after a power failure. So it is ext4 that decides what survives, and not straybit.

The image has no name, and the device detaches itself. The last unmount therefore frees both.
"""
