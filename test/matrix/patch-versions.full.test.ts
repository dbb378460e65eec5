// Patch versions that the other tests do not use. RELIGHT_MATRIX_VERSIONS=2.15.3,2.11.17 chooses others.
import { findServer } from "../../src/drill/servers/find-server.ts";
import { describeStreamsOf } from "../support/matrix/streams-of-version.ts";

const usual = ["2.10.27", "2.11.17", "2.12.15", "2.14.10", "2.15.0", "2.15.3"];
const versions = process.env.RELIGHT_MATRIX_VERSIONS?.split(",") ?? usual;
// To download or build a server must not count against a test's time limit.
for (const version of versions) await findServer({ version });
for (const version of versions) describeStreamsOf(version);
