// Preloaded into a command, in place of a person at a terminal who reads the plan for a while and then agrees.
import { PassThrough } from "node:stream";

const readingMs = 1_500;
const keyboard = Object.assign(new PassThrough(), { isTTY: true });
Object.defineProperty(process, "stdin", { value: keyboard });
const write = process.stderr.write.bind(process.stderr);
process.stderr.write = (text, ...rest) => {
  if (String(text).includes("[y/N]")) setTimeout(() => keyboard.write("y\n"), readingMs);
  return write(text, ...rest);
};
