import { readOwnFile } from "../system/own-files.ts";

/** The version of this package. */
export const version: string = JSON.parse(readOwnFile("package.json").toString()).version;

/** The bundler sets this. */
declare const RELIGHT_COMMIT: string | undefined;

/** With the commit as SemVer's build metadata, so that it is still one version: "1.0.0+5be10154". */
export const builtVersion: string = typeof RELIGHT_COMMIT === "string" ? `${version}+${RELIGHT_COMMIT}` : version;

/** Relight's name in manifests. */
export const tool = `relight ${version}`;
