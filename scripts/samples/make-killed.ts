// Makes the samples in testdata/released/killed/ that are missing. Run it by hand, with a built checkout of the
// release:
//   node scripts/samples/make-killed.ts <its bin/relight.js> [names]
// Give it a host name of its own, as with `unshare -u`: an encrypted record names its host and its process, and a test on
// that host would take whichever process has that number for the killed one.
// It replaces no sample, because the value of a sample is its age.
import assert from "node:assert/strict";
import { existsSync, globSync } from "node:fs";
import { resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { jobs } from "../../test/support/kills/jobs.ts";
import { type KilledSample, killedSampleFile, killedSamples } from "../../test/support/kills/killed-samples.ts";
import { PreparedJob } from "../../test/support/kills/prepared-job.ts";
import { saveStage } from "../../test/support/kills/saved-stage.ts";

const [program = "", ...names] = process.argv.slice(2);
assert.ok(existsSync(program), "give the path of the release's bin/relight.js");

async function make(name: string, { job, source, kill, since, notes, adapt }: KilledSample): Promise<void> {
  const size = "needsCluster" in jobs[job] ? 3 : 1;
  await using prepared = await PreparedJob.prepare({
    job,
    source,
    version: "2.15",
    size,
    firstProgram: resolve(program),
  });
  await using stage = await prepared.open();
  const command = adapt?.(prepared.task.command) ?? prepared.task.command;
  const [moment, request, nth = 1] = kill;
  let seen = 0;
  let isReady = since === undefined;
  const run = await prepared.runFirst(
    stage,
    ({ text }) => {
      isReady ||= since?.test(text) ?? false;
      return isReady && request.test(text) && ++seen === nth ? moment : undefined;
    },
    command,
  );
  assert.ok(run.killedAt, `${name} was not killed:\n${run.stdout}${run.stderr}`);
  // The server still works on the last request.
  await sleep(2_000);
  await stage.halt();
  for (const note of notes) {
    assert.ok(
      globSync(stage.path(note)).length > 0,
      `${name} has no ${note}: ${globSync(stage.path("repository/re*/*"))}`,
    );
  }
  await saveStage(stage, { ...prepared.task, command }, killedSampleFile(name));
  console.log(`${name}: killed ${moment} ${run.killedAt}`);
}

for (const [name, sample] of Object.entries(killedSamples)) {
  if ((names.length === 0 || names.includes(name)) && !existsSync(killedSampleFile(name))) await make(name, sample);
}
