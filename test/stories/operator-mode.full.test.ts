/** Follows "Install in operator mode" in docs/accounts.md, as it stands, with the real `nsc`. */
import assert from "node:assert/strict";
import { cp, mkdir } from "node:fs/promises";
import { delimiter, dirname, join } from "node:path";
import { it } from "node:test";
import { commandsBelow } from "../support/commands-below.ts";
import { eventually } from "../support/eventually.ts";
import { jsRequest } from "../support/js-request.ts";
import { readProjectFile } from "../support/project-file.ts";
import { publishAll } from "../support/publish.ts";
import { pasteIntoShell } from "../support/relight-process.ts";
import { NscSite } from "../support/site/nsc-site.ts";
import type { StreamFacts } from "../support/stream-info.ts";

/** The subjects of a user in docs/permissions.md, with those that the page adds for the domain "hub". */
function documentedSubjects(user: string, list: "publish" | "subscribe"): string {
  const [, text = ""] =
    new RegExp(`user: ${user},.*?${list}: \\[(.*?)\\]`, "s").exec(readProjectFile("docs/permissions.md")) ??
    assert.fail(user);
  const subjects = Array.from(text.matchAll(/"([^"]+)"/g), ([, subject = ""]) => subject);
  return [...new Set([...subjects, ...subjects.map((subject) => subject.replace("$JS.API", "$JS.hub.API"))])].join(",");
}

it("the recipe gives the backup host keys that cannot restore, and the safe keys that can", async () => {
  await using site = await NscSite.create("2.15");
  const { nsc, directory: adminHome } = site;
  const streams = { SHOP: "ORDERS", BILLING: "INVOICES" };
  for (const account of Object.keys(streams)) await site.addAccount(account);
  await site.startHub();
  for (const [account, name] of Object.entries(streams)) {
    const nc = await site.connect(account);
    await eventually(() => jsRequest(nc, `STREAM.CREATE.${name}`, { name, subjects: [name], num_replicas: 3 }));
    await publishAll(
      nc,
      Array.from({ length: 20 }, () => ({ subject: name, payload: "real" })),
    );
  }
  const paste = async (code: number, home: string, commands: string, variables = {}): Promise<string> => {
    const run = await pasteIntoShell(home, `set -e\n${commands}`, { NATS_URL: site.url, ...variables });
    assert.equal(run.code, code, run.stdout + run.stderr);
    if (process.env.RELIGHT_SHOW_OUTPUT) console.log(run.stdout + run.stderr);
    return run.stdout + run.stderr;
  };
  const [makeKeys = "", setUp = ""] = commandsBelow("accounts.md", "Install in operator mode");
  const [recover = ""] = commandsBelow("accounts.md", "Restore one account's stream");
  await paste(0, adminHome, makeKeys, {
    ...nsc.variables,
    PATH: `${dirname(nsc.path)}${delimiter}${process.env.PATH}`,
    PUB: documentedSubjects("backup", "publish"),
    SUB: documentedSubjects("backup", "subscribe"),
    SYS_PUB: documentedSubjects("monitor", "publish"),
  });

  const host = join(adminHome, "backup-host");
  await mkdir(host);
  await cp(join(adminHome, "host"), join(host, "host"), { recursive: true });
  assert.match(await paste(0, host, setUp), /drill: passed/);
  const onHost = (code: number, commands: string): Promise<string> => paste(code, host, commands, { NATS_URL: "" });
  const shop = await site.connect("SHOP");
  const countOrders = async (): Promise<number> =>
    (await jsRequest<StreamFacts>(shop, "STREAM.INFO.ORDERS")).state.messages;
  await jsRequest(shop, "STREAM.PURGE.ORDERS");
  await onHost(16, "relight backup");
  assert.match(await onHost(14, "relight undo SHOP/ORDERS --yes"), /permission/i);
  assert.equal(await countOrders(), 0);

  await cp(join(adminHome, "safe"), join(host, "safe"), { recursive: true });
  await onHost(0, `${recover.trim()} --yes`);
  assert.equal(await countOrders(), 20);
  await onHost(0, "relight backup\nrelight status");
  await onHost(0, "relight drill restore --all-accounts --system-creds safe/sys.creds --signing-keys safe/keys");
});
