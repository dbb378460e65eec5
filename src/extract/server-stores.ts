/** Options of a nats-server process that say where its store is. */
export interface CommandLine {
  /** `-sd`, `--store_dir`. */
  readonly storeDirectory: string | undefined;
  /** `-c`, `--config`. */
  readonly configFile: string | undefined;
}

/**
 * Reads the arguments of a nats-server like Go's `flag`: one or two dashes, the value after `=` or in the next
 * argument.
 */
export function readCommandLine(args: readonly string[]): CommandLine {
  const value = (...names: readonly string[]): string | undefined => {
    for (const [index, arg] of args.entries()) {
      const match = /^--?([^-=][^=]*)(?:=(.*))?$/s.exec(arg);
      if (match && names.includes(match[1] as string)) return match[2] ?? args[index + 1];
    }
    return undefined;
  };
  return { storeDirectory: value("sd", "store_dir"), configFile: value("c", "config") };
}

export interface ConfigText {
  /** Values of `store_dir`, `storedir` and `store`, as written; one that begins with `$` is a variable. */
  readonly storeDirectories: readonly string[];
  readonly includes: readonly string[];
}

const word = String.raw`"([^"\n]*)"|'([^'\n]*)'|([^\s"'{}[\],;]+)`;

/**
 * Finds the store directories in a nats-server configuration, and the files that it includes. This is not a parser: it
 * may find too many directories, such as one in an unused block.
 */
export function readConfigText(text: string): ConfigText {
  const plain = text.replace(/^[^\S\n\r]*(?:#|\/\/).*$/gm, "");
  const found = (front: string): string[] =>
    [...plain.matchAll(new RegExp(`${front}(?:${word})`, "gim"))].map(([, a, b, c]) => a ?? b ?? c ?? "");
  return {
    storeDirectories: found(String.raw`(?:^|[\s{,;])["']?(?:store_dir|storedir|store)["']?\s*[:=\s]\s*`),
    includes: found(String.raw`(?:^|[\s{,;])include\s+`),
  };
}
