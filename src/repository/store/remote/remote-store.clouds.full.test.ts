import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { after, before, describe, it } from "node:test";
import { type Emulator, emulators } from "../../../../test/support/clouds/emulators.ts";
import {
  azureError,
  googleError,
  type Meddle,
  MeddlingProxy,
  refusingDeletions,
} from "../../../../test/support/clouds/meddling-proxy.ts";
import { itIsAStore } from "../../../../test/support/store-tests.ts";
import { SleeplessClock } from "../../../../test/support/test-clock.ts";
import { freePorts } from "../../../drill/servers/free-ports.ts";
import { limitedStore } from "../limited-store.ts";
import type { Store } from "../store.ts";
import { openStore } from "../store-kinds.ts";
import type { RemoteOptions } from "./remote-connection.ts";

const faults: Readonly<Record<string, Meddle>> = {
  "a busy server": async () => ({ status: 503, body: "busy" }),
  "a rate limit": async () => ({ status: 429 }),
  "a lost request": async () => "lost",
  "a lost answer": (_, forward) => forward().then(() => "lost"),
  "a repeated request": (_, forward) => forward().then(() => forward()),
  "an answer that is cut short": async (_, forward) => ({ ...(await forward()), half: "cut" }),
};

const stalls: Readonly<Record<string, Meddle>> = {
  "no answer": (_, forward) => forward().then(() => "silent"),
  "an answer that stops": async (_, forward) => ({ ...(await forward()), half: "stuck" }),
};

/** Injects the faults in turn, into every nth request. */
function inTurn(list: readonly Meddle[], nth: number): Meddle {
  let requests = 0;
  return (asked, forward) =>
    requests++ % nth === 0 ? (list[Math.floor(requests / nth) % list.length] as Meddle)(asked, forward) : forward();
}

