# what: a follower takes frames that find no room on its disk
# file: replicate/raft/full_disk.c
# store: memory
s/ && !fits\(&all, p->len, disk\)/ \&\& (0 \&\& fits(\&all, p->len, disk))/
