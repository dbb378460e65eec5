// The Dockerfile runs this after `npm run build:binary`. It writes the files of the image into the given directory.

import { join } from "node:path";
import { root } from "../project-root.ts";
import { writeImageFiles } from "./write-image-files.ts";

const [top] = process.argv.slice(2);
if (top === undefined) {
  console.error("Name the directory for the files.");
  process.exit(2);
}
await writeImageFiles(join(root, "build"), top, (text) => console.error(text));
