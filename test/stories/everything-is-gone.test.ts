/** Follows docs/everything-is-gone.md, as it stands, on a host that has only what the page says to keep. */
import assert from "node:assert/strict";
import { cp, mkdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";
import { LocalServer } from "../../src/drill/servers/local-server.ts";
import { readProjectFile } from "../support/documented-rules.ts";
import { jsRequest } from "../support/js-request.ts";
import { pasteIntoShell } from "../support/relight-process.ts";
import { addMirror, addSourced, addStream, awaitMessages } from "../support/site/fill-site.ts";
import { compareSites, readSite } from "../support/site/read-site.ts";
import { TestSite } from "../support/site/test-site.ts";

/** `npm run test:full -- kubernetes` runs the rest. */
const [page = ""] = readProjectFile("docs/everything-is-gone.md").split("\n## In Kubernetes");
const blocks = (language: string): readonly string[] =>
  [...page.matchAll(new RegExp(`^\`\`\`${language}\\n([^\`]*)^\`\`\`$`, "gm"))].map(([, code = ""]) => code);

/** Puts a reader's own value in the place of an example. */
function filledIn(text: string, example: string, value: string): string {
  assert.ok(text.includes(example), `the page has no ${example}`);
  return text.replaceAll(example, value);
}

/** Pastes blocks of the page into one shell, on a new host. The first block has the addresses. */
async function follow(site: TestSite, host: string, url: string, isWanted = (_block: string) => true): Promise<string> {
  const home = join(site.directory, host);
  await mkdir(home, { recursive: true });
  await cp(site.systemCreds, join(home, "sys.creds"));
  await cp(site.signingKeys, join(home, "keys"), { recursive: true });
  await writeFile(join(home, "password.txt"), "secret\n");
  const [first = "", ...rest] = blocks("sh");
  const addressed = filledIn(filledIn(first, "/backups/nats", repositoryOf(site)), "nats://localhost:4222", url);
  const { code, stdout, stderr } = await pasteIntoShell(
    home,
    ["set -e", addressed, ...rest.filter(isWanted)].join("\n"),
    {},
  );
  assert.equal(code, 0, stdout + stderr);
  return stdout;
}

const repositoryOf = ({ directory }: TestSite): string => join(directory, "repository");

async function backUp(site: TestSite): Promise<void> {
  const variables = { RELIGHT_REPOSITORY: repositoryOf(site), RELIGHT_PASSWORD: "secret" };
  const run = await pasteIntoShell(site.directory, `relight init && relight backup ${site.flags.join(" ")}`, variables);
  assert.equal(run.code, 0, run.stdout + run.stderr);
}

describe("the runbook for a site that is gone", () => {
  it("brings back a wiped cluster with a leaf domain and copies across accounts", async () => {
    await using site = await TestSite.start({
      version: "2.14",
      size: 3,
      leaf: true,
      accounts: [
        { name: "SHOP", exports: true, leaf: true },
        { name: "AUDIT", importsFrom: ["SHOP"] },
      ],
    });
    await addStream(site, "SHOP/ORDERS", 50, { num_replicas: 3 });
    const config = { durable_name: "billing", ack_policy: "explicit" };
    await jsRequest(await site.connect("SHOP"), "CONSUMER.CREATE.ORDERS.billing", { stream_name: "ORDERS", config });
    await addStream(site, "SHOP/leaf/TILL", 20);
    await addSourced(site, "SHOP/SALES", ["SHOP/leaf/TILL"]);
    await addMirror(site, "AUDIT/ORDERS", "SHOP/ORDERS");
    await awaitMessages(site, "SHOP/SALES", 20);
    await awaitMessages(site, "AUDIT/ORDERS", 50);
    await backUp(site);
    const before = await readSite(site);
    await site.wipe();

    const output = await follow(site, "new-host", site.url);
    assert.match(
      output,
      /The site can hold it all.*as of .*no difference.*Nothing remains to do.*Everything came back/s,
    );
    assert.deepEqual(compareSites(before, await readSite(site)), []);
  });

  it("starts a server from the backup when the configuration is lost too", async () => {
    await using site = await TestSite.start({ version: "2.15", accounts: ["SHOP"] });
    await addStream(site, "SHOP/ORDERS", 50);
    await backUp(site);
    const { url } = site;
    await site.halt();

    await follow(site, "new-host", url, (block) => block.includes("operator.conf"));
    const operator = await readFile(join(site.directory, "new-host", "operator.conf"), "utf8");
    const stored = filledIn(blocks("conf")[0] ?? "", "/var/lib/nats", join(site.directory, "new-disk"));
    const config = filledIn(stored, "include operator.conf", operator);
    await using server = await LocalServer.start({ version: "2.15", jetStreamEnabled: false, config });
    const output = await follow(site, "new-host", server.url, (block) => /^relight (restore|backup)/.test(block));
    assert.match(output, /Restored 1 account and 1 stream with 50 messages.*ok +SHOP\/ORDERS: 50 messages/s);
  });
});
