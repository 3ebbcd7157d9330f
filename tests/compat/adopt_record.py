"""adopt_record.py STORE TARGET: makes the record of a continuous backup valid for copies of its store and its target.

The record is tied to the inode of the store and the path of the target (format/TARGET.md, section 6), so a copy would begin a new
history. With a new name and checksum, it continues the old one, as a store does that is upgraded in place."""
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "decoder"))
from esdb_checksum import checksum, fold  # noqa: E402

FIELDS_SIZE = 48


def main() -> None:
    store, target = (Path(argument).resolve() for argument in sys.argv[1:])
    settings = (store / "store.yaml").read_text().split()
    incarnation = int(settings[settings.index("incarnation:") + 1], 16)
    (record,) = store.glob("backup-state/follow-*")
    fields = record.read_bytes()[:FIELDS_SIZE]
    check = fold(fold(checksum(fields), incarnation), store.stat().st_ino)
    record.write_bytes(fields + check.to_bytes(8, "little"))
    record.rename(record.with_name(f"follow-{checksum(bytes(target)) & 0xFFFFFFFF:08x}"))


main()
