import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { appendFileSync, mkdirSync, readFileSync, rmSync } from "node:fs";
import { dirname } from "node:path";
import type { TestFileResult } from "./test-runner.ts";

/** The result of a file after its second try, if it needed one. */
export interface TriedFile extends TestFileResult {
  /** The tests that failed at the first try, and passed at the second. */
  readonly flaky: TestFileResult["failed"];
}

/** Runs a file, and once more if it fails. */
export async function tryTwice(run: () => Promise<TestFileResult>): Promise<TriedFile> {
  const first = await run();
  if (first.failed.length === 0) return { ...first, flaky: [] };
  const second = await run();
  const failedAgain = new Set(second.failed.map(({ name }) => name));
  // A file that has ended early has not run all its tests.
  const hasPassed = (name: string): boolean =>
    second.failed.length === 0 || (second.passed.includes(name) && !failedAgain.has(name));
  const flaky = first.failed.filter(({ name }) => hasPassed(name));
  return { ...second, passed: second.passed.filter((name) => !flaky.some((one) => one.name === name)), flaky };
}

/** The files that a run of `npm run test:full` has finished, so that the same run of the same code can go on. */
export class FinishedFiles {
  readonly #path: string;
  readonly #results = new Map<string, TriedFile>();

  constructor(path: string) {
    this.#path = path;
    mkdirSync(dirname(path), { recursive: true });
    appendFileSync(path, "\n");
    for (const line of readFileSync(path, "utf8").split("\n")) {
      try {
        this.#results.set(...(JSON.parse(line) as [string, TriedFile]));
      } catch {
        // A kill can cut the last line short.
      }
    }
  }

  get(key: string): TriedFile | undefined {
    return this.#results.get(key);
  }

  add(key: string, result: TriedFile): void {
    appendFileSync(this.#path, `${JSON.stringify([key, result])}\n`);
  }

  /** Call it when the run is complete. */
  forget(): void {
    rmSync(this.#path, { force: true });
  }
}

/** Differs for other arguments, another commit, and any change that is not committed. */
export function runId(args: readonly string[]): string {
  const git = (...words: string[]): string =>
    spawnSync("git", words, { encoding: "utf8", maxBuffer: 2 ** 30 }).stdout ?? "";
  const untracked = git("ls-files", "--others", "--exclude-standard", "-z").split("\0").filter(Boolean);
  const hash = createHash("sha256").update(
    JSON.stringify([args, git("rev-parse", "HEAD"), git("diff", "HEAD"), untracked]),
  );
  for (const file of untracked) hash.update(readFileSync(file));
  return hash.digest("hex").slice(0, 16);
}
