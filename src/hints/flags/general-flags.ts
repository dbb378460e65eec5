import type { FlagDeclarations } from "./flag-declaration.ts";

/** The flags that commands of all kinds have. */
export const generalFlags = {
  yes: { name: "--yes", short: "-y", help: "do not ask" },
  dryRun: { name: "--dry-run", help: "say what would happen; change nothing" },
  noProgress: { name: "--no-progress", help: "log lines instead of a progress bar" },
  json: { name: "--json", short: "-j", help: "one JSON document on stdout" },
  shard: { name: "--shard", value: "<i/n>", type: "shard", help: "only part i of n of the streams; i counts from 0" },
  parallel: {
    name: "--parallel",
    value: "<n>",
    type: "count",
    help: "streams to restore at once (default: 8 small or 2 large ones)",
  },
  limit: { name: "--limit", value: "<n>", type: "count", help: "stop after this many messages" },
  force: { name: "--force", short: "-f", help: "replace an existing backup in the directory" },
  forceServer: {
    name: "--force",
    short: "-f",
    value: "<server>",
    help: "remove the replica in spite of all reasons against it; repeat the server's name",
  },
  verbose: { name: "--verbose", help: "log each request to servers and stores on stderr, with its duration" },
  quiet: { name: "--quiet", short: "-q", help: "print no report unless it has a warning or the command fails" },
} as const satisfies FlagDeclarations;
