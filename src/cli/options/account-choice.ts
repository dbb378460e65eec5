import type { Command } from "commander";
import { selectedContext } from "../../jetstream/connection/nats-context.ts";
import type { ConnectionFlags } from "../../jetstream/connection/resolve-connection-settings.ts";
import type { AccountChoice } from "../../restore/job/run-options.ts";
import { connectionFlags, connectionFromVariables, typedConnection } from "./connection-options.ts";

const accountKeys = ["context", "creds", "user", "token", "nkey", "jwt", "jsDomain", "jsApiPrefix"] as const;

/** How a restore's account was chosen. A server's address chooses one only if no other source supplies the user. */
export function accountChoiceOf(command: Command): AccountChoice {
  const typed = typedConnection(command);
  const variables = connectionFromVariables();
  const merged = connectionFlags(command);
  if (command.getOptionValue("mapAccount") || namesAccount(typed)) return "flag";
  const usesSelectedContext = merged.context === undefined && selectedContext(process.env) !== undefined;
  const hasUser = usesSelectedContext || namesAccount(merged) || namesAccount(variables);
  if (typed.server !== undefined && !hasUser) return "flag";
  return namesAccount(variables) || variables.server !== undefined ? "variable" : "default";
}

const namesAccount = (connection: ConnectionFlags): boolean =>
  accountKeys.some((key) => connection[key]) || Boolean(connection.server?.includes("@"));
