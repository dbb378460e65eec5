import assert from "node:assert/strict";
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { it } from "node:test";
import { backupToRepository } from "../../src/backup/repository/backup-to-repository.ts";
import { identifySite } from "../../src/backup/site/identify-site.ts";
import { stayWithSite } from "../../src/backup/site/stay-with-site.ts";
import { LocalServer } from "../../src/drill/servers/local-server.ts";
import { eventually } from "../support/eventually.ts";
import { openTestSession } from "../support/open-test-session.ts";
import { SharedRepository, write } from "../support/sites.ts";
import { TcpProxy } from "../support/tcp-proxy.ts";

const config = `accounts {
  APP {jetstream: enabled, users: [{user: app, password: secret}]}
  BILL {jetstream: enabled, users: [{user: bill, password: secret}]}
}`;

const urlOf = ({ url }: { readonly url: string }, user: string): string => url.replace("//", `//${user}:secret@`);

it("ST-36: an account that leads to another site is not backed up as this one", async ({ mock }) => {
  await using shared = await SharedRepository.start();
  await using prod = await LocalServer.start({ version: "2.15", name: "prod", config });
  await using staging = await LocalServer.start({ version: "2.15", name: "staging", config });
  await write(urlOf(staging, "bill"), ["test"], "INVOICES");
  await write(urlOf(prod, "app"), ["order"]);
  await write(urlOf(prod, "bill"), ["invoice"], "INVOICES");
  const contexts = join(shared.directory, "nats", "context");
  await mkdir(contexts, { recursive: true });
  const point = (user: string, { url }: LocalServer): Promise<void> =>
    writeFile(join(contexts, `${user}.json`), JSON.stringify({ url, user, password: "secret" }));
  const backup = "backup --context app --account-context bill";
  await point("app", prod);
  await point("bill", prod);
  await shared.ends(0, undefined, backup);

  await point("bill", staging);
  assert.match(await shared.ends(1, undefined, backup), /staging .* used for account BILL, is not site prod/);
  const setup = `setup --yes --account-context app --account-context bill --agent-config ${shared.directory}/new/relight.yaml`;
  assert.match(await shared.ends(1, undefined, setup), /are separate sites/);

  // The second account's address is redirected while a backup runs.
  let proxy = await TcpProxy.start({ targetPort: prod.port });
  await using _proxies = { [Symbol.asyncDispose]: () => proxy[Symbol.asyncDispose]() };
  await using app = await openTestSession(urlOf(prod, "app"));
  await using bill = await openTestSession(urlOf(proxy, "bill"));
  const whole = await shared.open();
  const repository = whole.ofSite((await identifySite({}, whole, [app, bill])).site);
  const redirect = async (): Promise<void> => {
    const { port } = proxy;
    await proxy[Symbol.asyncDispose]();
    proxy = await TcpProxy.start({ targetPort: staging.port, port });
    await eventually(() => assert.equal(bill.api.connection.info?.server_name, "staging"));
  };
  const snapshots = repository.snapshots.bind(repository);
  let redirected: Promise<void> | undefined;
  mock.method(repository, "snapshots", async (...args: Parameters<typeof snapshots>) => {
    redirected ??= redirect();
    await redirected;
    return await snapshots(...args);
  });
  const confirmSite = (): Promise<void> => stayWithSite({}, repository, [app, bill], {});
  const run = backupToRepository(repository, [app, bill], { tool: "test", confirmSite });
  await assert.rejects(run, { code: "SITE_MISMATCH" });
  assert.deepEqual(await shared.stored("prod", "latest", "INVOICES"), ["invoice"]);
});
