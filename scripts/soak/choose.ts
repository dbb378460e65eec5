// npm run soak -- <name>: plays long or random stories against real servers. Each script begins with its flags.
import { runNamed } from "../run-named.ts";

await runNamed("soak", import.meta.url, {
  accidents: ["accidents.ts", "undoes random accidents while publishers and consumers run"],
  applications: ["applications.ts", "undoes accidents beside the official clients, and on full servers"],
  fuzz: ["fuzz.ts", "gives each fuzzed decoder a million inputs"],
  histories: ["histories.ts", "backs up random histories of streams, and restores every backup"],
  kills: ["kills.ts", "kills each kind of restore at every request, and lets a new host finish it"],
  move: ["move.ts", "moves a cluster to new servers in each way, and measures the pauses of its applications"],
  retention: ["retention.ts", "plays 400 days of retention per stream, and compares the backups with a model"],
  simulate: ["simulate.ts", "plays random histories of a whole installation, and checks seven invariants"],
  site: ["site.ts", "wipes a site of many accounts, and restores it with one command"],
  "three-servers": ["three-servers.ts", "plays failures of three servers, and follows only what Relight says"],
  "two-sites": ["two-sites.ts", "plays failovers, old hosts and rehearsals of two sites that share a repository"],
  trials: ["trials.ts", "recovers clusters from random disasters"],
});
