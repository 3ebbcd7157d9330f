"""A file system in an image, which can be cut off like a volume that loses its connection, and mounted again."""

import ctypes
import fcntl
import mmap
import os
import random
import shutil
import struct
import subprocess
from pathlib import Path

IMAGE_SIZE = 320 << 20  # XFS refuses less than 300 MB
MKFS = {'ext4': ['mkfs.ext4', '-q', '-b', '4096'], 'xfs': ['mkfs.xfs', '-q']}
IOC_SHUTDOWN, FLUSH_JOURNAL, FLUSH_NOTHING = 0x8004587D, 1, 2  # the same for both; see ioctl_xfs_goingdown(2)
START_WRITING, WAIT_FOR_WRITES = 2, 4  # flags of sync_file_range(2)

libc = ctypes.CDLL(None, use_errno=True)
libc.sync_file_range.argtypes = [ctypes.c_int, ctypes.c_int64, ctypes.c_int64, ctypes.c_uint]


class Unavailable(Exception):
    """This machine cannot provide such a volume."""


class Volume:
    """Use it in a private mount namespace. The kernel then frees the mount, the device and the image however the process ends."""

    def __init__(self, kind: str, path: Path) -> None:
        self.kind, self.path = kind, path
        if not shutil.which(MKFS[kind][0]):
            raise Unavailable(f'{MKFS[kind][0]} is missing')
        path.mkdir(exist_ok=True)
        image = path.with_suffix('.image')
        with image.open('xb') as file:
            file.truncate(IMAGE_SIZE)
        subprocess.run([*MKFS[kind], image], check=True)
        attached = subprocess.run(['losetup', '--find', '--show', image], capture_output=True, text=True)
        image.unlink()
        if attached.returncode != 0:
            raise Unavailable('no loop device can be used')
        # The device keeps its number from one mount to the next, because it is detached only when it is closed here.
        self.device = open(attached.stdout.strip(), 'rb')
        subprocess.run(['losetup', '--detach', self.device.name], check=True)
        try:
            self.mount()
        except subprocess.CalledProcessError as error:
            self.device.close()
            raise Unavailable('the kernel does not mount it') from error

    def mount(self) -> None:
        subprocess.run(['mount', '-t', self.kind, self.device.name, self.path], check=True)

    def unmount(self) -> None:
        subprocess.run(['umount', self.path], check=True)

    def close(self) -> None:
        self.unmount()
        self.device.close()

    def write_back(self, seed: float) -> None:
        """Writes some pages of each file to the image, as the kernel may at any time."""
        for folder, _, names in os.walk(self.path):
            for path in (Path(folder, name) for name in names):
                try:
                    if path.is_file():
                        write_back_pages(path, random.Random(f'{seed} {path.name}'))
                except FileNotFoundError:  # a running writer has removed it
                    pass

    def cut_off(self, flush_journal: bool) -> None:
        """Drops all pages that were not written back. Every access then fails until the volume is mounted again."""
        root = os.open(self.path, os.O_RDONLY | os.O_DIRECTORY)
        try:
            if os.fstat(root).st_dev != os.fstat(self.device.fileno()).st_rdev:
                raise RuntimeError(f'{self.path} is not on our own image, so it must not be shut down')
            fcntl.ioctl(root, IOC_SHUTDOWN, struct.pack('I', FLUSH_JOURNAL if flush_journal else FLUSH_NOTHING))
        finally:
            os.close(root)


def write_back_pages(path: Path, draw: random.Random) -> None:
    """Chooses nothing, everything, the first page, a beginning, an end, or scattered pages."""
    with path.open('rb') as file:
        pages = os.fstat(file.fileno()).st_size // mmap.PAGESIZE + 1
        split = draw.randrange(pages)
        scattered = [(page, 1) for page in draw.sample(range(pages), min(pages // 2, 500))]
        for first, count in draw.choice([[], [(0, pages)], [(0, 1)], [(0, split + 1)], [(split, pages)], scattered]):
            sync_pages(file.fileno(), first, count, START_WRITING)
        sync_pages(file.fileno(), 0, pages, WAIT_FOR_WRITES)


def sync_pages(descriptor: int, first: int, count: int, flags: int) -> None:
    if libc.sync_file_range(descriptor, first * mmap.PAGESIZE, count * mmap.PAGESIZE, flags) != 0:
        raise OSError(ctypes.get_errno(), 'sync_file_range')
