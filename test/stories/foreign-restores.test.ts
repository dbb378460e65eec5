import assert from "node:assert/strict";
import { join } from "node:path";
import { describe, it } from "node:test";
import { LocalServer } from "../../src/drill/servers/local-server.ts";
import { jsRequest } from "../support/js-request.ts";
import { pasteIntoShell } from "../support/relight-process.ts";
import { numbered, type Place, read, SharedRepository, withConnection, write } from "../support/sites.ts";

// Written before and after the lost messages, so that counters alone would suggest that those are restored.
const [earlyForeign, lateForeign] = [numbered("foreign", 4), numbered("foreign", 8, 5)];
const own = numbered("own", 6);

/** The restore has named the lost messages, the alarm outlasts a backup, and the printed command ends it. */
async function assertReportedAndUndone(
  shared: SharedRepository,
  target: Pick<Place, "url">,
  output: string,
  site = "",
) {
  assert.match(output, /ORDERS: 6 messages are only in the backup/);
  assert.equal(output.match(/cannot be restored/g)?.length, 1, output);
  const status = `status${site && ` --site ${site}`}`;
  await shared.ends(1, target, status);
  await shared.backUp(target);
  await shared.ends(1, target, status);

  const command = /relight undo .*/.exec(output)?.[0] ?? assert.fail(`no undo in: ${output}`);
  const undo = await pasteIntoShell(shared.directory, `${command.replace(/\/\/\.\.\.@/, "//shop:secret@")} --yes`, {});
  assert.equal(undo.code, 0, `${command}\n${undo.stdout}${undo.stderr}`);
  assert.deepEqual((await read(target.url)).toSorted(), [...earlyForeign, ...lateForeign, ...own]);
  await shared.backUp(target);
  await shared.ends(0, target, status);
}

describe("a restore of another stream's backup, before a backup has seen the target's loss", () => {
  const accidents = {
    deletion: (place: Place) => place.api("STREAM.DELETE.ORDERS"),
    purge: (place: Place) => place.api("STREAM.PURGE.ORDERS"),
    "lost disk": (place: Place) => place.restart({ emptyDisk: true }),
  };
  for (const [name, happen] of Object.entries(accidents)) {
    it(`RP-85: from another site, does not hide a ${name}`, async () => {
      await using shared = await SharedRepository.start();
      const [source, target] = [await shared.place("a"), await shared.place("b")];
      await write(source.url, earlyForeign);
      await write(target.url, own);
      await write(source.url, lateForeign);
      await shared.backUp(source);
      await shared.backUp(target);
      await happen(target);
      const output = await shared.ends(0, target, "restore latest ORDERS --if-exists merge --yes --site a --to-site b");
      await assertReportedAndUndone(shared, target, output, "b");
      await shared.ends(0, source, "status --site a");
    });
  }

  it("RP-85: raises no alarm on a standby site that gets all its messages again", async () => {
    await using shared = await SharedRepository.start();
    const [source, standby] = [await shared.place("a"), await shared.place("b")];
    for (const texts of [earlyForeign, lateForeign]) {
      await write(source.url, texts);
      await shared.backUp(source);
      if (texts === lateForeign) await standby.api("STREAM.DELETE.ORDERS");
      assert.match(await shared.ends(0, standby, "restore latest --site a"), /still in a backup\): none/);
      assert.match(await shared.backUp(standby), /^(new )?b$/);
    }
    await shared.ends(0, standby, "status --site b");
  });

  it("RP-85: from another account, does not hide a deletion", async () => {
    await using shared = await SharedRepository.start();
    const accounts = ["APP", "SHOP"].map(
      (name) => `${name} {jetstream: enabled, users: [{user: ${name.toLowerCase()}, password: secret}]}`,
    );
    await using server = await LocalServer.start({
      version: "2.15",
      name: "n1",
      storeDirectory: join(shared.directory, "disk"),
      config: `accounts {${accounts.join("\n")}}`,
    });
    const loginOf = (user: string) => ({ url: server.url.replace("//", `//${user}:secret@`) });
    const [source, target] = [loginOf("app"), loginOf("shop")];
    await write(source.url, earlyForeign);
    await write(target.url, own);
    await write(source.url, lateForeign);
    await shared.backUp(source);
    await shared.backUp(target);
    await withConnection(target.url, (nc) => jsRequest(nc, "STREAM.DELETE.ORDERS"));
    await assertReportedAndUndone(shared, target, await shared.ends(0, target, "restore latest APP/ORDERS"));
  });

  it("RP-85: under another name, does not hide a deletion, unless that of a spare copy", async () => {
    await using shared = await SharedRepository.start();
    const target = await shared.place("b");
    await write(target.url, earlyForeign, "OLD");
    await shared.backUp(target);
    const [early] = (await shared.json<"snapshots">(undefined, "snapshots")).snapshots;
    await write(target.url, own);
    await write(target.url, lateForeign, "OLD");
    await shared.backUp(target);

    await shared.ends(0, target, "restore latest OLD --as COPY");
    await shared.backUp(target);
    await target.api("STREAM.DELETE.COPY");
    assert.doesNotMatch(await shared.ends(0, target, `restore ${early?.id} OLD --as COPY`), /only in the backup/);
    assert.equal(await shared.backUp(target), "b");

    await target.api("STREAM.DELETE.ORDERS");
    await assertReportedAndUndone(shared, target, await shared.ends(0, target, "restore latest OLD --as ORDERS"));
  });
});
