// Makes testdata/released/history: the off-site copy at the end of the story in test/support/evidence-story.ts, after
// a follower has run. Run it by hand, after `npm run build`:
//   node scripts/samples/make-history.ts
import { cp } from "node:fs/promises";
import { join } from "node:path";
import { EvidenceStory } from "../../test/support/evidence-story.ts";
import { releasedSample } from "../../test/support/released-samples.ts";
import { startRelight } from "../../test/support/relight-process.ts";
import { SharedRepository } from "../../test/support/sites.ts";

await using shared = await SharedRepository.start();
const story = new EvidenceStory(shared.directory, await shared.place("prod"), 7);
await story.play();
const follower = startRelight(story.home, ["backup", "--follow"]);
await new Promise((resolve) => setTimeout(resolve, 5_000));
follower.child.kill("SIGTERM");
await follower.ended;
await story.run(0, "hold latest");
await story.run(0, "drill restore");
await story.run(0, "copy");
await cp(join(story.home, "offsite"), releasedSample("history"), { recursive: true });
