/** Something that an editor or a word processor has put into a text, and that YAML misreads. */
export interface EditorMark {
  readonly offset: number;
  readonly text: string;
}

const oddSpace = String.raw`[\u00a0\u2000-\u200b\u202f\u2060\u3000\ufeff]`;
const quotedOrComment = /(?<=^|[ \t[{,])(?:"(?:[^"\\]|\\.)*"|'[^']*'|(?<![[{,])#.*)/g;
/** Inside a value, such as a file's name, these spaces may be meant. */
const insideValue = new RegExp(String.raw`(?<=[^\s,:[{])${oddSpace}(?=[^\s,#\]}])`, "g");

const marks: readonly (readonly [pattern: RegExp, say: (found: string) => string])[] = [
  [
    new RegExp(oddSpace),
    (found) =>
      /[\u200b\u2060\ufeff]/.test(found)
        ? `unexpected invisible character (${codeOf(found)}); delete it`
        : `unexpected Unicode space (${codeOf(found)}); replace it with a regular space`,
  ],
  [
    /(?<=(?:^|[:,[{-])[ \t]{0,40})[“”„‘’«»]/,
    (found) => `unexpected typographic quote ${found}; use straight quotes (")`,
  ],
  [/(?<=^ {0,40})[–—•](?= )/, (found) => `list items must start with a hyphen (-), not ${found}`],
  // biome-ignore lint/suspicious/noControlCharactersInRegex: these are looked for
  [/[\u0000-\u0008\u000b-\u001f]/, (found) => `unexpected control character (${codeOf(found)}); delete it`],
];

const codeOf = (character: string): string =>
  `U+${character.charCodeAt(0).toString(16).toUpperCase().padStart(4, "0")}`;

/** The first mark of each line. Comments and quoted text may hold anything. Pure. */
export function editorMarks(text: string): readonly EditorMark[] {
  if (text.startsWith("{\\rtf"))
    return [{ offset: 0, text: "the file is in rich text format (RTF); save it as plain text" }];
  const fence = text.search(/^```/m);
  if (fence >= 0) return [{ offset: fence, text: "unexpected Markdown code fence (```); remove the line" }];
  return [...text.matchAll(/[^\n]+/g)].flatMap(({ 0: line, index: start }) => {
    if (!/[^\t -~]/.test(line)) return [];
    const bare = line.replace(quotedOrComment, (part) => "_".repeat(part.length));
    const [key = ""] = /^ *- |^.*?:[ \t]/.exec(bare) ?? [];
    const checked = key === "" ? bare : key + bare.slice(key.length).replace(insideValue, "_");
    for (const [pattern, say] of marks) {
      const found = pattern.exec(checked);
      if (found) return [{ offset: start + found.index, text: say(found[0]) }];
    }
    return [];
  });
}
