import type { PreparedPage } from "../../agent/agent-host.ts";
import type { AgentSettings } from "../../agent/configuration/settings.ts";
import { readAccess, requireSecureAccess } from "./access/access-settings.ts";
import { certificateWarning } from "./access/certificate-expiry.ts";
import { agentServers } from "./agent-servers.ts";
import { PageFront } from "./page-front.ts";
import { webUiUrl } from "./web-address.ts";
import { WebPage } from "./web-page.ts";

/**
 * The page as the agent serves it. Without users it requires the token, and answers only the agent's own host, wherever
 * the agent listens. Throws USAGE, FILE_SYSTEM and CREDENTIALS_INVALID.
 */
export async function prepareAgentPage(settings: AgentSettings, tool: string): Promise<PreparedPage> {
  const { listen, page } = settings;
  const access = await readAccess(page);
  if (access.users || access.proxy) requireSecureAccess(listen.host, access);
  return {
    address: (port) => webUiUrl({ ...listen, port }, access),
    loadToken: async (log) => void (await access.token?.load(log)),
    tokenHint: (port) => access.token?.hint({ ...listen, port }),
    tls: access.tls,
    certificateWarning: (nowMs) => certificateWarning(access, nowMs),
    open: (repository, view, agent) => {
      const opened = new WebPage({
        repository,
        view,
        access,
        settings,
        ...agent,
        servers: agentServers(settings, view, tool),
      });
      return {
        handle: (request, response) => void opened.handle(request, response),
        [Symbol.asyncDispose]: () => opened[Symbol.asyncDispose](),
      };
    },
    openWaiting: (fault, log) => {
      const front = new PageFront(access, log, () => Promise.reject(fault()));
      return {
        handle: (request, response) => void front.handle(request, response),
        [Symbol.dispose]: () => front[Symbol.dispose](),
      };
    },
  };
}
