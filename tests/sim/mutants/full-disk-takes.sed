# what: a follower takes frames that find no room on its disk
# file: replicate/raft/full_disk.c
# store: memory
s/part.count == 0 \|\| disk->room/1 || disk->room/
