import { extname } from "node:path";
import { listOwnFiles, readOwnFile } from "../../system/own-files.ts";
import type { Answer } from "./http/respond.ts";

const types: Readonly<Record<string, string>> = {
  ".html": "text/html; charset=utf-8",
  ".js": "text/javascript; charset=utf-8",
  ".css": "text/css; charset=utf-8",
  ".svg": "image/svg+xml",
  ".png": "image/png",
};

/** Read at the start, because an upgrade replaces them by a page for another API. */
const files = new Map(builtFiles().map((name) => [`/${name}`, readOwnFile(`dist/ui/${name}`)]));

function builtFiles(): readonly string[] {
  try {
    return listOwnFiles("dist/ui");
  } catch {
    return [];
  }
}

/** One of the web UI's files, which the build writes. */
export function pageFile(asked: string): Answer {
  const path = asked === "/" ? "/index.html" : asked;
  const content = files.get(path);
  if (content) return { type: types[extname(path)] ?? "application/octet-stream", content };
  const text = path === "/index.html" ? "The web UI has not been built. Run: npm run build\n" : "Not found.\n";
  return { status: 404, type: "text/plain; charset=utf-8", content: text };
}
