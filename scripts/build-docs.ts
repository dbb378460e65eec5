// npm run docs: writes what is generated of docs/, schemas/ and the Helm chart.
import { copyFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { renderErrors } from "./render-errors.ts";
import { renderSchemas } from "./render-schemas.ts";

const root = dirname(dirname(fileURLToPath(import.meta.url)));
writeFileSync(join(root, "docs", "errors.md"), renderErrors());
for (const [name, text] of renderSchemas()) writeFileSync(join(root, "schemas", name), text);
// A chart reads no file outside its folder, and npm packs no links.
const rules = "relight.rules.yaml";
copyFileSync(join(root, "deploy", "prometheus", rules), join(root, "deploy", "helm", "relight", rules));
console.log(`docs/errors.md, schemas/, deploy/helm/relight/${rules}`);
