import type { LeftOver } from "../../../../src/cluster/apply/recovery-request.ts";
import { ExitCode } from "../../../../src/errors.ts";
import { type RelightRun, runRelight, summaryOf } from "../../relight-process.ts";

/** Runs the commands of one recovery, and records them. None gets connection flags unless Relight has printed them. */
export class Terminal {
  readonly transcript: string[] = [];
  /** The copies for which a plan has announced duplicates. */
  readonly announcedCopies = new Set<string>();
  /** The damaged mirrors whose loss the operator has accepted, as a hint advised. */
  readonly releasedCopies = new Set<string>();
  /** The mirrors that a restore has reported as damaged by the server. Its hint is to create them again. */
  readonly damagedMirrors = new Set<string>();
  /** Whether a cluster recovery has left the operator to check the copies of a restored stream. */
  hasManualChecks = false;
  readonly #home: string;

  constructor(home: string) {
    this.#home = home;
  }

  /** Throws unless the command exits with one of `codes`. */
  async run(args: readonly string[], codes: readonly number[] = [0]): Promise<RelightRun> {
    const began = Date.now();
    const run = await runRelight(this.#home, args, this.#home);
    const seconds = ((Date.now() - began) / 1_000).toFixed(1);
    this.transcript.push(`relight ${args.join(" ")}: exit code ${run.code} after ${seconds} s`);
    if (args.includes("--json")) this.#recordPlans(run.stdout);
    if (codes.includes(run.code ?? -1)) return run;
    const details = /"(?:error|faults|left)":[[{][^\]].*/.exec(run.stdout)?.[0] ?? run.stdout.slice(-600);
    throw new Error(
      `${args[0]} exited with code ${run.code}: ${details.slice(0, 600)} ${run.stderr.slice(-600)}`.trim(),
    );
  }

  /** Runs a command that changes streams. */
  async confirm(args: readonly string[]): Promise<void> {
    const confirmed = [...args.filter((arg) => arg !== "--yes"), "--yes", "--json"];
    if (args[0] === "cluster") return await this.#recoverCluster(confirmed);
    const { code, stdout } = await this.run(confirmed, [ExitCode.ok, ExitCode.incomplete]);
    const hasDamagedMirror = this.recordDamagedMirrors(stdout);
    if (code !== ExitCode.ok && !hasDamagedMirror) throw new Error(`${args[0]} is incomplete: ${stdout.slice(-600)}`);
  }

  /** Returns whether a result, as text or JSON, reports such a mirror. */
  recordDamagedMirrors(result: string): boolean {
    const reports = [...result.matchAll(/mirror \\?"([^"\\]+)\\?" is corrupt: its message count exceeds/g)];
    for (const [, name = ""] of reports) this.damagedMirrors.add(name.split("/").at(-1) ?? "");
    return reports.length > 0;
  }

  /** Follows the hints for damaged mirrors. Throws if anything but the check of a copy is left. */
  async #recoverCluster(args: readonly string[]): Promise<void> {
    const left = summaryOf(await this.run(args, [ExitCode.ok, ExitCode.incomplete])).left as readonly LeftOver[];
    const unfinished = left.filter(({ step }) => !step?.startsWith("ask:flow:"));
    this.hasManualChecks ||= unfinished.length < left.length;
    if (unfinished.length === 0) return;
    const damaged = unfinished.flatMap(({ text }) => /mirror (\S+) was corrupted by the server/.exec(text)?.[1] ?? []);
    const keys = [...new Set(damaged)].filter((key) => !args.includes(key));
    if (keys.length === 0) throw new Error(`cluster apply has left: ${JSON.stringify(unfinished).slice(0, 900)}`);
    for (const key of keys) this.releasedCopies.add(key.split("/").at(-1) ?? "");
    await this.#recoverCluster([...args, ...keys.flatMap((key) => ["--allow-loss", key])]);
  }

  /** Runs the first recovery command in a text that Relight has printed. */
  async paste(text: string): Promise<void> {
    const [command] = findCommands(text);
    if (!command) throw new Error(`no command is offered: ${text}`);
    await this.confirm(command);
  }

  #recordPlans(stdout: string): void {
    const notes = new Set<string>();
    const visit = (key: string, value: unknown): unknown => {
      const copy = value as { readonly stream?: string; readonly getsAgain?: boolean } | null;
      // The name of a copy in another account or domain has a prefix.
      if (copy?.getsAgain) this.announcedCopies.add(copy.stream?.split("/").at(-1) ?? "");
      const isRemark = key === "notes" || key === "warnings";
      if (isRemark && Array.isArray(value)) for (const note of value) notes.add(`  ${JSON.stringify(note)}`);
      return value;
    };
    const isOneDocument = stdout.startsWith("{\n");
    for (const document of isOneDocument ? [stdout] : stdout.split("\n").filter(Boolean)) JSON.parse(document, visit);
    this.transcript.push(...notes);
  }
}

/** The arguments of each recovery command in a text. */
export function findCommands(text: string): string[][] {
  const unwrapped = text.replaceAll(/\\\n\s*/g, "");
  const commands = unwrapped.matchAll(/relight ((?:undo|restore|cluster apply)\b[^`\n]*)/g);
  return [...commands].map(([, line = ""]) =>
    (line.match(/(?:'[^']*'|[^\s'])+/g) ?? []).map((word) => word.replaceAll("'", "")),
  );
}
