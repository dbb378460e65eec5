import { asRelightError, isRelightError } from "../errors.ts";
import type { Shard } from "../repository/snapshots/shard.ts";
import { removeDeadScratch } from "../system/files/scratch-directory.ts";
import { type AgentHost, openConfigured } from "./agent-host.ts";
import { describeSettings } from "./configuration/describe-settings.ts";
import { type AgentSettings, loadSettings } from "./configuration/settings.ts";
import { ProcessMetrics } from "./http/process-metrics.ts";
import type { AgentEvent } from "./job-context.ts";
import { type RunContext, runAgent } from "./run-agent.ts";

/** An agent that fails this soon after its start is not restarted, because it would fail again. */
const soonMs = 10_000;

export interface KeepRequest {
  /** The configuration's file. */
  readonly path: string;
  readonly host: AgentHost;
  /** `superviseAgent` sets this function. Call it to reload the configuration. */
  readonly reload: { now: () => void };
  /** Replaces the shard that the file names. */
  readonly shard?: Shard | undefined;
}

/**
 * Runs the agent, and starts it anew with each new configuration. A bad one is reported, and the old one stays. Throws
 * what reading the first one and `runAgent` throw.
 */
export async function superviseAgent(
  { signal, clock, end, onEvent = () => {} }: RunContext,
  { path, host, reload, shard }: KeepRequest,
): Promise<void> {
  const say = (kind: AgentEvent["kind"], text: string, hint: string): void =>
    onEvent({ kind, at: new Date(clock.now()).toISOString(), text, hint });
  const describe = (): void => {
    for (const { what, text } of describeSettings(settings, new Date(clock.now())))
      say("settings", `${what}: ${text}`, "");
    for (const warning of settings.warnings) say("warning", warning, "");
  };
  let isReloadDue = false;
  reload.now = () => {
    isReloadDue = true;
  };
  let settings = await loadSettings(path, shard);
  const processMetrics = new ProcessMetrics(host.version);
  processMetrics.recordReloadSuccess(clock.now());
  describe();
  // The next drill, which would do this too, may be a week away.
  await removeDeadScratch();
  /** The last configuration that the agent could start with. */
  let good: AgentSettings | undefined;
  while (!signal.aborted) {
    const renewal = new AbortController();
    reload.now = async () => {
      try {
        const next = await loadSettings(path, shard);
        await openConfigured(host, next.repository);
        await host.preparePage(next);
        settings = next;
        processMetrics.recordReloadSuccess(clock.now());
        say("reloaded", `reloaded configuration file ${path}`, "");
        describe();
        renewal.abort();
      } catch (error) {
        const { message, hint } = asRelightError(error);
        processMetrics.recordReloadFailure();
        const text = `reload failed, keeping the previous configuration:\n${message}`;
        say("trouble", text, `${hint}\nTo apply changed environment variables, restart the agent.`);
      }
    };
    if (isReloadDue) reload.now();
    isReloadDue = false;
    const began = clock.monotonic();
    const tried = settings;
    try {
      const context: RunContext = {
        clock,
        end,
        processMetrics,
        signal: AbortSignal.any([signal, renewal.signal]),
        onEvent: (event) => {
          if (event.kind === "page") good = tried;
          onEvent(event);
        },
      };
      await runAgent(context, tried, host);
    } catch (error) {
      renewal.abort();
      if (isRelightError(error, "SITE_CHANGED")) {
        say("warning", `${error.message}; restarting the agent`, "");
        await clock.sleep(1_000, signal);
        continue;
      }
      // Some faults show only at the start, such as a port that is taken.
      if (good !== undefined && good !== tried) {
        const { message, hint } = asRelightError(error);
        processMetrics.recordReloadFailure();
        say("trouble", `reload failed, rolling back to the previous configuration: ${message}`, hint);
        settings = good;
        continue;
      }
      // After `relight key rotate` the repository has to be opened again.
      if (!isRelightError(error, "WRONG_KEY") || clock.monotonic() - began < soonMs) throw error;
      say("trouble", "repository keys have changed; reopening the repository", "");
    }
  }
}
