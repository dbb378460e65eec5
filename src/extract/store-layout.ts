// Directories in the store of a nats-server. Source: nats-server server/jetstream.go.

/** Contains a directory for each account. */
export const jetStreamDirectory = "jetstream";
/** In an account's directory: contains a directory for each stream. */
export const streamsDirectory = "streams";
/** In the system account's directory: the raft groups of a server in a cluster. */
export const raftDirectory = "_js_";
