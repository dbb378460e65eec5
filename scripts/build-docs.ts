// npm run docs: writes what is generated of docs/ and schemas/.
import { writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { renderErrors } from "./render-errors.ts";
import { renderSchemas } from "./render-schemas.ts";

const root = dirname(dirname(fileURLToPath(import.meta.url)));
writeFileSync(join(root, "docs", "errors.md"), renderErrors());
for (const [name, text] of renderSchemas()) writeFileSync(join(root, "schemas", name), text);
console.log("docs/errors.md, schemas/");
