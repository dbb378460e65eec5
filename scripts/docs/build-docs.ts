// npm run docs: writes what is generated of docs/, schemas/ and the Helm chart.

import { copyFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { root } from "../project-root.ts";
import { generatedPages } from "./generated-pages.ts";
import { renderSchemas } from "./render-schemas.ts";

for (const [path, render] of Object.entries(generatedPages)) writeFileSync(join(root, path), render());
for (const [name, text] of renderSchemas()) writeFileSync(join(root, "schemas", name), text);
// A chart reads no file outside its folder, and npm packs no links.
const rules = "relight.rules.yaml";
copyFileSync(join(root, "deploy", "prometheus", rules), join(root, "deploy", "helm", "relight", rules));
console.log([...Object.keys(generatedPages), "schemas/", `deploy/helm/relight/${rules}`].join("\n"));
