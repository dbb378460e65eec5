// The versions that npm run test:versions tests.
import { describeStreamsOf } from "../test/support/matrix/streams-of-version.ts";

for (const version of (process.env.RELIGHT_MATRIX_VERSIONS ?? "").split(",").filter(Boolean))
  describeStreamsOf(version);
