# what: a node whose disk hangs speaks in a term that it has not saved
# file: replicate/raft/actions.c
# store: memory
s/d->unsaved && /false \&\& /
