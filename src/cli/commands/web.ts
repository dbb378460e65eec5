import type { Command } from "commander";
import { ExitCode, RelightError } from "../../errors.ts";
import type { Session } from "../../jetstream/session.ts";
import { readOnlyStore } from "../../repository/store/guarded-store.ts";
import type { AccessFiles } from "../../web/server/access/access-settings.ts";
import type { Servers } from "../../web/server/changes/servers.ts";
import { accountFlags, addClusterOptions, connectionFlags, systemFlags } from "../options/connection-options.ts";
import { addRepositoryOptions, examples, openRepository, type RepositoryFlags } from "../options/repository-options.ts";
import { printJson, printSummary, printText } from "../output/print-text.ts";
import { connectCluster, runCommand } from "../run-command.ts";
import { tool } from "../version.ts";
import { registerChanges, registerUser } from "./web-people.ts";

interface Flags extends RepositoryFlags, AccessFiles {
  readonly listen: string;
  readonly json?: boolean;
}

export function registerWeb(parent: Command): void {
  const command = addRepositoryOptions(
    parent
      .command("web")
      .summary("show in the browser what would be lost now")
      .description(
        "Serves a page that says how much would be lost if everything were lost now, how long it would take to be back, and when that\n" +
          "was last proven. It changes nothing, neither in the repository nor in a server. It asks servers only to plan a restore or a\n" +
          "recovery. The agent serves the same page.",
      ),
  )
    .option("--listen <address>", "where the page is", "127.0.0.1:8421")
    .option("--sign-in <file>", "let in only the users in this file: see relight web user")
    .option("--certificate <file>", "speak TLS, with this certificate")
    .option("--certificate-key <file>", "its key")
    .option("--behind-proxy <address>", "the address that people use, if a proxy speaks TLS for the page")
    .option("--json", "JSON lines: the address of the page, and a summary at the end")
    .addHelpText("after", examples("web -r /backups/nats", "web -r s3://backups/nats --listen 8080"));
  addClusterOptions(command).action(async (flags: Flags) => {
    await runCommand(command, { stopping: "stopping" }, async ({ signal }) => {
      const { RepositoryView } = await import("../../agent/repository-view.ts");
      const { WebPage } = await import("../../web/server/web-page.ts");
      const { listenAddress, servePage } = await import("../../web/server/web-page.ts");
      const { readAccess, refuseOpenDoor } = await import("../../web/server/access/access-settings.ts");
      const { connectionWords, optionWords } = await import("../../web/server/agent-servers.ts");
      const [listen, access] = [listenAddress(flags.listen), await readAccess(flags)];
      refuseOpenDoor(listen.host, access);
      const repository = await openRepository(flags, { wrap: readOnlyStore });
      const { s3Endpoint, passwordFile, passwordCommand, identity } = flags;
      const place = { repository: repository.store.address, s3Endpoint, passwordFile, passwordCommand, identity };
      const servers: Servers = {
        tool,
        repositoryOptions: optionWords(place),
        openAccount: (account) => openAccount(command, account, signal),
        openCluster: () => connectCluster(command, signal),
        connectionOptions: (to) => {
          const further = to === "cluster" ? optionWords({ ...accountFlags(command), ...systemFlags(command) }) : [];
          return [...connectionWords(connectionFlags(command)), ...further];
        },
      };
      await using page = new WebPage({ repository, view: new RepositoryView(repository), access, servers });
      await using served = await servePage(page, listen, access);
      if (flags.json) printJson({ type: "page", address: served.address });
      else printText(`${served.address}\n`);
      if (!signal.aborted) await new Promise((resolve) => signal.addEventListener("abort", resolve, { once: true }));
      if (flags.json) printSummary("web", ExitCode.ok, { address: served.address });
      return ExitCode.ok;
    });
  });
  registerUser(command);
  registerChanges(command);
}

/** Throws USAGE where the connection leads to another account. */
async function openAccount(command: Command, account: string, signal: AbortSignal): Promise<Session> {
  const { openSession } = await import("../open-session.ts");
  const { accountName } = await import("../../backup/repository/account-name.ts");
  const session = await openSession(connectionFlags(command), signal);
  const found = (await accountName(session.api)) || account;
  if (found === account) return session;
  await session[Symbol.asyncDispose]();
  throw new RelightError("USAGE", `the connection leads to account ${found}, and not to ${account}`);
}
