// A preload for Relight's processes that makes a backup slow. SIMULATED_HOLD is the JSON of `[phase, file]`: in that
// phase, the backup creates the file, and waits until it is removed.
import { existsSync, writeFileSync } from "node:fs";
import fs from "node:fs/promises";
import { syncBuiltinESMExports } from "node:module";
import { setTimeout as sleep } from "node:timers/promises";
import type { BackupPhase } from "./history.ts";

/** A shared process runs the commands of several histories, so both name the hold that they apply to. */
let begun: string | undefined;
let passed: string | undefined;

async function holdAt(phase: BackupPhase): Promise<void> {
  const hold = process.env.SIMULATED_HOLD;
  if (!hold || hold !== begun || hold === passed) return;
  const [wanted, file] = JSON.parse(hold);
  if (wanted !== phase) return;
  passed = hold;
  writeFileSync(file, "");
  while (existsSync(file)) await sleep(10);
}

const { link, readdir } = fs;
// A directory repository publishes each object with a link.
fs.link = async (staged, path) => {
  if (`${path}`.includes("pending")) begun = process.env.SIMULATED_HOLD;
  else if (/\/snapshots\/\d{8}T/.test(`${path}`)) await holdAt("commit");
  await link(staged, path);
};
// A run lists the reports after it has read the last snapshots, and before it looks at a stream.
fs.readdir = (async (...args: Parameters<typeof readdir>) => {
  if (/\/reports\/?$/.test(`${args[0]}`)) await holdAt("reading");
  return await readdir(...args);
}) as typeof readdir;
syncBuiltinESMExports();
