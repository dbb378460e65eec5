// Makes testdata/released/parted-repository. Run it by hand, with a built checkout of 0e67dc98:
//   node scripts/samples/make-parted-repository.ts <its directory>
// That release takes staging for production, and then parts the two on a store that deletes nothing.
import { cp } from "node:fs/promises";
import { join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { releasedSample } from "../../test/support/released-samples.ts";

const released = (path: string) => import(pathToFileURL(join(resolve(process.argv[2] ?? ""), path)).href);
const { SharedRepository, numbered, write } = await released("test/support/sites.ts");
const { identifySite } = await released("src/backup/site/identify-site.ts");
const { DiskStore } = await released("src/repository/store/disk/disk-store.ts");
const { refusingStore } = await released("test/support/refusing-store.ts");
const { openTestSession } = await released("test/support/open-test-session.ts");

await using shared = await SharedRepository.start();
const prod = await shared.place("nats-0");
const staging = await shared.place("nats-0");
await write(prod.url, numbered("real", 20));
await shared.backUp(prod);
await write(staging.url, numbered("TEST", 5));
await shared.backUp(staging);
await using session = await openTestSession(prod.url);
await identifySite({}, (await shared.open()).through(refusingStore(new DiskStore(shared.address))), session);
await cp(shared.address, releasedSample("parted-repository"), { recursive: true });
