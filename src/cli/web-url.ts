import { existsSync } from "node:fs";
import { ConfigurationText } from "../agent/configuration/configuration-text.ts";
import { readWebAddress } from "../agent/configuration/for-commands.ts";
import { RelightError } from "../errors.ts";
import { Flag } from "../hints/flag.ts";
import { shellCommand } from "../hints/shell-command.ts";
import { fileSystemError } from "../system/files/file-system-error.ts";
import type { AccessFiles } from "../web/server/access/access-settings.ts";
import { readToken, tokenPath, urlWithToken } from "../web/server/access/token-file.ts";
import { browserUrl, listenAddress } from "../web/server/web-address.ts";
import { foundConfiguration, systemConfiguration } from "./options/own-configuration.ts";

export interface UrlFlags extends AccessFiles {
  readonly listen: string;
  readonly agentConfig?: string;
  readonly tokenFile?: string;
}

export interface WebUrl {
  readonly url: string;
  /** null: the web UI has users instead. */
  readonly token: string | null;
}

/**
 * The URL of the agent's web UI, or that of `relight web` if an address is typed or no agent is configured. Throws
 * USAGE, FILE_SYSTEM and CONFIGURATION_INVALID.
 */
export async function findWebUrl(flags: UrlFlags, isListenTyped: boolean): Promise<WebUrl> {
  const file = isListenTyped ? undefined : configurationFile(flags);
  const { listen, page } = file
    ? readWebAddress(await ConfigurationText.load(file))
    : { listen: listenAddress(flags.listen), page: flags };
  if (listen.port === 0 && !page.behindProxy) {
    throw new RelightError("USAGE", "the web UI has no fixed port", {
      hint: `Find the port in the log, and specify it with ${Flag.listen}.`,
    });
  }
  const address = browserUrl(listen, page);
  if (page.signIn) return { url: address, token: null };
  const token = await storedToken(flags.tokenFile ?? tokenPath(), address);
  return { url: urlWithToken(address, token), token };
}

function configurationFile({ agentConfig }: UrlFlags): string | undefined {
  if (agentConfig) return agentConfig;
  const named = process.env.RELIGHT_CONFIG;
  if (named) return named === systemConfiguration && !existsSync(named) ? undefined : named;
  // The same order as in `relight agent`.
  return existsSync("relight.yaml") ? "relight.yaml" : foundConfiguration();
}

/** Never creates a token: for the wrong user or state directory, that would print a URL that does not work. */
async function storedToken(path: string, address: string): Promise<string> {
  const stored = await readToken(path).catch((error: NodeJS.ErrnoException) => {
    const failure = fileSystemError(`cannot read ${path}`, error);
    if (error.code !== "EACCES") throw failure;
    const hint = "Run this command as the user that runs the web UI, or with sudo.";
    throw new RelightError("FILE_SYSTEM", failure.message, { cause: error, hint });
  });
  if (stored && "token" in stored) return stored.token;
  if (stored) {
    throw new RelightError("FILE_SYSTEM", `${path} ${stored.fault}`, {
      hint: `Open ${address} so that the web UI replaces the token. Then run this command again.`,
    });
  }
  throw new RelightError("FILE_SYSTEM", `no web UI token found at ${path}`, {
    hint:
      existsSync("/var/lib/relight") && !path.startsWith("/var/lib/relight/")
        ? `If the agent runs as user relight, run: ${shellCommand`sudo -u relight relight web url`}`
        : `Start the agent or \`relight web\`. If one runs as another user, open its web UI, which shows the command to run.`,
  });
}
