import { extname } from "node:path";
import { readOwnFile } from "../system/own-files.ts";
import type { Answer } from "./server/http/respond.ts";

const types: Readonly<Record<string, string>> = {
  ".html": "text/html; charset=utf-8",
  ".js": "text/javascript; charset=utf-8",
  ".css": "text/css; charset=utf-8",
  ".svg": "image/svg+xml",
  ".png": "image/png",
};

/** One of the page's files, which the build writes. */
export function pageFile(path: string): Answer {
  const [, name = ""] = /^\/(\w[\w.-]*)$/.exec(path === "/" ? "/index.html" : path) ?? [];
  try {
    const content = readOwnFile(`dist/ui/${name}`);
    return { type: types[extname(name)] ?? "application/octet-stream", content };
  } catch {
    const content = name === "index.html" ? "The page was not built: npm run build\n" : "There is no such file.\n";
    return { status: 404, type: "text/plain; charset=utf-8", content };
  }
}
