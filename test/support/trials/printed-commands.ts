/** The commands that Relight tells the operator to run, without "relight". Commands with a placeholder do not count. */
export function printedCommands(text: string): readonly (readonly string[])[] {
  return text.split("\n").flatMap((line) => {
    const command = /(?:^|[\s`:])relight ((?:--?\S+ \S+ )*cluster apply .*?)`?$/.exec(line.trimEnd())?.[1];
    if (command === undefined || /<[^>]*>|\.\.\./.test(command)) return [];
    return [wordsOf(command)];
  });
}

/** Splits a command like a shell. Supports only what these commands need. */
function wordsOf(command: string): readonly string[] {
  return [...command.matchAll(/(?:'[^']*'|\\.|[^\s'\\])+/g)].map(([word]) =>
    word.replace(/'([^']*)'|\\(.)/g, (_, quoted = "", escaped = "") => quoted + escaped),
  );
}
