import { readOwnFile } from "../system/own-files.ts";

/** The version of this package. */
export const version: string = JSON.parse(readOwnFile("package.json").toString()).version;

/** Relight's name in manifests. */
export const tool = `relight ${version}`;
