// npm run docs: writes what is generated of docs/, schemas/ and the Helm chart.

import { copyFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { root } from "../project-root.ts";
import { renderErrors } from "./render-errors.ts";
import { renderSchemas } from "./render-schemas.ts";

writeFileSync(join(root, "docs", "errors.md"), renderErrors());
for (const [name, text] of renderSchemas()) writeFileSync(join(root, "schemas", name), text);
// A chart reads no file outside its folder, and npm packs no links.
const rules = "relight.rules.yaml";
copyFileSync(join(root, "deploy", "prometheus", rules), join(root, "deploy", "helm", "relight", rules));
console.log(`docs/errors.md, schemas/, deploy/helm/relight/${rules}`);
