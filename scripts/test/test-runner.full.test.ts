import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";
import { inTemporaryDirectory } from "../../test/support/temporary-directory.ts";
import { type TestFileResult, type TestLimits, TestRunner, testLimits } from "./test-runner.ts";

/** Runs test files with these contents, with one runner. */
function resultsOf(contents: readonly string[], limits: TestLimits = testLimits): Promise<TestFileResult[]> {
  return inTemporaryDirectory(async (directory) => {
    await using runner = new TestRunner(limits);
    const results: TestFileResult[] = [];
    for (const [index, content] of contents.entries()) {
      const file = join(directory, `planted-${index}.test.mjs`);
      await writeFile(file, `import { describe, it, before, after } from "node:test";\n${content}`);
      results.push(await runner.run(file, new AbortController().signal));
    }
    return results;
  });
}

/** The result of a file that follows another one in its process. */
async function resultOf(content: string, limits?: TestLimits): Promise<TestFileResult> {
  const [first, second] = await resultsOf([pass, content], limits);
  assert.deepEqual([first?.passed, first?.failed], [["passes"], []]);
  return second ?? assert.fail();
}

const pass = 'it("passes", () => {});';
const reasons = ({ failed }: TestFileResult): string => failed.map(({ reason }) => reason).join("\n");
const names = ({ failed }: TestFileResult): readonly string[] => failed.map(({ name }) => name);

describe("TestRunner", { concurrency: true }, () => {
  it("lists passed, failed and skipped tests by their full names", async () => {
    const result = await resultOf(`
      describe("a suite", () => {
        ${pass}
        it("fails", () => { throw new Error("on purpose"); });
        it("is for later", { skip: "no time" }, () => {});
        describe("within", () => { it("passes too", () => {}); });
      });
      describe("all of it", { skip: "why" }, () => { it("never runs", () => {}); });`);
    assert.deepEqual(result.passed, ["a suite > passes", "a suite > within > passes too"]);
    assert.deepEqual(result.skipped, ["a suite > is for later (no time)", "all of it (why)"]);
    assert.deepEqual(names(result), ["a suite > fails"]);
    assert.match(reasons(result), /on purpose/);
  });

  it("fails a suite with an error outside of its tests", async () => {
    const result = await resultOf(`
      describe("its body", () => { throw new Error("one"); });
      describe("before", () => { before(() => { throw new Error("two"); }); ${pass} });
      describe("after", () => { after(() => { throw new Error("three"); }); ${pass} });`);
    assert.deepEqual(names(result), ["its body", "before > passes", "before", "after"]);
    for (const reason of ["one", "two", "three"]) assert.match(reasons(result), new RegExp(`Error: ${reason}`));
  });

  it("fails a file that crashes, ends early or does not parse, and keeps its output", async () => {
    const late = await resultOf(`${pass} setTimeout(() => { throw new Error("after the tests"); }, 50);`);
    assert.match(reasons(late), /ended with code 1/);
    assert.match(reasons(late), /after the tests/);
    const early = await resultOf('it("ends it all", () => { console.log("last words"); process.exit(7); });');
    assert.match(reasons(early), /ended with code 7/);
    assert.match(early.output, /last words/);
    assert.match(reasons(await resultOf(`${pass} it("ends it well", () => process.exit(0));`)), /ended with code 0/);
    const broken = await resultOf("it(");
    assert.match(reasons(broken), /ended with code 1/);
    assert.match(reasons(broken), /SyntaxError/);
    assert.match(reasons(await resultOf(`${pass} throw new Error("half way");`)), /half way/);
  });

  it("names the test in which an error was not caught", async () => {
    const result = await resultOf(`describe("a suite", () => it("forgets a promise", async () => {
      await null;
      Promise.reject(new Error("forgotten"));
      await new Promise(() => setInterval(() => {}, 1_000));
    }));`);
    assert.equal(names(result)[0], "a suite > forgets a promise");
    assert.match(reasons(result), /forgotten/);
  });

  it("shares a process between files, until one fails, and gives each the same environment", async () => {
    const pid = "it(String(process.pid), () => {});";
    const fails = `${pid} it("fails", () => { throw new Error(); });`;
    const plants = `${pid} process.env.PLANTED = "1"; delete process.env.PATH; process.chdir("/");`;
    const isChanged = 'process.env.PLANTED || !process.env.PATH || process.cwd() === "/"';
    const results = await resultsOf([
      plants,
      `${pid} if (${isChanged}) it("differs", () => { throw 0; });`,
      fails,
      pid,
    ]);
    const pids = results.map(({ passed }) => passed[0]);
    assert.deepEqual(
      pids.map((one) => pids.indexOf(one)),
      [0, 0, 0, 3],
    );
    assert.deepEqual(results.flatMap(names), ["fails"]);
  });

  it("fails a file without tests", async () => {
    assert.deepEqual(reasons(await resultOf("console.log('hello');")), "the file has no tests");
  });

  it("ends a file that hangs, and names the hanging test", async () => {
    const result = await resultOf(`${pass} it("hangs", () => new Promise(() => setInterval(() => {}, 1_000)));`, {
      testMs: 1_000,
      silenceMs: 15_000,
    });
    assert.deepEqual(result.passed, ["passes"]);
    assert.match(names(result)[0] ?? "", /^hangs$/);
    assert.match(reasons(result), /timed out after 1000ms\nthe file did not end: it was silent for 15 s/);
  });

  it("fails a file whose tests pass and leave something open", async () => {
    const result = await resultOf(`it("leaks", () => void setInterval(() => {}, 1_000));`, {
      ...testLimits,
      silenceMs: 15_000,
    });
    assert.deepEqual(result.passed, ["leaks"]);
    assert.match(reasons(result), /^the file did not end/);
  });
});
