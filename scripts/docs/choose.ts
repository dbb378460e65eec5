// npm run docs [-- <name>]: writes what is generated.
import { type NamedScripts, runNamed } from "../run-named.ts";

const outputs: NamedScripts = {
  pages: ["build-docs.ts", "the generated pages, schemas/ and the chart's rules (the default)"],
  pictures: ["page-pictures.ts", "the picture of the web page; with a directory, pictures of all its views"],
};
await runNamed("docs", import.meta.url, outputs, "pages");
