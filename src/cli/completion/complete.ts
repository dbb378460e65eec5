import type { Command } from "commander";
import { timeoutSignal } from "../../system/until.ts";
import { visibleText } from "../../text/visible-text.ts";
import { connectionFlags } from "../options/connection-options.ts";
import { candidatesFor } from "./candidates.ts";

/** Nobody waits longer than this after pressing Tab. */
const timeoutMs = 1_500;

/**
 * Prints the candidates for the last word, for the scripts of `relight completion`: first their kind, then one on each
 * line, with a tab before its description. Errors are not reported.
 */
export async function complete(program: Command, words: readonly string[]): Promise<void> {
  const none = { kind: "words", words: [] } as const;
  const { kind, words: found } = await candidatesFor(program, words, askInTime).catch(() => none);
  const lines = found.map(([word, about]) =>
    [word, ...(about ? [about.replace(/\s+/g, " ")] : [])].map(visibleText).join("\t"),
  );
  process.stdout.write([kind, ...lines, ""].join("\n"));
}

async function askInTime(command: Command, what: "streams" | "servers"): Promise<readonly string[]> {
  const signal = timeoutSignal({}, timeoutMs);
  const timeout = new Promise<readonly string[]>((resolve) => signal.addEventListener("abort", () => resolve([])));
  return await Promise.race([timeout, askServer(command, what, signal)]);
}

async function askServer(
  command: Command,
  what: "streams" | "servers",
  signal: AbortSignal,
): Promise<readonly string[]> {
  // Loaded only when needed: most words are completed without a server.
  const { openSessionFromFlags } = await import("../open-session.ts");
  const { takeFromConfiguration } = await import("../options/take-from-configuration.ts");
  if (process.env.RELIGHT_CONFIG) await takeFromConfiguration(command, process.env.RELIGHT_CONFIG);
  const { api } = await openSessionFromFlags(connectionFlags(command), signal);
  if (what === "streams") return (await api.streamNames()).sort();
  const { streams } = await api.streams();
  const names = streams.flatMap(({ cluster }) => [
    cluster?.leader,
    ...(cluster?.replicas ?? []).map(({ name }) => name),
  ]);
  return [...new Set(names.filter((name) => name !== undefined && name !== ""))].sort() as string[];
}
