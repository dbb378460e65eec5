import type { AgentHost } from "../agent/agent-host.ts";
import { openWhole, storeOf } from "./options/repository-options.ts";
import { tool } from "./version.ts";

export const agentHost: AgentHost = {
  tool,
  openStore: storeOf,
  openRepository: (settings, wrap) => openWhole(settings, { wrap }),
  preparePage: async (settings) => {
    const { prepareAgentPage } = await import("../web/server/agent-page.ts");
    return await prepareAgentPage(settings, tool);
  },
};
