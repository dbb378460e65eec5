import { stat } from "node:fs/promises";
import { asRelightError } from "../../../errors.ts";

/** Writes a sentence to the log. Default: a warning. */
export type PageLog = (text: string, kind?: "warning" | "reloaded") => void;

export interface FileSource<Value> {
  /** For the log: "the users". */
  readonly title: string;
  readonly paths: readonly string[];
  readonly read: (path: string) => Promise<string>;
  /** Gets the text of each path, and throws if they cannot be used. At the start there is no `warn`: any fault throws. */
  readonly parse: (texts: readonly string[], warn?: (text: string) => void) => Value;
}

/**
 * A value that follows its files. It compares their content, because Kubernetes renews a mounted Secret by swapping a
 * symlink above them, which a watch on the files would miss.
 */
export class WatchedFiles<Value> {
  #current: Value;
  readonly #source: FileSource<Value>;
  readonly #listeners = new Set<() => void>();
  /** The content, or the failure to read it, that was last acted on. */
  #handled: string;
  /** The same, as the last check found it. */
  #seen: string;
  #isChecking = false;

  private constructor(source: FileSource<Value>, texts: readonly string[]) {
    this.#source = source;
    this.#current = source.parse(texts);
    this.#handled = JSON.stringify(texts);
    this.#seen = this.#handled;
  }

  /** Throws what `read` and `parse` throw. */
  static async open<Value>(source: FileSource<Value>): Promise<WatchedFiles<Value>> {
    return new WatchedFiles(source, await Promise.all(source.paths.map(source.read)));
  }

  get current(): Value {
    return this.#current;
  }

  /** Returns a function that removes the listener. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /**
   * Takes new content once two checks in a row have found it, so that a file in the middle of a write is left alone.
   * Content that cannot be used is logged once, and the value stays. Never throws.
   */
  async check(log: PageLog): Promise<void> {
    if (this.#isChecking) return;
    this.#isChecking = true;
    const found = await this.#read().catch(asRelightError);
    this.#isChecking = false;
    if (found === undefined) return;
    const content = found instanceof Error ? found.message : JSON.stringify(found);
    const isSettled = content === this.#seen;
    this.#seen = content;
    if (!isSettled || content === this.#handled) return;
    this.#handled = content;
    const { title, paths, parse } = this.#source;
    try {
      if (found instanceof Error) throw found;
      this.#current = parse(found, log);
      for (const listener of this.#listeners) listener();
      log(`the web UI reloaded ${title}: ${paths[0]}`, "reloaded");
    } catch (error) {
      log(
        `the web UI failed to reload ${title} and is still using the previous version: ${asRelightError(error).message}`,
      );
    }
  }

  /** Undefined for a pipe, such as `<(pass show users)`, which has its content only once. */
  async #read(): Promise<readonly string[] | undefined> {
    const { paths, read } = this.#source;
    for (const path of paths) {
      const status = await stat(path).catch(() => undefined);
      if (status?.isFile() === false) return undefined;
    }
    return await Promise.all(paths.map(read));
  }
}
