// npm run test:stores: runs the store tests, backups, restores and agents against Azurite and fake-gcs-server.
// The first run installs both into the cache, with npm and Go. Nothing connects to a real cloud or a metadata service.
import { globSync } from "node:fs";
import { installAzurite, installFakeGcs } from "../test/support/clouds/install-emulators.ts";
import { root, runOnServers } from "./run-on-servers.ts";

await Promise.all([installAzurite(), installFakeGcs()]);
await runOnServers(["2.15"], globSync("src/**/*.clouds.full.test.ts", { cwd: root }).sort());
