/* aliases.h: the other names that the tools accept for an option, a value or an action.
 *
 * The parser replaces an alias with the usual name if it is a whole word, so that nothing else ever sees it, not even a server.
 * Names that only get advice are in advice.h. */
#ifndef CMD_OPTIONS_ALIASES_H
#define CMD_OPTIONS_ALIASES_H

enum cmd_alias_place {
    CMD_ALIAS_OPTION,
    CMD_ALIAS_EXPECTED,      /* the version of --expect */
    CMD_ALIAS_ACTION,        /* the first operand */
    CMD_ALIAS_PARKED_ACTION, /* the operand after the action "parked" */
};

/* Returns what the word stands for at this place of the tool's command line, or NULL if it is no alias. */
const char *cmd_usual_name(const char *tool, enum cmd_alias_place place, const char *word);

#endif
