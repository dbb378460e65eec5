import type { FlagDeclarations } from "./flag-declaration.ts";

/** The flags that commands of all kinds have. */
export const generalFlags = {
  yes: { name: "--yes", short: "-y", help: "do not prompt for confirmation" },
  dryRun: { name: "--dry-run", help: "show what would be done without changing anything" },
  noProgress: { name: "--no-progress", help: "print log lines instead of a progress bar" },
  json: { name: "--json", short: "-j", help: "print the result as JSON" },
  shard: { name: "--shard", value: "<i/n>", type: "shard", help: "only shard i of n (i starts at 0)" },
  parallel: {
    name: "--parallel",
    value: "<n>",
    type: "count",
    help: "number of streams to restore concurrently (default: 8 for small streams, 2 for large streams)",
  },
  limit: { name: "--limit", value: "<n>", type: "count", help: "stop after this many messages" },
  force: { name: "--force", short: "-f", help: "replace an existing backup in the directory" },
  forceServer: {
    name: "--force",
    short: "-f",
    value: "<server>",
    help: "remove the replica despite failed safety checks; pass the server name to confirm",
  },
  verbose: { name: "--verbose", help: "print plans and results in full, and log each request to stderr" },
  quiet: { name: "--quiet", short: "-q", help: "print only warnings and errors" },
} as const satisfies FlagDeclarations;
