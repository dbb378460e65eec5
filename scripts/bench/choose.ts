// npm run bench -- <name>: measures the figures of docs/speed.md. Each script begins with its flags.
import { runNamed } from "../run-named.ts";

await runNamed("bench", import.meta.url, {
  archive: ["archive.ts", "verifying, editing and converting archives"],
  audit: ["audit.ts", "what the audit events of 5,000 API requests a second cost the agent"],
  directory: ["directory.ts", "backups into directories and their restores, beside the nats CLI"],
  follow: ["follow.ts", "what a follower promises"],
  growth: ["growth.ts", "what a backup costs after thousands of others"],
  history: ["history.ts", "log and report after a year with 1,000 streams"],
  impact: ["impact.ts", "what backups cost a publisher and the server, beside the nats CLI"],
  kernels: ["kernels.ts", "each WebAssembly kernel on one core"],
  page: ["page.ts", "the web page with 10,000 streams"],
  release: ["release.ts", "each kind of restore, beside a release"],
  repack: ["repack.ts", "what it costs that deleted messages leave a repository"],
  repository: ["repository.ts", "backups into repositories and their restores, beside the nats CLI"],
  requests: ["requests.ts", "the requests that an idle agent makes to a bucket"],
  shards: ["shards.ts", "what shards cost beside one process"],
  tail: ["tail.ts", "how soon applications work again after a restore of a tail, beside the nats CLI and restic"],
  undo: ["undo.ts", "how long an undo holds publishers up"],
});
