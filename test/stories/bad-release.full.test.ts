/** Follows "Remove a bad release's messages" in docs/browsing.md, as it stands, with the real `nats` CLI. */
import assert from "node:assert/strict";
import { delimiter, dirname } from "node:path";
import { describe, it } from "node:test";
import { commandsBelow } from "../support/commands-below.ts";
import { NatsCli } from "../support/nats-cli.ts";
import { saveContexts } from "../support/nats-contexts.ts";
import { onPath } from "../support/on-path.ts";
import { publishAll } from "../support/publish.ts";
import { pasteIntoShell } from "../support/relight-process.ts";
import { filledIn } from "../support/site/runbook.ts";
import { numbered, read, SharedRepository, withConnection, write } from "../support/sites.ts";

const cases = [
  { bad: 20, backupCode: 16, statusCode: 1 },
  { bad: 2, backupCode: 0, statusCode: 3 },
];

describe("the recipe for a bad release's messages", { skip: !onPath("jq") && "needs jq" }, () => {
  for (const { bad, backupCode, statusCode } of cases) {
    it(`removes just those ${bad}, and ends with a green status`, async () => {
      await using shared = await SharedRepository.start();
      const home = shared.directory;
      const prod = await shared.place("prod");
      await saveContexts(home, { prod: { url: prod.url } });
      const natsCli = await NatsCli.find(home);
      const PATH = `${dirname(natsCli.path)}${delimiter}${process.env.PATH}`;
      const variables = { PATH, NATS_CONTEXT: "prod", RELIGHT_REPOSITORY: shared.address };
      const paste = async (code: number, commands: string): Promise<void> => {
        const run = await pasteIntoShell(home, `set -e\n${commands}`, variables);
        assert.equal(run.code, code, run.stdout + run.stderr);
        if (process.env.RELIGHT_SHOW_OUTPUT) console.log(run.stdout + run.stderr);
      };
      const publishAs = (release: string, payloads: readonly string[]): Promise<unknown> =>
        withConnection(prod.url, (nc) =>
          publishAll(
            nc,
            payloads.map((payload) => ({ subject: "ORDERS", payload, headers: [["Release", release]] })),
          ),
        );

      // In an earlier life of the stream, the release had the sequences that good messages have now.
      await write(prod.url, []);
      await publishAs("2.4.0", numbered("trial", 5));
      await paste(0, "relight backup");
      await prod.api("STREAM.DELETE.ORDERS");
      await write(prod.url, numbered("good", 40));
      await paste(16, "relight backup");
      await paste(0, "relight release ORDERS");
      await publishAs("2.4.0", numbered("bad", bad));
      await publishAs("2.4.1", ["good 41"]);

      const [find = "", remove = "", accept = ""] = commandsBelow("browsing.md", "Remove a bad release");
      await paste(0, filledIn(find, "APP/", "\\$G/"));
      await paste(backupCode, remove);
      assert.deepEqual(await read(prod.url), numbered("good", 41));
      await paste(statusCode, "relight status");
      await paste(0, `${filledIn(accept, "APP/", "\\$G/")}relight status\nrelight backup`);
      assert.deepEqual(await shared.stored("prod"), numbered("good", 41));
    });
  }
});
