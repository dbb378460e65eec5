import { globSync } from "node:fs";
import { root } from "../project-root.ts";

/** The manual, by its paths in the project. The deb, the rpm and the image keep those paths, because hints name them. */
export const manualFiles = (): readonly string[] =>
  globSync(["{README,CHANGELOG,SECURITY}.md", "docs/**/*.{md,png,svg}"], { cwd: root })
    .map((path) => path.replaceAll("\\", "/"))
    .sort();
