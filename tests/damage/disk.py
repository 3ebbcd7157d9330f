"""Puts the files of the store and its backups back, intact or with one fault."""

import os
import re
import shutil

from tools import must

FOLDERS = ("store", "backup", "target")


def paths_in(folder):
    return [os.path.join(parent, name) for parent, _, names in os.walk(folder) for name in names]


def read_files(folder):
    files = {}
    for path in paths_in(folder):
        with open(path, "rb") as file:
            files[path] = file.read()
    return files


def stamp(path):
    status = os.stat(path)
    return status.st_ino, status.st_size, status.st_ctime_ns


class Disk:
    """The head and the live index count only in their own inodes. In others, as in a copy of the store, esdb rebuilds them."""

    def __init__(self):
        self.intact = {path: data for folder in FOLDERS for path, data in read_files(folder).items()}
        self.stamps = {}  # of the files that were intact when they were last written
        self.inodes = {path: os.stat(path).st_ino for path in self.intact if re.fullmatch(r"store/(head|.*\.live)", path)}

    def reset(self, fault=None, is_copy=False):
        self.put_back()
        moved = [path for path, inode in self.inodes.items() if os.stat(path).st_ino != inode]
        if is_copy:
            for path in self.inodes.keys() - moved:
                shutil.copy(path, "copied")
                os.replace("copied", path)
        elif moved:
            self.adopt_new_inodes()
        if fault and fault.spoil:
            self.write(fault.path, fault.spoil(self.intact[fault.path]))
        elif fault:
            os.remove(fault.path)

    def write(self, path, data):
        os.makedirs(os.path.dirname(path), exist_ok=True)
        with open(path, "wb") as file:
            file.write(data)
        self.stamps.pop(path, None)

    def put_back(self):
        present = {path for folder in FOLDERS for path in paths_in(folder)}
        for path in present - self.intact.keys():
            os.remove(path)
        for path, data in self.intact.items():
            # A write through a mapping need not change a file's times.
            if path in self.inodes or path not in present or self.stamps.get(path) != stamp(path):
                self.write(path, data)
                self.stamps[path] = stamp(path)

    def adopt_new_inodes(self):
        must("esdb-verify -q --rebuild")
        self.intact.update({path: data for path, data in read_files("store").items() if path in self.inodes})
        self.inodes = {path: os.stat(path).st_ino for path in self.inodes}
        self.put_back()
