import type { Command } from "commander";
import { RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { connectionWords, optionWords, repositoryWords } from "../../hints/suggested-commands.ts";
import { readOnlyStore } from "../../repository/store/guarded-store.ts";
import { storeFlagsOf } from "../../repository/store/store-kinds.ts";
import type { AccessFiles } from "../../web/server/access/access-settings.ts";
import type { listChanges } from "../../web/server/changes/change-log.ts";
import type { Servers } from "../../web/server/changes/servers.ts";
import { askSecret } from "../ask-secret.ts";
import { accountFlags, addClusterOptions, connectionFlags, systemFlags } from "../options/connection-options.ts";
import { flagOption } from "../options/flag-option.ts";
import { openRepositoryFromFlags } from "../options/open-sites.ts";
import { addRepositoryOptions, examples, type RepositoryFlags } from "../options/repository-options.ts";
import { jsonOption } from "../options/shared-options.ts";
import { addSiteOptions, checkSiteFlags, siteFlags } from "../options/site-options.ts";
import { printJson, printSummary, printText } from "../output/print-text.ts";
import type { Renderer } from "../output/renderer.ts";
import { renderTable } from "../output/table.ts";
import { performCommand } from "../perform-command.ts";
import { connectCluster } from "../run-command.ts";
import { tool } from "../version.ts";
import type { UrlFlags, WebUrl } from "../web-url.ts";

interface Flags extends RepositoryFlags, Omit<AccessFiles, "signIn" | "behindProxy"> {
  readonly usersFile?: string;
  readonly publicUrl?: string;
  readonly listen: string;
}

export function registerWeb(parent: Command): void {
  const command = addRepositoryOptions(
    parent
      .command("web")
      .summary("serve the backup status in a web UI")
      .description(
        "Serves a read-only web UI that shows the potential data loss, the estimated restore time and the last restore test. It does\n" +
          "not modify the repository or the NATS servers, and connects to servers only to plan a restore or recovery. The agent also\n" +
          "serves the web UI. Without a users file, the web UI requires a token: see `relight web url`.",
      ),
  )
    .addOption(flagOption("listen"))
    .addOption(flagOption("signIn"))
    .addOption(flagOption("certificate"))
    .addOption(flagOption("certificateKey"))
    .addOption(flagOption("behindProxy"))
    .addOption(jsonOption("print the web UI URL and a final summary as JSON lines"))
    .addHelpText("after", examples("web -r /backups/nats", "web -r s3://backups/nats --listen 8080"));
  addSiteOptions(addClusterOptions(command)).action(async (flags: Flags) => {
    await performCommand(command, {
      stopping: "stopping",
      renderer: addressRenderer,
      call: async ({ signal, clock, onEvent }) => {
        const { RepositoryView } = await import("../../agent/repository-view.ts");
        const { servePage, WebPage } = await import("../../web/server/web-page.ts");
        const { listenAddress } = await import("../../web/server/web-address.ts");
        const { urlWithToken } = await import("../../web/server/access/token-file.ts");
        const { readAccess, requireSecureAccess } = await import("../../web/server/access/access-settings.ts");
        checkSiteFlags(command, { isWhole: true });
        const listen = listenAddress(flags.listen);
        const access = await readAccess({ ...flags, signIn: flags.usersFile, behindProxy: flags.publicUrl });
        requireSecureAccess(listen.host, access);
        const repository = await openRepositoryFromFlags(flags, { wrap: readOnlyStore });
        const { passwordFile, passwordCommand, identity } = flags;
        const place = {
          repository: repository.store.address,
          ...storeFlagsOf(flags),
          passwordFile,
          passwordCommand,
          identity,
        };
        const connection = connectionWords({ ...connectionFlags(command) });
        const further = optionWords({ ...accountFlags(command), ...systemFlags(command) });
        const { allAccounts, signingKeys, credentialsCommand } = siteFlags(command);
        // The web UI may be seen by others, and the arguments of a command may be secret.
        const ways = {
          signingKeys,
          credentialsCommand: /\s/.test(credentialsCommand ?? "") ? undefined : credentialsCommand,
        };
        const site = allAccounts ? [Flag.allAccounts, ...further, ...optionWords(ways)] : [];
        const asOf = flags.asOf?.toISOString();
        const { WebAccounts } = await import("../web-accounts.ts");
        const accounts = new WebAccounts(command, connection);
        const servers: Servers = {
          tool,
          repositoryOptions: repositoryWords({ ...place, asOf }),
          openAccount: (account) => accounts.open(account, signal),
          logins: async () => (await import("../logins-of.ts")).loginsOf(command),
          openCluster: () => connectCluster(command, signal),
          connectionOptions: (to) => {
            if (to === "cluster") return [...connection, ...(allAccounts ? site : further)];
            return allAccounts ? [...connection, ...site.slice(1)] : accounts.flagsFor(to.account, view.facts.streams);
          },
        };
        const view = new RepositoryView(
          repository,
          (facts, account) => ({
            repository: repositoryWords(place),
            connection: allAccounts || account === null ? connection : accounts.flagsFor(account, facts.streams),
            site,
            asOf,
          }),
          { clock, fileTargets: flags.fileTargets },
        );
        const log = (text: string): void =>
          void process.stderr.write(`${new Date(clock.now()).toISOString()} ${text}\n`);
        await using page = new WebPage({ repository, view, access, servers, log });
        await using served = await servePage(page, listen, access);
        const token = await access.token?.load(log);
        // Output that does not go to a terminal may be a log.
        const showsToken = token !== undefined && process.stdout.isTTY && !command.getOptionValue("json");
        onEvent(showsToken ? urlWithToken(served.address, token) : served.address);
        if (access.token && token && !showsToken) log(access.token.hint({ ...listen, port: served.port }));
        if (!signal.aborted) await new Promise((resolve) => signal.addEventListener("abort", resolve, { once: true }));
        return served.address;
      },
    });
  });
  registerUrl(command);
  registerUser(command);
  registerChanges(command);
}

/** The address is an event when the web UI is ready, and the result when it has ended. */
const addressRenderer: Renderer<string, string> = {
  eventText: (address) => printText(`${address}\n`),
  eventJson: (address) => printJson({ type: "page", address }),
  json: (address, exitCode) => printSummary("web", exitCode, { address }),
};

function registerUrl(parent: Command): void {
  const command = parent
    .command("url")
    .summary("print the web UI's URL with its token")
    .description(
      "Prints the URL that opens the agent's web UI. Without a users file, the URL contains a token that gives access to all backed-up\n" +
        "messages. Run this command as the user that runs the agent. To revoke the token, delete its file.",
    )
    .addOption(flagOption("agentConfig"))
    .addOption(
      flagOption("listen", "listen address of the web UI (default: the agent's, or else that of relight web)").default(
        undefined,
      ),
    )
    .addOption(flagOption("tokenFile"))
    .addOption(jsonOption())
    .addHelpText("after", examples("web url", "web url --listen 8421"));
  command.action(async () => {
    // `relight web` has the same options, and takes them first.
    const flags = command.optsWithGlobals<UrlFlags & { readonly json?: boolean }>();
    await performCommand(command, {
      json: flags.json ?? false,
      renderer: {
        text: ({ url }: WebUrl) => process.stdout.write(`${url}\n`),
        json: (found, exitCode) => printSummary("web url", exitCode, found),
      },
      call: async () => {
        const { findWebUrl } = await import("../web-url.ts");
        return await findWebUrl(flags, parent.getOptionValueSource("listen") === "cli");
      },
    });
  });
}

function registerUser(parent: Command): void {
  const command = parent
    .command("user")
    .argument("<name>")
    .summary("create a web UI user")
    .description(
      "Prompts for a password and prints a users file entry with the username and password hash. Pass the users file to `relight web --users-file`, or set `web.users_file` in the configuration file.",
    )
    .addOption(jsonOption())
    .addHelpText("after", examples("web user alice >> users"));
  command.action(async (name: string) => {
    await performCommand(command, {
      json: Boolean(command.optsWithGlobals().json),
      renderer: {
        text: (line: string) => process.stdout.write(`${line}\n`),
        json: (line, exitCode) => printSummary("web user", exitCode, { user: name, line }),
      },
      call: async () => {
        const { userLine } = await import("../../web/server/access/passwords.ts");
        const variable = "RELIGHT_USER_PASSWORD";
        const given = process.env[variable];
        if (given === undefined && !process.stdin.isTTY) {
          throw new RelightError("USAGE", "cannot prompt for a password without a terminal", {
            hint: `Set the password in ${variable}.`,
          });
        }
        const password = given ?? (await askSecret(`Password for ${name}: `, variable));
        const again = given ?? (await askSecret("Confirm password: ", variable));
        if (password !== again) throw new RelightError("USAGE", "passwords do not match");
        if (password.length < 8) throw new RelightError("USAGE", "the password must be at least 8 characters long");
        return await userLine(name, password);
      },
    });
  });
}

function registerChanges(parent: Command): void {
  const command = addRepositoryOptions(
    parent
      .command("changes")
      .summary("show the audit log of the web UI")
      .description(
        "Lists the operations started from the web UI, with the user and the result. The log is stored in the repository.",
      ),
  ).addOption(jsonOption());
  command.addHelpText("after", examples("web changes -r /backups/nats"));
  command.action(async () => {
    // `relight web` has the same options, and takes them first.
    const flags = command.optsWithGlobals<RepositoryFlags & { readonly json?: boolean }>();
    await performCommand(command, {
      endsWithReader: true,
      json: flags.json ?? false,
      call: async () => {
        const { listChanges } = await import("../../web/server/changes/change-log.ts");
        return await listChanges(await openRepositoryFromFlags(flags));
      },
      renderer: changesRenderer,
    });
  });
}

const changesRenderer: Renderer<Awaited<ReturnType<typeof listChanges>>> = {
  text(changes) {
    const rows = changes.flatMap(({ time, user, what, state, text }) => [
      [time.toISOString().slice(0, 19).replace("T", " "), user, `${what}: ${state}`],
      ...text.split("\n").flatMap((line) => (line === "" ? [] : [["", "", `  ${line}`]])),
    ]);
    printText(renderTable(["Time (UTC)", "User", "Change"], rows));
  },
  json(changes, exitCode) {
    const documents = changes.map((change) => ({ ...change, time: change.time.toISOString() }));
    printSummary("web changes", exitCode, { changes: documents });
  },
};
