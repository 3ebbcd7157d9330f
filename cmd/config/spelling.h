/* spelling.h: for "did you mean". */
#ifndef CMD_CONFIG_SPELLING_H
#define CMD_CONFIG_SPELLING_H

/* Returns the edit distance of two short words: insertions, deletions, substitutions and transpositions. */
unsigned cmd_edit_distance(const char *a, const char *b);

#endif
