import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

interface PackageFile {
  readonly name: string;
  readonly version: string;
  readonly license?: string;
  readonly author?: string | { readonly name: string };
}

/** One part of a text of licenses. */
export const licenseSection = (title: string, text: string): string =>
  `${"=".repeat(80)}\n${title}\n${"=".repeat(80)}\n\n${text.trim()}\n\n`;

/** The directories of the packages that some files belong to. */
export const packagesOf = (inputs: readonly string[]): ReadonlySet<string> =>
  new Set(inputs.flatMap((path) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path) ?? []));

/**
 * The licenses and notices of the packages that `inputs` belong to, which are paths below `root`. Throws if a package
 * has no license.
 */
export function bundledLicenses(root: string, inputs: readonly string[]): string {
  const sections = new Set([...packagesOf(inputs)].map((path) => licenseOf(join(root, path))));
  return [...sections].sort().join("");
}

function licenseOf(directory: string): string {
  const read = (file: string): string => readFileSync(join(directory, file), "utf8");
  const { name, version, license, author } = JSON.parse(read("package.json")) as PackageFile;
  const texts = readdirSync(directory)
    .filter((file) => /^(?:licen[cs]e|copying|notice)/i.test(file))
    .map(read);
  if (texts.length > 0) return licenseSection(`${name} ${version}`, texts.join("\n\n"));
  if (license === undefined) throw new Error(`${name} ${version} has no license, so it cannot be bundled`);
  const owner = typeof author === "object" ? author.name : (author ?? "its authors");
  return licenseSection(
    `${name} ${version}`,
    `By ${owner}, under the license ${license}. The package has no text of it.`,
  );
}
