import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempDisposable } from "node:fs/promises";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import type { Page } from "playwright-core";
import { MergeScene } from "../../../../test/support/memory-jetstream/merge-scene.ts";
import { openBrowser } from "../../../../test/support/page/open-browser.ts";
import { overviewDocument } from "../../../../test/support/page/page-documents.ts";
import { signIn, usersFile } from "../../../../test/support/page/sign-in.ts";
import { noServers } from "../../../../test/support/page-client.ts";
import { degraded, lostR1 } from "../../../../test/support/scripted-cluster.ts";
import { backup, type Situation, sketchRequest, three, whole } from "../../../../test/support/sketch-situation.ts";
import type { ApplyRequest } from "../../../cluster/apply/apply-recovery.ts";
import type { ClusterSession } from "../../../cluster/apply/cluster-session.ts";
import { type PlannedRecovery, planWithDoubts } from "../../../cluster/apply/plan-recovery.ts";
import type { RecoveryOutcome } from "../../../cluster/apply/recovery-request.ts";
import { emptyReport } from "../../../restore/plan/loss-report.ts";
import { systemClock } from "../../../system/clock.ts";
import { readUsers } from "../../server/access/passwords.ts";
import { WatchedFiles } from "../../server/access/watched-files.ts";
import { changeRoutes } from "../../server/change-routes.ts";
import { Jobs } from "../../server/changes/jobs.ts";
import { RecoveryService } from "../../server/changes/recovery-service.ts";
import { clusterPicture } from "../../server/documents/cluster-picture.ts";
import { findRoute } from "../../server/http/routes.ts";
import { PageFront } from "../../server/page-front.ts";
import type { Ask } from "../../server/read-routes.ts";

