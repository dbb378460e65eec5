import { describe } from "node:test";
import { s3Error } from "../../../test/support/amazon-bucket.ts";
import { itIsAStore } from "../../../test/support/store-tests.ts";
import { temporaryStore } from "../../../test/support/temporary-store.ts";
import { UnrulyS3 } from "../../../test/support/unruly-s3.ts";
import { withoutLinks } from "../../../test/support/without-links.ts";
import { s3Store } from "./s3/s3-store.ts";

describe("a directory on a volume without hard links", () => {
  itIsAStore(async (refusesDeletions) => {
    const opened = await temporaryStore(refusesDeletions);
    const links = withoutLinks();
    const close = async (): Promise<void> => {
      links[Symbol.dispose]();
      await opened[Symbol.asyncDispose]();
    };
    return { store: opened.store, [Symbol.asyncDispose]: close };
  });
});

for (const kind of ["ignores", "refuses"]) {
  describe(`a bucket on a server that ${kind} If-None-Match`, () => {
    const open: Parameters<typeof itIsAStore>[0] = async (refusesDeletions) => {
      const server = await UnrulyS3.start();
      if (refusesDeletions) server.amazon.denied.add("s3:DeleteObject");
      server.fault = ({ headers }) => {
        if (kind === "refuses" && headers["if-none-match"]) return s3Error(501, "NotImplemented");
        delete headers["if-none-match"];
        return undefined;
      };
      const store = s3Store(`s3://${server.bucket}/nats`, { endpoint: server.endpoint });
      return { store, [Symbol.asyncDispose]: () => server[Symbol.asyncDispose]() };
    };
    itIsAStore(open, { hasConditionalWrites: false });
  });
}
