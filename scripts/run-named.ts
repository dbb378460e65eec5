/** What each name does, and the script that does it, relative to `base`. */
export type NamedScripts = Readonly<Record<string, readonly [file: string, about: string]>>;

/**
 * Runs the script that the first argument names, with the other arguments as its own. Without a name it runs `usual`,
 * or lists the names. An unknown name ends the process with 2.
 */
export async function runNamed(command: string, base: string, scripts: NamedScripts, usual?: string): Promise<void> {
  const [name = usual] = process.argv.splice(2, 1);
  const [file] = name !== undefined && Object.hasOwn(scripts, name) ? (scripts[name] ?? []) : [];
  if (file !== undefined) return void (await import(new URL(file, base).href));
  const width = Math.max(...Object.keys(scripts).map(({ length }) => length));
  const lines = Object.entries(scripts).map(([one, [, about]]) => `  ${one.padEnd(width)}  ${about}`);
  const list = [`npm run ${command} -- <name> [arguments]`, "", ...lines].join("\n");
  if (name === undefined || name === "--help") return console.log(list);
  console.error(`"${name}" is not one of the names.\n\n${list}`);
  process.exit(2);
}
