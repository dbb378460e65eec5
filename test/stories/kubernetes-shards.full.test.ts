import assert from "node:assert/strict";
import { globSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { assertSameStream } from "../support/compare-streams.ts";
import { eventually } from "../support/eventually.ts";
import { fillStream } from "../support/fill.ts";
import { Kubernetes, type Namespace, needsKubernetes } from "../support/kubernetes/kubernetes.ts";
import { publishOne } from "../support/publish.ts";
import { readOneStream } from "../support/site/read-site.ts";
import { StoryServer } from "../support/story-server.ts";
import { createConsumer, createStream } from "../support/stream-setup.ts";

const install = (release: string, flags: string): string =>
  `helm install ${release} deploy/helm/relight -f values.yaml ${flags}`;
const streams = Array.from({ length: 16 }, (_, index) => `S${index}`);
const configurationFor = ({ server }: StoryServer): string =>
  `server: ${server.url}\nrepository: /backups/nats\nrpo: 5m\nbackup: { every: 10s }\ndrill: false\n`;

describe("four shards in Kubernetes", needsKubernetes, () => {
  const resources = new AsyncDisposableStack();
  let namespace: Namespace;
  let old: StoryServer;
  let volume: string;

  before(async () => {
    namespace = await resources.use(await Kubernetes.start()).namespace("nats");
    old = resources.use(await StoryServer.start("2.15"));
    for (const [seed, name] of streams.entries()) {
      await createStream(old.nc, { name, subjects: [name] });
      await createConsumer(old.nc, name, { durable_name: "worker", ack_policy: "explicit" });
      await fillStream(old.nc, name, { messages: 500, size: 2_000, kind: "random", subjects: [name], seed });
    }
    volume = await namespace.claim("backups", "ReadWriteMany");
    await namespace.run("kubectl create secret generic relight --from-literal=RELIGHT_PASSWORD=secret");
    namespace.write("values.yaml", {
      shards: 4,
      configuration: configurationFor(old),
      secrets: { environment: "relight" },
      claims: { backups: "backups" },
    });
  });
  after(() => resources.disposeAsync());

  it("back up every stream while publishers run, although one agent is lost", async () => {
    let isPublishing = true;
    const publishing = (async () => {
      for (let count = 0; isPublishing; count++, await sleep(20)) {
        await publishOne(old.nc, { subject: `S${count % streams.length}`, payload: `live ${count}` });
      }
    })();
    try {
      await namespace.run(install("relight", "--set init=true --wait"));
      const lost = await namespace.pod("relight-2", /backed up/);
      lost.stop("SIGKILL");
      await lost.ended;
      assert.notEqual(await namespace.pod("relight-2", /backed up/), lost);
    } finally {
      isPublishing = false;
      await publishing;
    }
    const agents = await Promise.all([0, 1, 2, 3].map((shard) => namespace.pod(`relight-${shard}`, /backed up/)));
    const live = await Promise.all(
      streams.map(async (name) => `${name} ${(await readOneStream(old.nc, name)).info.state.last_seq}`),
    );
    await eventually(async () => {
      const show = (await namespace.pod("relight-3")).exec("relight show latest --json");
      await show.ended;
      const stored = (JSON.parse(show.stdout) as { streams: { stream: string; last_seq: number }[] }).streams;
      assert.deepEqual(stored.map(({ stream, last_seq }) => `${stream} ${last_seq}`).sort(), live.sort());
    }, 3_000);
    const shares = agents.map(({ log }) => Number([...log.matchAll(/backed up (\d+) stream/g)].at(-1)?.[1]));
    assert.equal(
      shares.reduce((sum, share) => sum + share),
      streams.length,
    );
    await eventually(async () => {
      const metrics = await (await fetch(`http://${agents[0]?.address}:8420/metrics`)).text();
      for (const name of streams) assert.ok(metrics.includes(`stream="${name}"`), `shard 0 does not show ${name}`);
    }, 1_000);
    await namespace.run("helm uninstall relight --wait");
    assert.deepEqual(await Promise.all(agents.map(({ ended, exitCodes }) => ended.then(() => exitCodes))), [
      [0],
      [0],
      [0],
      [0],
    ]);
  });

  for (const ifExists of ["merge", "fail"]) {
    it(`restore every stream into a new server, although one pod is lost halfway: ${ifExists}`, async () => {
      await using fresh = await StoryServer.start("2.15");
      // Slow enough that the pod is lost between its first stream and its last.
      const restore = { ifExists, arguments: ["--parallel", 1, "--limit-download", "300KiB"] };
      namespace.write("new.yaml", { mode: "restore", configuration: configurationFor(fresh), restore });
      await namespace.run(install(ifExists, "-f new.yaml"));
      const done = /^(?:Done in .* stream|restored) /im;
      const lost = await namespace.pod(`${ifExists}-relight-1-1-`, done);
      lost.stop("SIGKILL");
      await lost.ended;
      assert.deepEqual(lost.exitCodes, [137]);
      assert.ok(lost.log.split(done).length <= 4, "the pod was lost after its last stream");

      const job = await namespace.job(`${ifExists}-relight-1`);
      assert.deepEqual([job.ended, job.completedIndexes], ["Complete", "0-3"], namespace.logs);
      assert.match(namespace.pods(`${ifExists}-relight-1-1-`).at(-1)?.log ?? "", /Shard 1\/4 will resume/);
      for (const name of streams) {
        assertSameStream(await readOneStream(old.nc, name), await readOneStream(fresh.nc, name));
      }
    });
  }

  it("drill every stream once", async () => {
    await namespace.run(install("drill", "--set mode=drill"));
    assert.equal((await namespace.job("drill-relight-1")).ended, "Complete", namespace.logs);
    const logs = await namespace.run("kubectl logs --prefix --tail=-1 -l app.kubernetes.io/instance=drill");
    const proven = [...logs.matchAll(/(S\d+) .* verified/g)].map(([, name]) => name);
    assert.deepEqual(proven.sort(), streams.toSorted(), logs);
  });

  it("back up as a job, in another number", async () => {
    await namespace.run(`${install("nightly", "--set 'mode=job,shards=2,job.schedule=0 0 29 2 *'")}
      kubectl create job now --from=cronjob/nightly-relight`);
    const job = await namespace.job("now");
    assert.deepEqual([job.ended, job.completedIndexes], ["Complete", "0,1"], namespace.logs);
  });

  it("do not repeat a drill that finds damage, and let the other shards end", async () => {
    const packs = globSync(join(volume, "nats", "packs", "**")).sort((a, b) => statSync(b).size - statSync(a).size);
    const [largest = ""] = packs;
    const bytes = readFileSync(largest);
    rmSync(largest);
    writeFileSync(largest, bytes.fill(0, bytes.length >> 1, (bytes.length >> 1) + 100));
    await namespace.run("helm upgrade drill deploy/helm/relight --reuse-values");
    const job = await namespace.job("drill-relight-2");
    assert.equal(job.ended, "FailedIndexes", namespace.logs);
    const exitCodes = namespace.pods("drill-relight-2").flatMap((pod) => pod.exitCodes);
    assert.match(exitCodes.sort().join(), /^0,0,0,1[35]$/);
  });

  it("give up at once with a wrong key, and try again while no server answers", async () => {
    await namespace.run(`kubectl create secret generic other --from-literal=RELIGHT_PASSWORD=other
      ${install("wrong", "--set mode=restore,secrets.environment=other")}`);
    const wrong = await namespace.job("wrong-relight-1");
    assert.equal(wrong.ended, "PodFailurePolicy");
    assert.match(wrong.conditions?.at(-1)?.message ?? "", /exit code 12/);
    assert.ok(namespace.pods("wrong-").length <= 4, "a shard was tried again");

    await old.server.kill();
    await namespace.run(install("early", "--set mode=restore,shards=1,restore.retries=1"));
    assert.equal((await namespace.job("early-relight-1")).ended, "FailedIndexes");
    assert.deepEqual(
      namespace.pods("early-").flatMap(({ exitCodes }) => exitCodes),
      [14, 14],
    );
  });

  it("end at their deadline", async () => {
    await namespace.run(install("late", "--set mode=restore,shards=1,restore.deadlineSeconds=2"));
    assert.equal((await namespace.job("late-relight-1")).ended, "DeadlineExceeded");
  });
});
