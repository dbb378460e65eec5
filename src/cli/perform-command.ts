import type { Command } from "commander";
import { ExitCode } from "../errors.ts";
import { type Clock, systemClock } from "../system/clock.ts";
import type { EventContext } from "../system/context.ts";
import { ResourceStack } from "../system/resource-stack.ts";
import type { ProgressLine } from "./output/progress-line.ts";
import type { Renderer, Screen } from "./output/renderer.ts";
import { type CommandSettings, type ProgressFlags, runCommand, showProgress } from "./run-command.ts";

/** What the call of a command can use. */
export interface CommandContext<Event = never> extends EventContext<Event>, Screen {
  readonly command: Command;
  /** Aborted by Ctrl-C and SIGTERM. */
  readonly signal: AbortSignal;
  readonly clock: Clock;
  /** Renders an event. A call that prints much awaits this, and so waits for a slow reader of stdout. */
  readonly onEvent: (event: Event) => unknown;
  /** Keeps a connection or a file open until the result is printed. */
  readonly use: ResourceStack["use"];
}

/** A command, once its flags are parsed. */
export interface CommandDefinition<Result, Event> extends CommandSettings {
  /** Opens what the flags name, and calls the folder that does the work. */
  readonly call: (context: CommandContext<NoInfer<Event>>) => Promise<Result>;
  /** Default: 0. */
  readonly exitCode?: (result: Result) => ExitCode;
  readonly renderer: Renderer<Result, Event>;
}

/** Makes the call, and renders its events and its result. Only here is text or JSON chosen. */
export async function performCommand<Result, Event = never>(
  command: Command,
  { call, exitCode: exitCodeOf = () => ExitCode.ok, renderer, ...settings }: CommandDefinition<Result, Event>,
): Promise<void> {
  const flags = command.opts<ProgressFlags>();
  const { json = flags.json ?? false } = settings;
  await runCommand(command, { ...settings, json }, async ({ signal }) => {
    await using opened = new ResourceStack();
    let progress: ProgressLine | undefined;
    const screen: Screen = { showProgress: (options) => (progress ??= opened.use(showProgress(flags, options))) };
    const onEvent = (event: Event): unknown => {
      const state = json ? undefined : renderer.progressOf?.(event);
      if (state) return screen.showProgress().update(state);
      progress?.clear();
      return json ? renderer.eventJson?.(event) : renderer.eventText?.(event, screen);
    };
    const use = opened.use.bind(opened);
    const result = await call({ ...screen, command, signal, clock: systemClock, onEvent, use });
    progress?.[Symbol.dispose]();
    const exitCode = exitCodeOf(result);
    await (json ? renderer.json?.(result, exitCode) : renderer.text?.(result));
    await renderer.remarks?.(result);
    return exitCode;
  });
}
