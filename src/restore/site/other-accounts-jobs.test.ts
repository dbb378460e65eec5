import assert from "node:assert/strict";
import { it } from "node:test";
import { CopiedOrders } from "../../../test/support/copied-orders.ts";
import { fetchMessages } from "../../../test/support/pull.ts";
import { createConsumer } from "../../../test/support/stream-setup.ts";
import { timings } from "../../jetstream/timings.ts";
import type { Patience } from "../../system/until.ts";
import type { Choices } from "../plan/choices.ts";
import { OtherAccounts } from "./other-accounts.ts";
import type { SiteRun } from "./site-run.ts";
import type { SiteStream } from "./site-streams.ts";

it("MG-65: a copy in another account is not deleted for renumbering while its worker holds a job", async (test) => {
  test.mock.property(timings as { jobsEnd: Patience }, "jobsEnd", { withinMs: 0, everyMs: 0 });
  await using site = await CopiedOrders.start("2.15");
  const { session, repository } = site;
  await site.create("ORIGIN");
  await site.publish("ORIGIN.a", ["new"]);

  async function createBusyCopy(stream: string, config: object): Promise<void> {
    await site.create(stream, config);
    await site.holds(stream, ["new"]);
    await createConsumer(session.api.connection, stream, { durable_name: "worker" });
    await fetchMessages(session.api.connection, stream, "worker", 1);
  }

  function takeAway(stream: string, isRenumbered: boolean, choices: Partial<Choices> = {}): Promise<readonly string[]> {
    const copy = { account: "AUDIT", stream, name: stream, isMeant: true, copies: [], states: [] };
    const link = { copy, source: { name: "ORIGIN", external: { api: "APP.API" } }, isCertain: true };
    const run = {
      live: new Map(),
      takenAway: new Map(),
      takingAway: new Map(),
      choices: { ifExists: "merge", ...choices },
      options: { repository, tool: "test" },
      judge: async () => "other",
      open: async () => session,
    } as unknown as SiteRun;
    const origin = { stream: "ORIGIN", copies: [link] } as unknown as SiteStream;
    return new OtherAccounts(run, [origin], () => false).takeCopiesAway("ORIGIN", isRenumbered);
  }

  await createBusyCopy("MIRROR", { mirror: { name: "ORIGIN" } });
  await createBusyCopy("SOURCED", { sources: [{ name: "ORIGIN" }] });
  const refusal = { code: "RESTORE_REFUSED", message: /late acknowledgement/ };
  await assert.rejects(takeAway("MIRROR", true), refusal);
  await assert.rejects(takeAway("SOURCED", false), refusal);
  assert.deepEqual(await takeAway("MIRROR", false), ["MIRROR"]);
  assert.deepEqual(await takeAway("SOURCED", false, { append: false }), ["SOURCED"]);
});
