/* peer_protocol.h: versions of the protocol between nodes (replicate/WIRE.md). Each release has a number of its own, so
 * that its nodes and tools can tell which nodes are older. */
#ifndef ES_REPLICA_PEER_PROTOCOL_H
#define ES_REPLICA_PEER_PROTOCOL_H

#define ES_PEER_PROTOCOL_OLDEST 11u /* that of esdb 1.5 */
#define ES_PEER_PROTOCOL_CURRENT 12u

#endif
