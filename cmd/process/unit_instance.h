/* unit_instance.h: the store or subscription that the instance of a systemd unit stands for. */
#ifndef CMD_PROCESS_UNIT_INSTANCE_H
#define CMD_PROCESS_UNIT_INSTANCE_H

/* The units put their instance, as it is written, into both $ESDB_STORE and $ESDB_UNIT_INSTANCE. If it is escaped as by
 * systemd-escape(1), and nothing has overridden $ESDB_STORE, this sets $ESDB_STORE to the unescaped form. */
void cmd_unescape_unit_instance(void);

/* The units of esdb-tail give their unescaped instance as the name. Returns the instance as it is written if that may be the name which
 * was meant, because only its hyphens have become slashes; otherwise NULL. */
const char *cmd_unit_instance_with_hyphens(const char *name);

#endif