/** Sign-in, routes, the service and the planner are real. The probes are simulated, and recoveries are only recorded. */
async function serveCluster(resources: AsyncDisposableStack) {
  const cluster = {
    situation: { servers: three, streams: [whole()] } as Situation,
    revision: 1,
    probing: Promise.resolve(),
  };
  const applied: ApplyRequest[] = [];
  const { repository } = new MergeScene();
  const jobs = new Jobs({
    signal: new AbortController().signal,
    repository,
    onChange(job) {
      front.events.send("job", job);
      if (job.state !== "running") front.events.send("overview", {});
    },
  });
  resources.defer(() => jobs.end());
  const session = { system: { info: { cluster: "C" } }, async [Symbol.asyncDispose]() {} } as unknown as ClusterSession;
  const recovery = new RecoveryService(
    repository,
    { ...noServers, openCluster: async () => session },
    jobs,
    systemClock,
    {
      async planRecovery({ words }) {
        await cluster.probing;
        const facts = { ...sketchRequest(cluster.situation), words };
        return {
          ...facts,
          facts,
          plan: planWithDoubts(facts),
          file: { before: facts.ledger },
        } as unknown as PlannedRecovery;
      },
      async applyRecovery(request) {
        applied.push(request);
        return {
          status: "recovered",
          summary: "Recovered.",
          left: [],
          lossReport: emptyReport,
        } as unknown as RecoveryOutcome;
      },
    },
  );
  const lines = await usersFile("ann", "bob");
  const users = await WatchedFiles.open({
    title: "the users",
    paths: [],
    read: async () => lines,
    parse: () => readUsers(lines, "users"),
  });
  const access = { users, token: undefined, tls: undefined, proxy: undefined, allow: ["recover" as const] };
  const front: PageFront = new PageFront(
    access,
    () => {},
    async ({ method, url, session, body, signal }) => {
      if (url.pathname === "/api/overview") return overviewDocument([], session);
      if (url.pathname === "/api/cluster-picture") {
        const { clusterState, ledger } = sketchRequest(cluster.situation);
        return { ...clusterPicture(clusterState, ledger), ageMs: 0, revision: cluster.revision };
      }
      const route = findRoute(changeRoutes, method, url.pathname);
      const ask = { words: route?.words, query: url.searchParams, session, body: await body(), signal };
      return await route?.answer({ ...ask, services: { recovery, jobs } } as Ask);
    },
  );
  const server = resources.use(createServer((request, response) => void front.handle(request, response)));
  resources.use(front);
  await once(server.listen(0, "127.0.0.1"), "listening");
  return { cluster, applied, url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/#/cluster` };
}

it("the cluster page with two users", async (t) => {
  await using resources = new AsyncDisposableStack();
  process.env.XDG_STATE_HOME = resources.use(await mkdtempDisposable(join(tmpdir(), "relight-test-"))).path;
  const { cluster, applied, url } = await serveCluster(resources);
  const browser = resources.use(await openBrowser());
  const [ann, bob] = [await signIn(browser, url, "ann"), await signIn(browser, url, "bob")];
  const change = (situation: Situation): void =>
    void Object.assign(cluster, { situation, revision: cluster.revision + 1 });
  const confirmation = (page: Page) => page.getByLabel("Type n3 to confirm");
  const recover = (page: Page) => page.getByRole("button", { name: "Recover the cluster" }).click();

  await t.test("reports a dead server without a reload", async () => {
    await ann.getByRole("heading", { name: "All 3 servers are healthy" }).waitFor();
    change({ ...degraded, servers: ["n1", "n2", "!n3"] });
    for (const page of [ann, bob]) await page.getByRole("heading", { name: "1 of 3 servers is unhealthy" }).waitFor();
    await ann.getByText("Restart n3. If its disk").waitFor();
    await ann.getByRole("banner").getByText("Critical").waitFor();
  });

  await t.test("does not advise restarting a server that is permanently lost", async () => {
    await ann.getByLabel("Treat n3 as permanently lost").check();
    await ann.reload();
    await ann.getByText("Keep n3 stopped.").waitFor();
    const nextStep = await ann.getByRole("region", { name: "Next step" }).innerText();
    assert.match(nextStep, /Add 1 server[\s\S]*cluster apply --gone n3 .*--without-spare/);
    assert.doesNotMatch(nextStep, /restart/i);
  });

  await t.test("shows a changed plan before anything runs", async () => {
    change(degraded);
    await confirmation(ann).fill("n3");
    // No probe has seen this yet.
    cluster.situation = { ...lostR1, backups: [backup("ONE")] };
    const probe = Promise.withResolvers<void>();
    cluster.probing = probe.promise;
    try {
      await recover(ann);
      for (const page of [ann, bob]) await page.getByText("when the running job has ended").waitFor();
    } finally {
      probe.resolve();
    }
    await ann.getByText("the recovery plan has changed").waitFor();
    await ann.getByText("Restore APP/ONE from the backup").waitFor();
    assert.equal(await confirmation(ann).inputValue(), "");
    assert.equal(await ann.getByText("--without-spare").count(), 0);
    assert.deepEqual(applied, []);
  });

  await t.test("keeps an unchanged plan through a refresh and a colleague's visit, and runs it once", async () => {
    await confirmation(ann).fill("n3");
    await Promise.all([ann.waitForResponse("**/api/cluster?gone=n3"), change(cluster.situation)]);
    await bob.getByLabel("Treat n3 as permanently lost").check();
    await confirmation(bob).waitFor();
    await bob.getByLabel("Treat n3 as permanently lost").uncheck();
    await bob.getByText("Restart n3. If its disk").waitFor();
    await bob.getByLabel("Treat n3 as permanently lost").check();
    await confirmation(bob).waitFor();
    await recover(ann);
    await ann.getByText("Recovered.").first().waitFor();
    assert.deepEqual(
      applied.map(({ occasion }) => occasion),
      ["ann started the recovery from the web UI"],
    );
  });

  await t.test("clears everybody's lost servers after a recovery, also in an older address", async () => {
    const lostBox = (page: Page) => page.getByRole("checkbox", { name: "Treat n3 as permanently lost", checked: true });
    for (const page of [ann, bob]) await lostBox(page).waitFor({ state: "detached" });
    await bob.getByLabel("Treat n3 as permanently lost").check();
    await bob.reload();
    await confirmation(bob).waitFor();
    await bob.goto(`${url}?gone=n3&after=start`);
    await bob.waitForURL(url);
  });

  await t.test("clears a lost server that a recovery on the command line has replaced", async () => {
    await bob.getByLabel("Treat n3 as permanently lost").check();
    change({ servers: three, streams: [whole()] });
    await bob.waitForURL(url);
  });
});
