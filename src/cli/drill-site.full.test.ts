import assert from "node:assert/strict";
import { once } from "node:events";
import { cp, mkdir, readdir, rm, writeFile } from "node:fs/promises";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { jsRequest } from "../../test/support/js-request.ts";
import { pasteIntoShell, type RelightRun, runRelight, summaryOf } from "../../test/support/relight-process.ts";
import { ShippedSchemas } from "../../test/support/shipped-schemas.ts";
import { addMirror, addSourced, addStream, awaitMessages, publishTo } from "../../test/support/site/fill-site.ts";
import { seedPath } from "../../test/support/site/site-keys.ts";
import { TestSite } from "../../test/support/site/test-site.ts";
import { FactReader } from "../maintenance/overview/facts.ts";
import type { DrilledSite, DrilledStream } from "../maintenance/overview/restore-drill-report.ts";

import { openRepositoryFromFlags } from "./options/open-sites.ts";

const repositoryOf = ({ directory }: TestSite): string => join(directory, "repository");
const keysOf = (site: TestSite, keys = site.signingKeys): string =>
  `--system-creds ${site.systemCreds} --signing-keys ${keys}`;

function told(run: RelightRun, code: number): RelightRun {
  if (process.env.SHOW) console.log(run.stderr + run.stdout);
  assert.equal(run.code, code, run.stderr + run.stdout);
  return run;
}

async function backUp(site: TestSite, code = 0, ...streams: readonly string[]): Promise<void> {
  await runRelight(site.directory, ["init", "-r", repositoryOf(site), "--no-encryption"]);
  told(await runRelight(site.directory, ["backup", ...streams, ...site.flags, "-r", repositoryOf(site)]), code);
}

/** Also checks that the drill leaves no file behind. */
async function drill(site: TestSite, code: number, flags: string, variables = {}): Promise<RelightRun> {
  const scratch = join(site.directory, "scratch");
  await mkdir(scratch, { recursive: true });
  const line = `relight drill restore --all-accounts -r ${repositoryOf(site)} ${flags}`;
  const run = told(await pasteIntoShell(site.directory, line, { TMPDIR: scratch, ...variables }), code);
  assert.deepEqual(
    (await readdir(scratch)).filter((name) => name.startsWith("relight-")),
    [],
  );
  return run;
}

interface Drilled {
  readonly streams: readonly DrilledStream[];
  readonly site: DrilledSite;
}

function drilledIn(run: RelightRun): Drilled {
  new ShippedSchemas().check("drill-restore", summaryOf(run));
  return summaryOf(run) as unknown as Drilled;
}

