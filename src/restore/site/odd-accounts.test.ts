import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Tolerances } from "../../../test/support/compare-streams.ts";
import { answerMs, jsRequest } from "../../../test/support/js-request.ts";
import { addStream, awaitMessages, infoOf } from "../../../test/support/site/fill-site.ts";
import { fullAccounts, reserveQuotas } from "../../../test/support/site/full-accounts.ts";
import { compareSites, readSite } from "../../../test/support/site/read-site.ts";
import { SiteStory } from "../../../test/support/site/site-story.ts";
import { testedVersions, widens } from "../../../test/support/tested-versions.ts";

describe("the restore of a site with odd accounts", () => {
  for (const version of testedVersions(["2.15"], "2.14", "2.10", "2.11", "2.12")) {
    it(`brings back accounts that have given out their whole quota, on ${version}`, async () => {
      await using story = await SiteStory.start({ version, accounts: fullAccounts() });
      const { site } = story;
      await reserveQuotas(site);
      await story.backUp();
      const before = await readSite(site);
      // Up to 2.12, the floor of a consumer that has not begun moves past the messages that the limit has removed.
      const tolerate = (stream: string): Tolerances =>
        version < "2.14" && stream.endsWith("/B_FILLED") ? { consumerState: ["ack_floor.stream_seq"] } : {};
      for (const flags of [[], ["--if-exists", "merge"]]) {
        await site.wipe();
        await story.restore(0, "--yes", ...flags);
        assert.deepEqual(compareSites(before, await readSite(site), tolerate), []);
      }
    });
  }

  it("goes on after accounts that are closed or exceed their limits, and warns of the servers' lower ones", async () => {
    await using story = await SiteStory.start({
      accounts: ["SHOP", "TIGHT", "CLOSED"],
      server: () => ({ maxPayload: 2 ** 22 }),
    });
    const { site } = story;
    for (const path of ["SHOP/ORDERS", "TIGHT/A", "TIGHT/B", "CLOSED/A"] as const) await addStream(site, path, 2);
    await site.updateAccount("TIGHT", { jetStream: { streams: 1 } });
    await story.backUp();
    await site.wipe({ server: () => ({}) });
    const closed = site.reissue("CLOSED", { jetStream: { conn: 0 }, issued: new Date(Date.now() + 1_000) });
    await (await site.connect("SYS")).request("$SYS.REQ.CLAIMS.UPDATE", closed, { timeout: answerMs });
    const { plan, streams, push_again } = await story.restoreJson(3, "--yes");
    assert.deepEqual(streams.map(({ name, status }) => `${name} ${status}`).sort(), [
      "CLOSED/A failed",
      "SHOP/ORDERS restored",
      "TIGHT/A restored",
      "TIGHT/B failed",
    ]);
    assert.deepEqual(plan.warnings, [
      { about: ["n1"], text: "max_payload is 1.00 MiB, but was 4.00 MiB on the original site" },
    ]);
    assert.equal(plan.streams.find(({ name }) => name === "CLOSED/A")?.refusals[0]?.code, "account-connections");
    assert.deepEqual(push_again.toSorted(), ["SHOP", "TIGHT"]);
  });
});

describe("what was removed on purpose", () => {
  it("stays away: a tenant with a leaf node of its own", widens, async () => {
    await using story = await SiteStory.start({ leaf: true, accounts: ["SHOP", { name: "TENANT", leaf: true }] });
    const { site } = story;
    await addStream(site, "SHOP/ORDERS", 2);
    await addStream(site, "TENANT/leaf/TILL", 2);
    await story.backUp();
    await site.servers.at(-1)?.stop();
    await site.deleteAccount("TENANT");
    await story.run(16, "backup", ...story.repository, ...site.flags);
    for (const flags of [[], ["--what-fits", "--if-exists", "merge"]]) {
      await site.wipe({ leaf: true });
      await site.servers.at(-1)?.stop();
      const { pushed, remains } = await story.restoreJson(0, "--yes", ...flags);
      assert.deepEqual(pushed, ["SHOP"]);
      assert.deepEqual(
        remains.map(({ code, about }) => `${code} ${about}`),
        ["gone TENANT@leaf/TILL"],
      );
      await assert.rejects(site.connect("TENANT"), /Authorization Violation/);
    }
  });

  it("takes neither the subjects nor the room of its successor in a merge", widens, async () => {
    await using story = await SiteStory.start({ accounts: ["SHOP", { name: "SMALL", jetStream: { streams: 1 } }] });
    const { site } = story;
    for (const path of ["SHOP/KEPT", "SHOP/A_OLD", "SHOP/DROPPED", "SMALL/A_OLD"] as const)
      await addStream(site, path, 2);
    await story.backUp();
    for (const [account, stream] of [
      ["SHOP", "A_OLD"],
      ["SHOP", "DROPPED"],
      ["SMALL", "A_OLD"],
    ] as const) {
      await jsRequest(await site.connect(account), `STREAM.DELETE.${stream}`);
    }
    await addStream(site, "SHOP/NEW", 3, { subjects: ["hub.NEW.>", "hub.A_OLD.*"] });
    await addStream(site, "SMALL/NEW", 3);
    await story.run(16, "backup", ...story.repository, ...site.flags);
    await site.wipe();
    const { plan, remains } = await story.restoreJson(0, "--yes", "--if-exists", "merge");
    assert.deepEqual(plan.streams.map(({ name }) => name).sort(), [
      "SHOP/DROPPED",
      "SHOP/KEPT",
      "SHOP/NEW",
      "SMALL/NEW",
    ]);
    const [superseded, crowdedOut] = remains;
    assert.match(`${superseded?.about}: ${superseded?.text}`, /^SHOP\/A_OLD: .* NEW uses its subjects/);
    assert.match(`${crowdedOut?.about}: ${crowdedOut?.text}`, /^SMALL\/A_OLD: .*stream limit \(1 of 1\)/);
    await awaitMessages(site, "SMALL/NEW", 3);
    const oneAccount = [...story.repository, ...site.flags.filter((flag) => flag !== "--all-accounts")];
    await story.run(0, ...(superseded?.hint?.split("relight ")[1]?.split(" ") ?? []), ...oneAccount);
    await awaitMessages(site, "SHOP/A_OLD_OLD", 2);

    // A stream that is named comes back, but without those subjects.
    await site.wipe();
    const { stdout } = await story.restore(0, "SHOP/A_OLD", "SHOP/NEW", "--yes");
    assert.match(stdout, /are not restored: hub\.A_OLD\.>\n +Applies to: SHOP\/A_OLD/);
    await awaitMessages(site, "SHOP/A_OLD", 2);
    assert.deepEqual((await infoOf(site, "SHOP/NEW")).config.subjects, ["hub.NEW.>", "hub.A_OLD.*"]);
  });
});
