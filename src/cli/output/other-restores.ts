const purposes = {
  undo: "restore what a live stream, bucket or consumer lost",
  restore: "restore streams or a whole site from a repository",
  "stream restore": "restore streams from a backup directory",
  "account restore": "restore an account from a backup directory",
  "cluster apply": "recover a cluster that lost servers or its quorum",
  "archive extract": "write a backup into the store of a stopped server",
} as const;

/** The paragraph in the help of a restoring command that lists the other ones. */
export const otherRestores = (own: keyof typeof purposes): string =>
  `\nSee also:\n${Object.entries(purposes)
    .filter(([name]) => name !== own)
    .map(([name, purpose]) => `  relight ${name.padEnd(17)}${purpose}\n`)
    .join("")}`;
