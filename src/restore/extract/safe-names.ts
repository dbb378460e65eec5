/** Longest name for nats-server and most file systems. */
const maxBytes = 255;

/**
 * What is wrong with the name of a stream; undefined if servers and file systems accept it.
 * Source: nats-server server/stream.go (`isValidName`, `isValidAssetName`). Pure.
 */
export function streamNameFault(name: string): string | undefined {
  if (/[ \t\r\n\f.*>]/.test(name)) return "it contains a space, a line break, a dot or a wildcard";
  return segmentFault(name);
}

/** The same for the name of an account, which may contain dots. Pure. */
export function accountFault(account: string): string | undefined {
  if (account === "$SYS") return "streams cannot be in the system account";
  return segmentFault(account);
}

/** What is wrong with a name as one part of a path; undefined if nothing is. Pure. */
export function segmentFault(name: string): string | undefined {
  if (name === "") return "it is empty";
  if (name === "." || name === "..") return "it means a directory";
  if (/[/\\\0]/.test(name)) return "it would lead to another directory";
  if (/[\t\r\n\f]/.test(name)) return "it contains a tab or a line break";
  if (Buffer.byteLength(name) > maxBytes) return `it is longer than ${maxBytes} bytes`;
  return undefined;
}