describe("a drill of a site with copies across accounts and domains", () => {
  let site: TestSite;
  /** Stands for the real site, at every address that the drill could learn. */
  const real = createServer((socket) => {
    contacts++;
    socket.destroy();
  });
  let contacts = 0;
  let realUrl = "";

  before(async () => {
    await once(real.listen(0, "127.0.0.1"), "listening");
    const { port } = real.address() as AddressInfo;
    realUrl = `nats://127.0.0.1:${port}`;
    site = await TestSite.start({
      version: "2.14",
      leaf: true,
      operator: { account_server_url: `http://127.0.0.1:${port}/jwt/v1`, operator_service_urls: [realUrl] },
      accounts: [
        { name: "SHOP", exports: true, leaf: true },
        { name: "AUDIT", key: "scoped", importsFrom: ["SHOP"] },
        "IDLE",
      ],
    });
    await addStream(site, "SHOP/ORDERS", 30);
    await jsRequest(await site.connect("SHOP"), "CONSUMER.CREATE.ORDERS.billing", {
      stream_name: "ORDERS",
      config: { durable_name: "billing", ack_policy: "explicit" },
    });
    await addStream(site, "SHOP/CARTS", 5, { storage: "memory" });
    await addStream(site, "SHOP/leaf/TILL", 20);
    await addSourced(site, "SHOP/SALES", ["SHOP/leaf/TILL"]);
    await addMirror(site, "AUDIT/ORDERS", "SHOP/ORDERS");
    await awaitMessages(site, "SHOP/SALES", 20);
    await awaitMessages(site, "AUDIT/ORDERS", 30);
    await backUp(site);
    // The backup of the mirror is now behind that of its origin, as it is while publishers run.
    await publishTo(site, "SHOP/ORDERS", 4);
    await backUp(site, 0, "SHOP/ORDERS");
    await site.halt();
  });
  after(async () => {
    real.close();
    await site.stop();
  });

  it("proves that the kept keys are enough, never contacts the site, and counts in the time to be back", async () => {
    const context = join(site.directory, "sys.json");
    await writeFile(context, JSON.stringify({ url: realUrl, creds: site.systemCreds }));
    const flags = `--system-context ${context} --signing-keys ${site.signingKeys} --json`;
    const drilled = drilledIn(await drill(site, 0, flags, { NATS_URL: realUrl }));
    assert.deepEqual(drilled.streams.map(({ stream, messages }) => `${stream} ${messages}`).sort(), [
      ...["CARTS 5", "ORDERS 30", "ORDERS 34", "SALES 20", "TILL 20"],
    ]);
    assert.ok(
      drilled.streams.some(({ notes }) =>
        notes.includes("the stream received new messages from its origin during the drill (up to sequence 34)"),
      ),
    );
    assert.equal(drilled.site.accounts, 3);
    assert.deepEqual(
      drilled.site.unproven.filter((text) => !text.includes("leaf nodes")),
      [],
    );
    assert.equal(contacts, 0);
    const facts = await new FactReader(await openRepositoryFromFlags({ repository: repositoryOf(site) })).read();
    assert.ok((facts.newest["drill-site"]?.content.beyondStreamsMs ?? 0) > 0);
    assert.deepEqual([facts.drills.size, facts.restores], [5, []]);
  });

  it("without keys restores the same, and says what it has not proven", async () => {
    const { stdout } = await drill(site, 0, "");
    assert.match(
      stdout,
      /Not tested by this drill\n.*your signing keys work.*\n.*your system account credentials work/,
    );
    assert.match(stdout, /✓ SHOP@leaf\/TILL.*Drill passed: restored 5 streams in 3 accounts \(109 messages\)/s);
    assert.equal(contacts, 0);
  });

  it("fails if the key of one account was not kept", async () => {
    const keys = join(site.directory, "some-keys");
    await cp(site.signingKeys, keys, { recursive: true });
    await rm(seedPath(keys, site.account("AUDIT").signingKey.getPublicKey()));
    const { stdout } = await drill(site, 15, keysOf(site, keys));
    assert.match(stdout, /✗ AUDIT@hub\/ORDERS.*\n.*restore failed: no signing key/);
    assert.match(stdout, /Drill failed: 1 of 5 streams/);
  });

  it("does not begin with a user of another account in the place of the system account's", async () => {
    const { stderr } = await drill(site, 14, `--system-creds ${await site.credsFile("SHOP")}`);
    assert.match(stderr, /rejected the system account credentials/);
  });

  it("in shards reports each stream once", async () => {
    const reported: string[] = [];
    for (const shard of ["0/2", "1/2"]) {
      const { streams } = drilledIn(await drill(site, 0, `${keysOf(site)} --shard ${shard} --json`));
      reported.push(...streams.map(({ stream }) => stream));
    }
    assert.deepEqual(reported.sort(), ["CARTS", "ORDERS", "ORDERS", "SALES", "TILL"]);
  });
});

describe("a drill of a site", () => {
  it("starts a cluster for an account that has limits only for three replicas", async () => {
    const limits = { mem_storage: -1, disk_storage: 1e8, streams: -1, consumer: -1 };
    await using site = await TestSite.start({
      version: "2.15",
      size: 3,
      accounts: [{ name: "TIERED", jetStream: { tiered_limits: { R3: limits } } }],
    });
    await addStream(site, "TIERED/ORDERS", 10, { num_replicas: 3 });
    await backUp(site);
    await site.halt();
    assert.match(
      (await drill(site, 0, keysOf(site))).stdout,
      /Restoring to 3 test servers.*✓ TIERED\/ORDERS +10 messages/s,
    );
  });

  it("fails for a stream without a backup, and for one that no longer fits its account's limits", async () => {
    await using site = await TestSite.start({ version: "2.10", accounts: ["SHOP", { name: "VAULT", key: "none" }] });
    for (const path of ["SHOP/A", "SHOP/B", "VAULT/SECRETS"] as const) await addStream(site, path, 3);
    await site.updateAccount("SHOP", { jetStream: { streams: 1 }, issued: new Date(Date.now() + 1_000) });
    await backUp(site, 3);
    await site.halt();
    const { streams, site: found } = drilledIn(await drill(site, 15, "--json"));
    assert.deepEqual(streams.map(({ differences }) => differences.length).sort(), [0, 1]);
    assert.deepEqual(found.differences, ["VAULT/SECRETS: the stream exists on the site but has no backup"]);
  });
});
