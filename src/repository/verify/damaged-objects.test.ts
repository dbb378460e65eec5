import assert from "node:assert/strict";
import { readdir, readFile, rm, writeFile } from "node:fs/promises";
import { join, relative } from "node:path";
import { describe, it } from "node:test";
import { StoryServer } from "../../../test/support/story-server.ts";
import { readBackup } from "../../archive/read-backup.ts";
import { backupToRepository } from "../../backup/repository/backup-to-repository.ts";
import { isRelightError } from "../../errors.ts";
import { entriesOf } from "../../source/choose-state.ts";
import { exportStream } from "../../source/export-stream.ts";
import { RepositorySource } from "../../source/repository-source.ts";
import { plainState } from "../../source/stream-state.ts";
import { newKeyPair } from "../packs/keys.ts";
import { writeReport } from "../reports/reports.ts";
import { Repository } from "../repository.ts";
import { isDamage } from "../snapshots/latest-entries.ts";
import { DiskStore } from "../store/disk/disk-store.ts";
import { verifyRepository } from "./verify-repository.ts";

const tool = "relight test";

describe("a damaged repository", () => {
  it("RP-30: verify reports any corrupt, truncated, missing or swapped object, and an export is exact or fails", async (context) => {
    await using story = await StoryServer.start("2.15");
    await story.fill("ONE", 1);
    await story.fill("TWO", 1);
    const place = story.path("repository");
    // A password would take a second at every opening.
    const { identity, recipient } = await newKeyPair();
    const unlock = { identities: [identity as string] };
    const made = await Repository.init(new DiskStore(place), { recipients: [recipient] });
    await backupToRepository(made, story.session, { tool });
    await story.fill("THREE", 1);
    await backupToRepository(made, story.session, { tool });
    const spareKey = await made.keyRing.add({ recipients: [(await newKeyPair()).recipient] });
    await writeReport(made, "alarm", { text: "something happened" });
    const good = new Map<string, Buffer>();
    for (const [name, entry] of await entriesOf(made, "latest")) {
      await exportStream(new RepositorySource(made, plainState(entry)), story.path(`good-${entry.stream}`));
      good.set(name, await readFile((await readBackup(story.path(`good-${entry.stream}`)))[0]?.archive ?? ""));
    }
    const objects = (await readdir(place, { recursive: true, withFileTypes: true }))
      // Only the name of a receipt counts.
      .filter((entry) => entry.isFile() && !entry.parentPath.endsWith("receipts"))
      .map((entry) => join(entry.parentPath, entry.name));
    let planted = 0;
    let unnoticeable = 0;
    for (const [index, path] of objects.entries()) {
      const bytes = await readFile(path);
      const other = await readFile(objects[(index + 1) % objects.length] as string);
      const flipped = (at: number): Buffer => {
        const copy = Buffer.from(bytes);
        copy[at] = (copy[at] as number) ^ 1;
        return copy;
      };
      const truncated = bytes.subarray(0, bytes.length >> 1);
      const damages = [
        flipped(0),
        flipped(60),
        flipped(bytes.length >> 1),
        flipped(bytes.length - 2),
        truncated,
        undefined,
        other,
      ];
      for (const damage of damages) {
        planted++;
        if (damage === undefined) await rm(path);
        else await writeFile(path, damage);
        const object = relative(place, path).replaceAll("\\", "/");
        const repository = await Repository.open(new DiskStore(place), unlock).catch((error: unknown) => {
          assert.ok(isRelightError(error) && ["config", `keys/${made.keyRing.id}`].includes(object), String(error));
          if (damage !== undefined) assert.ok(error.message.includes(object), error.message);
        });
        if (repository) {
          const named = (await verifyRepository(repository, { share: 1 })).damages.map((one) => one.object);
          // Nothing refers to these objects, so a removal looks the same as retention or `key remove`.
          const isForgotten = damage === undefined && (object.startsWith("reports/") || object.endsWith(spareKey));
          if (isForgotten) unnoticeable++;
          assert.deepEqual(named, isForgotten ? [] : [object]);
          // It needs no message to find these.
          for (const share of damage === undefined || damage === truncated ? [0, 0.5] : []) {
            const found: string[] = (await verifyRepository(repository, { share })).damages.map((one) => one.object);
            assert.deepEqual(found, named, `with a share of ${share}`);
          }
          const namesIt = (error: unknown): undefined =>
            void assert.ok(isDamage(error) && error.message.includes(object), String(error));
          for (const [name, entry] of (await entriesOf(repository, "latest").catch(namesIt)) ?? []) {
            const copy = story.path(`copy-${planted}-${entry.stream}`);
            if (!(await exportStream(new RepositorySource(repository, plainState(entry)), copy).catch(namesIt)))
              continue;
            const [stored] = await readBackup(copy);
            assert.ok((await readFile(stored?.archive ?? "")).equals(good.get(name) as Buffer), `${name} differs`);
          }
        }
        await writeFile(path, bytes);
      }
    }
    assert.ok(planted >= 40, `${planted}`);
    context.diagnostic(
      `${planted - unnoticeable} of ${planted} damages are named; the others remove what nothing needs`,
    );
  });
});
