/**
 * Commands of the `nats` CLI, of its older versions and of restic, with Relight's equivalent.
 *
 * - `a|b` are alternatives; the one at the same place on the right replaces it.
 * - PATH is an argument that must be a path, NAME one that cannot be a path, STREAM one that is no snapshot either, DIR any.
 * - The first row that fits is applied, then the table is searched again. Further words are kept.
 */
export const commandHabits: readonly (readonly [typed: string, meant: string, why?: string])[] = [
  ["backup stream|account", "stream|account backup"],
  ["backup restore stream|account", "stream|account restore"],
  ["backup restore", "stream restore"],
  ["backup info|edit|lookup|validate|verify", "archive info|edit|lookup|verify|verify"],
  ["backup PATH", "account backup PATH"],
  ["backup", "stream backup"],
  ["restore stream|account", "stream|account restore"],
  ["restore NAME PATH", "stream restore PATH"],
  ["restore|ls|cat|export STREAM", "restore|ls|cat|export latest STREAM", "no snapshot specified"],
  ["restore", "stream restore"],
  ["stream backup PATH NAME", "stream backup NAME PATH"],
  // The syntax of older versions of the CLI.
  [
    "stream restore NAME DIR",
    "stream restore DIR",
    "stream restore takes only the backup directory; to restore under a different name, use --as NAME",
  ],
  ["stream restore PATH NAME", "stream restore PATH --as NAME"],
  ["stream|account snapshot", "stream|account backup"],
  ["account backup|restore NAME DIR", "stream backup|restore NAME DIR"],
  ["archive validate", "archive verify"],
  ["archive backup|restore", "stream backup|restore"],
  ["cluster|server peer-remove", "server raft peer-remove"],
  ["stream peer-remove|step-down|move", "stream cluster peer-remove|step-down|move"],
  ["stream cluster evacuate", "stream cluster peer-remove"],
  ["ls|find|cat|export PATH", "archive ls|find|cat|export PATH"],
  ["info", "archive info"],
  ["verify|validate|check|snapshots", "archive verify"],
  ["convert|edit|lookup|extract", "archive convert|edit|lookup|extract"],
  ["doctor|plan|apply|watch", "cluster doctor|plan|apply|watch"],
  ["unlock", "status", "a Relight repository has no locks to remove"],
  [
    "key passwd",
    "key add",
    "to change the password, add a key with the new password, then remove the old key with `relight key remove`",
  ],
];

/** Flags that restic has on one command, and Relight on another. */
export const movedFlags: readonly (readonly [typed: string, flags: string, meant: string, why: string])[] = [
  [
    "check",
    "--read-data|--read-data-subset",
    "verify",
    "`check` tests connections and permissions; `verify` checks the stored data",
  ],
];

export const isMovedFlag = (name: string): boolean => movedFlags.some(([, flags]) => flags.split("|").includes(name));

/** Commands that only the `nats` CLI has. */
export const natsCommands: readonly string[] = [
  "stream add|create|new|edit|update|copy|cp|rm|delete|del|purge|rmm|seal",
  "stream report|find|query|state|subjects|subj|view|get|gaps|graph",
  "stream cluster balance|cancel-move",
  "server raft step-down|stepdown|balance|evacuate|rescue",
  "server list|ls|info|report|request|req|check|ping|watch|config|generate",
  "account info|report|tls",
  "consumer|con|obs|c|kv|object|obj|context|ctx|events|publish|pub|subscribe|sub|request|req|rtt|bench|top",
];

/**
 * Flags of the `nats` CLI with Relight's equivalent; "" when the flag has no effect here. The first column names the
 * commands that a row is for, some only with a flag; "" means all.
 */
export const flagHabits: readonly (readonly [commands: string, typed: string, meant: string])[] = [
  ["account restore --update-streams|cluster apply", "-f|--force", ""],
  ["restore|stream restore|account restore", "-f|--force", "--if-exists replace"],
  ["server raft peer-remove|stream cluster peer-remove", "-f|--force", ""],
  ["stream cluster step-down", "-f|--force", ""],
  ["", "-j", "--json"],
  ["", "-w|--critical-warnings|--trace|--no-select|-a|--all", ""],
  ["", "--colors=|--js-event-prefix=", ""],
];
