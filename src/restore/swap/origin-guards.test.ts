import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { FakeServer, permissionError, streamInfo, timedOut } from "../../../test/support/swap-model/fake-server.ts";
import { InstantClock } from "../../../test/support/swap-model/instant-clock.ts";
import { SwapScene } from "../../../test/support/swap-model/swap-scene.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { held } from "../../jetstream/held-consumer.ts";
import { setAside } from "../../jetstream/set-aside-config.ts";
import { keepAtOrigins, keepForCopies, releaseOrigins } from "./keep-at-origins.ts";
import { pauseMirrorOfQueue } from "./pause-mirror.ts";
import { withdrawSwap } from "./withdraw-swap.ts";

describe("the consumer that retains an origin's messages", () => {
  const copy: StreamConfig = {
    name: "S",
    sources: [{ name: "O" }, { name: "PLAIN" }, { name: "FAR", external: { api: "x" } }, { name: "O2" }],
  };
  const caughtUp = { name: "O", lag: 0, active: 0 };
  const newServer = () =>
    new FakeServer().put(
      streamInfo({ name: "PLAIN" }),
      ...["O", "O2", "FAR"].map((name) => streamInfo({ name, retention: "interest" })),
    );
  const retained = (server: FakeServer) => [...server.consumers.values()].map(({ stream_name }) => stream_name);

  it("is created for a week on each local interest origin, also of a blocked copy", async () => {
    const server = newServer();
    await keepAtOrigins(server.api, setAside(copy, "blocked"));
    assert.deepEqual(retained(server), ["O", "O2"]);
    for (const { config } of server.consumers.values())
      assert.deepEqual([config.ack_policy, config.inactive_threshold], ["explicit", 7 * 86_400e9]);
  });

  it("does not take a timeout for a missing origin", async () => {
    await assert.rejects(keepAtOrigins(newServer().fail("STREAM.INFO.O", timedOut()).api, copy), { code: "TIMEOUT" });
  });

  it("is deleted only when every link to its origin is active and has no lag", async () => {
    const cases = [
      [[caughtUp], ["O2"]],
      [[{ ...caughtUp, name: "O2" }], ["O"]],
      [[caughtUp, { ...caughtUp, name: "O2" }], []],
      [
        [caughtUp, { ...caughtUp, lag: 1 }],
        ["O", "O2"],
      ],
      [[{ ...caughtUp, active: -1 }], ["O", "O2"]],
      [[{ ...caughtUp, active: 2e9 }], ["O", "O2"]],
    ] as const;
    for (const [sources, left] of cases) {
      const server = newServer().on("STREAM.INFO.S", () => ({ sources }));
      await keepAtOrigins(server.api, copy);
      const notes = await releaseOrigins({ clock: new InstantClock(20_000) }, server.api, copy);
      assert.deepEqual([retained(server), notes.length], [left, left.length]);
    }
  });

  it("stays if the copy does not respond, the wait is cancelled, or it belongs to another copy", async () => {
    const server = newServer()
      .fail("STREAM.INFO.S", timedOut())
      .on("STREAM.INFO.T", () => ({ sources: [caughtUp] }));
    await keepAtOrigins(server.api, copy);
    await releaseOrigins({ ...server.context, signal: AbortSignal.abort() }, server.api, copy);
    assert.deepEqual(await releaseOrigins(server.context, server.api, { ...copy, name: "T" }), []);
    assert.deepEqual(retained(server), ["O", "O2"]);
  });

  it("is created on a swapped interest stream unless it is known to have no copies", async () => {
    const server = newServer();
    await keepForCopies(server.api, server.get("O").config);
    assert.deepEqual(retained(server), []);
    await keepForCopies(server.fail("STREAM.", permissionError()).api, server.get("O").config);
    await keepForCopies(server.put(streamInfo(copy)).api, server.get("PLAIN").config);
    assert.deepEqual(retained(server), ["O"]);
    const { faults } = await keepForCopies(server.fail("CONSUMER.", permissionError()).api, server.get("O").config);
    assert.match(faults?.[0]?.text ?? "", /may miss messages/);
  });
});

describe("the mirror of a work queue", () => {
  const mirror: StreamConfig = { name: "S", mirror: { name: "Q" } };
  const feeding = (stream: string) => ({ config: { metadata: { "_nats.mirror.stream": stream } } });
  const newScene = (idleSeconds = 60) =>
    new SwapScene({ ...mirror, subjects: [] })
      .put(streamInfo({ name: "Q", retention: "workqueue" }, 5, 995 - idleSeconds))
      .putConsumer("Q", "other", feeding("S2"))
      .putConsumer("Q", "feeder", feeding("S"));
  const pauseMirror = (server: FakeServer) => pauseMirrorOfQueue(server.context, server.api, mirror);
  const pauseRequest = "CONSUMER.PAUSE.Q.feeder";

  it("is paused before its safety backup, and resumed after the swap", async () => {
    const scene = newScene();
    await scene.swap().run();
    assert.deepEqual(scene.only(pauseRequest, "save", "verify"), [pauseRequest, "save", "verify", pauseRequest]);
    assert.deepEqual(
      [...scene.consumers.values()].map(({ paused }) => paused),
      [undefined, false],
    );
  });

  it("must have stored all messages that were delivered to it", async () => {
    const delivered = (stream_seq: number, num_ack_pending: number) =>
      newScene().putConsumer("Q", "feeder", { num_ack_pending, delivered: { stream_seq } });
    await pauseMirror(delivered(5, 1));
    await pauseMirror(delivered(6, 0));
    await assert.rejects(pauseMirror(delivered(6, 1)), /did not pause in time/);
    await assert.rejects(pauseMirror(newScene().on(pauseRequest, () => ({}))), /did not pause in time/);
  });

  it("may stay unpaused only if the queue has been idle for over a minute", async () => {
    await assert.rejects(pauseMirror(newScene(60).fail(pauseRequest, permissionError())), { code: "RESTORE_REFUSED" });
    await pauseMirror(newScene(61).fail(pauseRequest, permissionError()));
    await assert.rejects(pauseMirror(newScene().fail("STREAM.INFO.Q", timedOut())), { code: "TIMEOUT" });
  });

  it("is resumed when an interrupted swap is withdrawn, whose journal entry ends last", async () => {
    const scene = newScene()
      .putConsumer("Q", "feeder", { paused: true })
      .putConsumer("S", "c", { config: held({}, 0) });
    await withdrawSwap(scene.context, scene.api, scene.job.journal, mirror);
    const expected = [pauseRequest, "CONSUMER.CREATE.S.c", "end"];
    assert.deepEqual(scene.only(...expected), expected);
  });
});