for (const [name, start] of emulators) {
  describe(`a store in ${name}`, () => {
    let emulator: Emulator;
    before(async () => {
      emulator = await start();
    });
    after(() => emulator[Symbol.asyncDispose]());
    const refusal =
      (status: number, azure: string, google: string): Meddle =>
      async () =>
        name === "Azurite" ? azureError(status, azure) : googleError(status, google);

    const held =
      name === "Azurite" ? azureError(409, "BlobImmutableDueToLegalHold") : googleError(403, "objectUnderActiveHold");

    async function behindProxy(
      options: RemoteOptions = {},
    ): Promise<{ readonly store: Store; readonly proxy: MeddlingProxy } & AsyncDisposable> {
      const proxy = await MeddlingProxy.start(emulator.origin);
      emulator.use(proxy.origin);
      const all = { clock: new SleeplessClock(), ...options };
      const store = await openStore(`${await emulator.makeBucket()}/nats`, all);
      return { store, proxy, [Symbol.asyncDispose]: () => proxy[Symbol.asyncDispose]() };
    }

    for (const prefix of ["", "/nats/a b+c%41 ü/"]) {
      describe(`with the prefix "${prefix}"`, () => {
        itIsAStore(async (refusesDeletions) => {
          const proxy = await MeddlingProxy.start(emulator.origin);
          proxy.meddle = refusingDeletions(held);
          emulator.use(refusesDeletions ? proxy.origin : undefined);
          return {
            store: await openStore((await emulator.makeBucket()) + prefix),
            [Symbol.asyncDispose]: () => proxy[Symbol.asyncDispose](),
          };
        });
      });
    }

    describe("with rate limits, behind a network that loses, repeats and cuts requests", () => {
      itIsAStore(async (refusesDeletions) => {
        const opened = await behindProxy();
        const faulty = inTurn(Object.values(faults), 3);
        opened.proxy.meddle = refusesDeletions ? refusingDeletions(held, faulty) : faulty;
        return { ...opened, store: limitedStore(opened.store, { upload: 1e6, download: 1e6 }, new SleeplessClock()) };
      });
    });

    for (const [fault, meddle] of Object.entries({ ...faults, ...stalls })) {
      it(`repeats each kind of request after ${fault}`, async () => {
        await using opened = await behindProxy({ idleMs: fault in stalls ? 1_000 : undefined });
        const { store, proxy } = opened;
        const once = <Result>(work: () => Promise<Result>): Promise<Result> => {
          proxy.meddle = inTurn([meddle], 1_000);
          return work();
        };
        const bytes = randomBytes(300_000);
        await once(() => store.put("packs/1", bytes));
        await assert.rejects(
          once(() => store.put("packs/1", randomBytes(9))),
          { code: "OBJECT_EXISTS" },
        );
        assert.ok(bytes.equals(await once(() => store.get("packs/1"))));
        assert.equal((await once(() => store.list(""))).length, 1);
        await once(() => store.delete("packs/1"));
        assert.deepEqual(await store.list(""), []);
      });
    }

    it("sends an upload again that was changed on its way", async () => {
      await using opened = await behindProxy();
      const bytes = Buffer.alloc(5_000, "a");
      const flip: Meddle = ({ body }, forward) => forward({ body: Buffer.from(body).fill("b", 2_000, 2_001) });
      opened.proxy.meddle = inTurn([flip], 1_000);
      await opened.store.put("packs/1", bytes);
      assert.ok(bytes.equals(await opened.store.get("packs/1")));
    });

    it("transfers at the limited rate, and takes no wait for the limit for a timeout", async () => {
      await using opened = await behindProxy({ idleMs: 1_000 });
      const store = limitedStore(opened.store, { upload: 50_000, download: 50_000 });
      const began = performance.now();
      await store.put("packs/1", randomBytes(70_000));
      assert.equal((await store.get("packs/1")).length, 70_000);
      assert.ok(performance.now() - began > 2_000);
      assert.equal(opened.proxy.asked.filter(({ url }) => !url.searchParams.has("prefix")).length, 2);
    });

    it("lists every page, and leaves out the neighbours of its prefix", async () => {
      await using opened = await behindProxy({ pageSize: 3 });
      const { store, proxy } = opened;
      await (await openStore(`${store.address}-other`)).put("packs/0", randomBytes(1));
      const names = Array.from({ length: 10 }, (_, at) => `packs/${10_000 + at}`);
      for (const one of names) await store.put(one, new Uint8Array());
      proxy.asked.length = 0;
      assert.deepEqual(
        (await store.list("")).map((object) => object.name),
        names,
      );
      assert.ok(proxy.asked.length >= 4, "there were too few pages");
      const later = (await store.list("packs/", names[4])).map((object) => object.name);
      assert.deepEqual(later.slice(-5), names.slice(5));
      assert.ok([...(proxy.asked.at(-1)?.url.searchParams.values() ?? [])].includes(`nats/${names[4]}`));
    });

    it("reads the store's clock without a write", async () => {
      await using opened = await behindProxy();
      const date = "Wed, 01 Jan 2031 10:00:00 GMT";
      opened.proxy.meddle = async (_, forward) => {
        const answer = await forward();
        return { ...answer, headers: { ...answer.headers, date } };
      };
      assert.deepEqual(await opened.store.now(), new Date(date));
      assert.deepEqual(
        opened.proxy.asked.map(({ method }) => method),
        ["GET"],
      );
    });

    it("retries for two minutes if the store has worked, and else for seconds", async () => {
      const clock = new SleeplessClock();
      await using opened = await behindProxy({ clock });
      const { store, proxy } = opened;
      const waited = async (): Promise<number> => {
        const began = clock.time;
        proxy.meddle = refusal(503, "ServerBusy", "backendError");
        await assert.rejects(store.get("config"), { code: "STORE_FAILED", message: /unavailable or overloaded/ });
        proxy.meddle = (_, forward) => forward();
        return clock.time - began;
      };
      assert.ok((await waited()) <= 5_000);
      await store.list("");
      const later = await waited();
      assert.ok(later > 100_000 && later <= 120_000, `${later} ms`);
    });

    it("tells a missing bucket, a refusal and a foreign server from a missing object", async () => {
      await using opened = await behindProxy();
      const { store, proxy } = opened;
      const failsWith = async (one: Store, error: object): Promise<void> => {
        for (const work of [() => one.get("config"), () => one.list(""), () => one.put("config", randomBytes(9))]) {
          await assert.rejects(work, error);
        }
      };
      await failsWith(await openStore(store.address.replace("test-", "none-")), { code: "BUCKET_NOT_FOUND" });
      proxy.meddle = refusal(403, "AuthorizationPermissionMismatch", "forbidden");
      await failsWith(store, {
        code: "STORE_DENIED",
        message: /access denied/,
        hint: /Storage (Blob Data Contributor|Object User) role/,
      });
      await assert.rejects(store.delete("config"), { code: "DELETION_REFUSED" });
      proxy.meddle = refusal(401, "InvalidAuthenticationInfo", "authError");
      await failsWith(store, { code: "STORE_DENIED", message: /authentication failed/ });
      await assert.rejects(store.delete("config"), { code: "STORE_DENIED" });
      for (const status of [200, 201, 404]) {
        proxy.meddle = async () => ({ status, headers: { "content-type": "text/html" }, body: "<html>Hello</html>" });
        await failsWith(store, { code: "STORE_FAILED", message: /unexpected response/ });
      }
      emulator.use(`http://127.0.0.1:${await freePorts(1)}`);
      const unreachable = await openStore(store.address, { retryTimeoutMs: 0 });
      await failsWith(unreachable, { code: "STORE_FAILED", message: /is unreachable \(ECONNREFUSED\)/ });
    });
  });
}
