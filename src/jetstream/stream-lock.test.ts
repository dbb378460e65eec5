import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import { eventually } from "../../test/support/eventually.ts";
import { TcpProxy } from "../../test/support/tcp-proxy.ts";
import { LocalServer } from "../drill/servers/local-server.ts";
import { type Clock, systemClock } from "../system/clock.ts";
import type { LockApi } from "./lock-channel.ts";
import { isStreamLocked, StreamLock } from "./stream-lock.ts";

describe("the lock of restores", () => {
  let server: LocalServer;
  const connections: NatsConnection[] = [];
  before(async () => {
    const own = { allow: ["_OWN.>"] };
    const users = [
      { user: "all", password: "x" },
      { user: "own", password: "x", permissions: { publish: own, subscribe: own } },
    ];
    server = await LocalServer.start({ version: "2.15", accounts: [{ name: "A", users }] });
  });
  after(async () => {
    await Promise.all(connections.map((connection) => connection.close()));
    await server[Symbol.asyncDispose]();
  });

  async function process(inboxPrefix = "_INBOX", { user = "all", url = server.url } = {}): Promise<LockApi> {
    const connection = await connect({ servers: url, user, pass: "x", inboxPrefix });
    connections.push(connection);
    return { connection, prefix: "$JS.API", inboxPrefix };
  }

  /** A busy machine must not make a holder look dead. */
  const patient: Clock = { ...systemClock, sleep: (ms) => systemClock.sleep(8 * ms) };

  it("MG-08: refuses a stream that another process holds, also under another inbox prefix", async () => {
    using first = new StreamLock({}, await process("_ONE"));
    await first.take(["A", "B"]);
    using second = new StreamLock({ clock: patient }, await process("_TWO"));
    await assert.rejects(second.take(["C", "B"]), { code: "LOCKED", context: { stream: "B" } });
    await second.take(["C"]);
    first.release(["B"]);
    await eventually(() => second.take(["B"]));
  });

  it("holds for users that may use only their own prefix, and within one process", async () => {
    const api = await process("_OWN", { user: "own" });
    using first = new StreamLock({}, api);
    await first.take(["A"]);
    assert.equal(await isStreamLocked(api, "A"), true);
    using second = new StreamLock({ clock: patient }, await process("_OWN", { user: "own" }));
    assert.deepEqual([await second.isTaken("A"), await second.isTaken("B")], [true, false]);
  });

  it("waits for no answer if nobody else listens", async () => {
    const slept: number[] = [];
    const clock: Clock = { ...systemClock, sleep: (ms) => systemClock.sleep(0 * slept.push(ms)) };
    await eventually(async () => {
      slept.length = 0;
      using lock = new StreamLock({ clock }, await process("_ALONE"));
      await lock.take(["A"]);
      assert.deepEqual(slept, [0]);
    });
  });

  it("passes to another process while its holder sleeps, and the holder then waits for it", async () => {
    await using proxy = await TcpProxy.start({ targetPort: server.port });
    using sleeper = new StreamLock({}, await process("_INBOX", { url: proxy.url }));
    await sleeper.take(["A"]);
    proxy.stall("toClient");
    using other = new StreamLock({}, await process());
    await other.take(["A"]);
    proxy.resume();
    await eventually(async () => assert.ok(await sleeper.isTaken("A")));
    const order: string[] = [];
    const waiting = sleeper.confirm({}, "A").then((wasTaken) => order.push(`confirmed ${wasTaken}`));
    await sleep(300);
    order.push("released");
    other.release(["A"]);
    await waiting;
    assert.deepEqual(order, ["released", "confirmed true"]);
    assert.equal(await sleeper.confirm({}, "A"), false);
  });

  it("SH-14: gives no two processes the turn at once", async () => {
    let holders = 0;
    let most = 0;
    const takeTurns = async (): Promise<void> => {
      using lock = new StreamLock({}, await process());
      for (let round = 0; round < 15; round++) {
        const end = await lock.turn();
        most = Math.max(most, ++holders);
        await sleep(2);
        holders--;
        end();
      }
    };
    await Promise.all(Array.from({ length: 6 }, takeTurns));
    assert.equal(most, 1);
  });
});
