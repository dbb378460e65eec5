// What Stryker needs to know of this project: how to run its tests, and which code is only wording.
import { readFileSync, writeFileSync } from "node:fs";
import { registerHooks } from "node:module";
import { dirname, relative } from "node:path";
import { pathToFileURL } from "node:url";
import type { InstrumenterContext } from "@stryker-mutator/api/core";
import { declareFactoryPlugin, declareValuePlugin, PluginKind } from "@stryker-mutator/api/plugin";
import {
  type DryRunOptions,
  type DryRunResult,
  DryRunStatus,
  type MutantRunOptions,
  type MutantRunResult,
  MutantRunStatus,
  type TestResult,
  type TestRunner,
  TestStatus,
} from "@stryker-mutator/api/test-runner";
import * as fc from "fast-check";
import { runTests, type TestChoice } from "./collected-tests.ts";
import { nearbyTests } from "./nearby-tests.ts";

/** The instrumented code reads the active mutant here, and counts which test reaches which mutant. */
const shared: InstrumenterContext = Reflect.get(globalThis, "__stryker__") ?? {};
Reflect.set(globalThis, "__stryker__", shared);

/** In the sandbox: the time of each test file in ms, for the processes that test mutants. */
const timesFile = "test-times.json";

/** The id of a test is its file and its name. The file alone stands for the code outside of its tests. */
const idOf = (file: string, name = ""): string => `${file}${name}`;

class ProjectRunner implements TestRunner {
  #stray: PromiseWithResolvers<never> | undefined;

  capabilities() {
    return { reloadEnvironment: false };
  }

  async init(): Promise<void> {
    const standIn = new URL("collected-tests.ts", import.meta.url).href;
    registerHooks({
      resolve: (name, context, next) =>
        next(name === "node:test" && context.parentURL !== standIn ? standIn : name, context),
    });
    fc.configureGlobal({ seed: 1, endOnFailure: true });
    for (const kind of ["uncaughtException", "unhandledRejection"])
      process.removeAllListeners(kind).on(kind, (error) => this.#stray?.reject(error));
  }

  async dryRun({ files = [] }: DryRunOptions): Promise<DryRunResult> {
    // What a module does as it loads belongs to no test. Stryker starts a new process for each mutant there.
    for (const file of files) await import(pathToFileURL(file).href);
    const tests: TestResult[] = [];
    const times: Record<string, number> = {};
    for (const file of new Set(files.flatMap((one) => nearbyTests(relative(".", one))))) {
      const timed = async (id: string, run: () => Promise<void>): Promise<number> => {
        const began = performance.now();
        shared.currentTestId = id;
        await run();
        shared.currentTestId = idOf(file);
        tests.push({ id, name: id, status: TestStatus.Success, timeSpentMs: performance.now() - began });
        return performance.now() - began;
      };
      const choice: TestChoice = {
        isWanted: () => true,
        around: async (name, run) => void (await timed(idOf(file, name), run)),
      };
      try {
        times[file] = await timed(idOf(file), () => this.#run(file, choice));
      } catch (error) {
        return { status: DryRunStatus.Error, errorMessage: `${shared.currentTestId}: ${(error as Error).stack}` };
      }
    }
    writeFileSync(timesFile, JSON.stringify(times));
    return {
      status: DryRunStatus.Complete,
      tests,
      mutantCoverage: shared.mutantCoverage ?? { static: {}, perTest: {} },
    };
  }

  async mutantRun(options: MutantRunOptions): Promise<MutantRunResult> {
    const { activeMutant, testFilter, hitLimit, sandboxFileName, mutantActivation } = options;
    const times: Record<string, number> = JSON.parse(readFileSync(timesFile, "utf8"));
    const ids = testFilter && new Set(testFilter);
    // The tests beside a file are the likeliest to fail.
    const cost = (file: string): number =>
      (times[file] ?? 0) / (dirname(file) === dirname(relative(".", sandboxFileName)) ? 100 : 1);
    const files = nearbyTests(relative(".", sandboxFileName)).filter(
      (file) => testFilter?.some((id) => id.startsWith(file)) ?? true,
    );
    let running = "";
    try {
      if (mutantActivation === "runtime") await import(pathToFileURL(sandboxFileName).href);
      Object.assign(shared, { activeMutant: activeMutant.id, hitCount: 0, hitLimit });
      for (const file of files.sort((a, b) => cost(a) - cost(b))) {
        running = idOf(file);
        const isWanted = (name: string): boolean => !ids || ids.has(idOf(file)) || ids.has(idOf(file, name));
        await this.#run(file, { isWanted, around: (_name, run) => run() });
      }
      return { status: MutantRunStatus.Survived, nrOfTests: testFilter?.length ?? files.length };
    } catch (error) {
      return { status: MutantRunStatus.Killed, killedBy: [running], failureMessage: String(error), nrOfTests: 1 };
    } finally {
      delete shared.activeMutant;
    }
  }

  /** An error that nobody catches fails the file too. */
  async #run(file: string, choice: TestChoice): Promise<void> {
    this.#stray = Promise.withResolvers();
    this.#stray.promise.catch(() => {});
    await Promise.race([runTests(pathToFileURL(file).href, choice), this.#stray.promise]);
  }
}

/** What is needed of Babel's tree. */
interface Node {
  readonly type: string;
  readonly value?: unknown;
  readonly quasis?: readonly { readonly value: { readonly raw: string } }[];
}

/** Two words in a row make a text for people. Codes, keys and patterns have none. */
function isWording({ type, value, quasis = [] }: Node): boolean {
  const text = type === "StringLiteral" ? String(value) : quasis.map((part) => part.value.raw).join("0");
  return /[a-z]{2}[,.:;]? ["(]?[a-z0]|0"?[,.:;]? [a-z]{2}/i.test(text);
}

export const strykerPlugins = [
  declareFactoryPlugin(PluginKind.TestRunner, "relight", () => new ProjectRunner()),
  declareValuePlugin(PluginKind.Ignore, "wording", {
    shouldIgnore: (path) => (isWording((path as { readonly node: Node }).node) ? "tests assert no wording" : undefined),
  }),
];
