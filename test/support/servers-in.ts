import { readdirSync, readFileSync } from "node:fs";

/** The process numbers of nats-servers whose files are in this directory. Only on Linux; elsewhere it finds none. */
export function serversIn(directory: string): readonly string[] {
  if (process.platform !== "linux") return [];
  return readdirSync("/proc")
    .filter((pid) => /^\d+$/.test(pid))
    .filter((pid) => {
      try {
        const line = readFileSync(`/proc/${pid}/cmdline`, "utf8");
        return line.includes("nats-server") && line.includes(directory);
      } catch {
        return false;
      }
    });
}
