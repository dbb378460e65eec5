// Stands in for `node:test` while mutants are tested. That module can neither run chosen tests again in one process, nor
// stop at the first failure, and a new process for each of thousands of mutants would take hours.
import { createRequire } from "node:module";

export const { mock } = createRequire(import.meta.url)("node:test") as typeof import("node:test");

type Hook = (context: TestContext) => unknown;

interface TestContext {
  readonly mock: typeof mock;
  readonly signal: AbortSignal;
  after(hook: Hook): void;
  skip(): void;
  diagnostic(): void;
}

interface Suite {
  readonly parent: Suite | undefined;
  readonly name: string;
  readonly hooks: Record<"before" | "after" | "beforeEach" | "afterEach", Hook[]>;
  readonly members: (Suite | Test)[];
}

interface Test {
  readonly name: string;
  readonly body: Hook;
}

const newSuite = (name: string, parent?: Suite): Suite => ({
  parent,
  name,
  hooks: { before: [], after: [], beforeEach: [], afterEach: [] },
  members: [],
});

let current = newSuite("");

type Declaration = readonly [Hook] | readonly [{ readonly skip?: unknown; readonly todo?: unknown }, Hook];

/** Undefined for a test or a suite that is skipped. */
const bodyOf = ([first, second]: Declaration): Hook | undefined => {
  if (typeof first === "function") return first;
  return first.skip || first.todo ? undefined : second;
};

/** Suite bodies can be async, so they run one at a time after the file has loaded. */
let undeclared: { readonly suite: Suite; readonly body: Hook | undefined }[] = [];

export function describe(name: string, ...declaration: Declaration): void {
  const suite = newSuite(name, current);
  current.members.push(suite);
  undeclared.push({ suite, body: bodyOf(declaration) });
}

export function it(name: string, ...declaration: Declaration): void {
  const body = bodyOf(declaration);
  if (body) current.members.push({ name, body });
}

export const test = it;
export const before = (hook: Hook): unknown => current.hooks.before.push(hook);
export const after = (hook: Hook): unknown => current.hooks.after.push(hook);
export const beforeEach = (hook: Hook): unknown => current.hooks.beforeEach.push(hook);
export const afterEach = (hook: Hook): unknown => current.hooks.afterEach.push(hook);

function contextOf(cleanUps: Hook[]): TestContext {
  const { signal } = new AbortController();
  return { mock, signal, after: (hook) => void cleanUps.push(hook), skip: () => {}, diagnostic: () => {} };
}

export interface TestChoice {
  /** `name`: with those of its suites. */
  isWanted(name: string): boolean;
  /** Runs one test with its hooks, and throws what that throws. */
  around(name: string, run: () => Promise<void>): Promise<void>;
}

let imports = 0;

/** Loads a test file anew, and runs the wanted tests. Throws the first failure. */
export async function runTests(url: string, choice: TestChoice): Promise<void> {
  const file = newSuite("");
  current = file;
  undeclared = [];
  await import(`${url}?${++imports}`);
  // Nested suites join the list during the loop.
  for (const { suite, body } of undeclared) {
    current = suite;
    await body?.(contextOf([]));
  }
  await runSuite(file, choice);
}

const ancestry = (suite: Suite): Suite[] => (suite.parent ? [...ancestry(suite.parent), suite] : [suite]);
const fullName = (suite: Suite, { name }: Test): string =>
  [...ancestry(suite).map((one) => one.name), name].join(" > ");
const isWanted = (suite: Suite, choice: TestChoice): boolean =>
  suite.members.some((one) => ("body" in one ? choice.isWanted(fullName(suite, one)) : isWanted(one, choice)));

async function between(first: readonly Hook[], work: (context: TestContext) => unknown, last: readonly Hook[]) {
  const cleanUps = [...last];
  const context = contextOf(cleanUps);
  try {
    for (const hook of first) await hook(context);
    await work(context);
  } finally {
    for (const hook of cleanUps) await hook(context);
  }
}

async function runSuite(suite: Suite, choice: TestChoice): Promise<void> {
  if (!isWanted(suite, choice)) return;
  const first = ancestry(suite).flatMap(({ hooks }) => hooks.beforeEach);
  const last = [
    ...ancestry(suite)
      .toReversed()
      .flatMap(({ hooks }) => hooks.afterEach),
    () => mock.reset(),
  ];
  const runMembers = async (): Promise<void> => {
    for (const one of suite.members) {
      if (!("body" in one)) await runSuite(one, choice);
      else if (choice.isWanted(fullName(suite, one)))
        await choice.around(fullName(suite, one), () => between(first, one.body, last));
    }
  };
  await between(suite.hooks.before, runMembers, suite.hooks.after);
}
