import type { AgentHost } from "../agent/agent-host.ts";
import { openWhole, storeOf } from "./options/repository-options.ts";
import { builtVersion, tool } from "./version.ts";

export const agentHost: AgentHost = {
  tool,
  version: builtVersion,
  openStore: storeOf,
  openRepository: (settings, wrap) => openWhole(settings, { wrap, isForBackups: true }),
  preparePage: async (settings) => {
    const { prepareAgentPage } = await import("../web/server/agent-page.ts");
    return await prepareAgentPage(settings, tool);
  },
};
