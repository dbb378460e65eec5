import assert from "node:assert/strict";
import { it } from "node:test";
import { noFacts, type RepositoryFacts } from "../maintenance/overview/facts.ts";
import { agentWhereabouts } from "./agent-hint-args.ts";
import type { AgentSettings } from "./configuration/settings.ts";

it("an alarm leads to its account also before the agent has stored the names of its accounts", () => {
  const accounts = ["app", "shop"].map((context) => ({ label: context, connection: { context } }));
  const settings = { file: "/agent.yaml", repository: { repository: "/repo" }, accounts } as unknown as AgentSettings;
  const connectionWith = (name: string | null): readonly string[] => {
    const newest = { targets: { content: { accounts: [{ label: "shop", name }] } } };
    return agentWhereabouts(settings, { ...noFacts, newest } as unknown as RepositoryFacts, "SHOP").connection;
  };
  assert.deepEqual(connectionWith(null), ["--agent-config", "/agent.yaml"]);
  assert.deepEqual(connectionWith("SHOP"), ["--context", "shop"]);
});
