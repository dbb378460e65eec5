import { readFile } from "node:fs/promises";
import { extname } from "node:path";
import { fileURLToPath } from "node:url";
import type { Answer } from "./server/http/respond.ts";

/** Written by the build. The path is right from src/web/server/ and from dist/program/. */
const directory = new URL("../../dist/ui/", import.meta.url);

const types: Readonly<Record<string, string>> = {
  ".html": "text/html; charset=utf-8",
  ".js": "text/javascript; charset=utf-8",
  ".css": "text/css; charset=utf-8",
  ".svg": "image/svg+xml",
  ".png": "image/png",
};

/** One of the page's files. */
export async function pageFile(path: string): Promise<Answer> {
  const [, name = ""] = /^\/(\w[\w.-]*)$/.exec(path === "/" ? "/index.html" : path) ?? [];
  try {
    const content = await readFile(fileURLToPath(new URL(name, directory)));
    return { type: types[extname(name)] ?? "application/octet-stream", content };
  } catch {
    const content = name === "index.html" ? "The page was not built: npm run build\n" : "There is no such file.\n";
    return { status: 404, type: "text/plain; charset=utf-8", content };
  }
}
