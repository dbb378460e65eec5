import { mkdir, readdir, readFile, stat, utimes, writeFile } from "node:fs/promises";
import { dirname, join, relative } from "node:path";
import { fileURLToPath } from "node:url";
import { gunzipSync, gzipSync } from "node:zlib";
import { hostMark } from "../../../src/system/process-mark.ts";
import { type Setting, Stage } from "./stage.ts";
import type { HostChoices } from "./stage-host.ts";
import type { Task } from "./task.ts";

/** A stage in one file: the stores of its servers, its repository and backups, and what its hosts remember. */
interface SavedStage {
  readonly setting: Setting;
  readonly task: Task;
  /** In ms since 1970. */
  readonly savedAt: number;
  /** Notes name both, so a test has to put its own in their place. */
  readonly directory: string;
  readonly host: string;
  readonly directories: readonly string[];
  readonly files: readonly { readonly path: string; readonly modifiedAt: number; readonly base64: string }[];
}

export interface LaidOutStage extends AsyncDisposable {
  readonly stage: Stage;
  readonly task: Task;
  /** For a host whose clock says that the stage was saved a minute and a half ago. */
  readonly soonAfter: HostChoices;
}

/** Longer than a killed process holds a lease, and shorter than its notice of a restore counts. */
const elapsedMs = 90_000;
/** No process has it. */
const deadPid = 2 ** 22 + 1;
const isNote = (path: string): boolean => /\.bring-back\.txt$|^hosts\/.*\.(?:jsonl?|lock)$/.test(path);

/** Call it while the servers are down. It does not replace a file. */
export async function saveStage({ directory, setting }: Stage, task: Task, file: string): Promise<void> {
  const directories: string[] = [];
  const files: SavedStage["files"][number][] = [];
  for (const entry of await readdir(directory, { recursive: true, withFileTypes: true })) {
    const whole = join(entry.parentPath, entry.name);
    const path = relative(directory, whole);
    if (entry.isDirectory()) directories.push(path);
    else files.push({ path, modifiedAt: (await stat(whole)).mtimeMs, base64: await readFile(whole, "base64") });
  }
  const host = await hostMark();
  const saved: SavedStage = { setting, task, savedAt: Date.now(), directory, host, directories, files };
  await mkdir(dirname(file), { recursive: true });
  await writeFile(file, gzipSync(JSON.stringify(saved), { level: 9 }), { flag: "wx" });
}

/** Lays a saved stage out in a new directory, as if its commands had run on this machine, and starts its servers. */
export async function layOutStage(file: string): Promise<LaidOutStage> {
  const saved = JSON.parse(gunzipSync(await readFile(file)).toString()) as SavedStage;
  await using stack = new AsyncDisposableStack();
  const stage = stack.use(await Stage.create(saved.setting));
  const shiftMs = Date.now() - saved.savedAt - elapsedMs;
  const host = await hostMark();
  const moved = (note: Buffer): string =>
    note
      .toString()
      .replaceAll(saved.directory, stage.directory)
      .replaceAll(`"${saved.host}"`, `"${host}"`)
      .replace(/("pid": ?)\d+/g, `$1${deadPid}`)
      .replace(new RegExp(`^${saved.host} \\d+`), `${host} ${deadPid}`);
  for (const path of saved.directories) await mkdir(stage.path(path), { recursive: true, mode: 0o700 });
  for (const { path, modifiedAt, base64 } of saved.files) {
    const bytes = Buffer.from(base64, "base64");
    await writeFile(stage.path(path), isNote(path) ? moved(bytes) : bytes, { mode: 0o600 });
    const modified = new Date(modifiedAt + shiftMs);
    await utimes(stage.path(path), modified, modified);
  }
  await stage.launch();
  stack.move();
  const variables = {
    // The one file ignores --import.
    NODE_OPTIONS: `--require=${JSON.stringify(fileURLToPath(new URL("shift-clock.mjs", import.meta.url)))}`,
    RELIGHT_TEST_SHIFT_MS: String(shiftMs),
  };
  return {
    stage,
    task: saved.task,
    soonAfter: { variables },
    [Symbol.asyncDispose]: () => stage[Symbol.asyncDispose](),
  };
}
