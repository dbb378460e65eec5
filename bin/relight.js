#!/usr/bin/env node
// Plain JavaScript for any Node, so that one that is too old is told so instead of failing on syntax.
if (Number.parseInt(process.versions.node, 10) < 26) refuse(`Node 26 or newer is needed; this is ${process.version}`);

const { main } = await import("../dist/program/main.js").catch((error) => {
  if (error.code !== "ERR_MODULE_NOT_FOUND" || !/dist[/\\]program[/\\]main\.js/.test(error.message)) throw error;
  refuse("not built yet; run: npm run build");
});
process.exitCode = await main(process.argv.slice(2));

function refuse(reason) {
  process.stderr.write(`relight: ${reason}\n`);
  process.exit(1);
}
