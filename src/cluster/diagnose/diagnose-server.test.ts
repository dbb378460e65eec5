import { decisionTable } from "../../../test/support/decision-table.ts";
import { sketchPeer, sketchProbe, sketchServer } from "../../../test/support/sketch-cluster.ts";
import { healthy, jetstreamOf, withMeta } from "../../../test/support/sketch-health.ts";
import type { ObservedServer, Probe } from "../state/cluster-state.ts";
import { diagnoseServer } from "./diagnose-server.ts";

function verdictOf([server, probe = healthy]: readonly [ObservedServer, Probe?]): string {
  const { light, condition } = diagnoseServer(server, probe);
  return `${light} ${condition}`;
}

const hidden = { unseen: "no-system-credential" } as const;
const disabled = { jetstream: { ...jetstreamOf(healthy), enabled: false } };
const silent = sketchServer("!n3");

decisionTable("the light of a server", verdictOf, {
  "is green if it is healthy": [[sketchServer("n1")], "green healthy"],
  "is yellow if its health check fails": [
    [sketchServer("n1", { health: { ok: false, errors: [] } })],
    "yellow unhealthy",
  ],
  "is unknown without its health check": [[sketchServer("n1", { health: hidden })], "unknown unknown"],
  "is unknown without the system account": [[sketchServer("n1", { answers: hidden })], "unknown unknown"],
  "is red if it does not respond": [[silent], "red silent"],
  "is red if it is marked offline": [[silent, withMeta({ peers: [sketchPeer("xn3")] })], "red offline"],
  "is red if it does not respond and nobody knows its state": [
    [silent, withMeta({ peers: [{ ...sketchPeer("-n3"), standing: hidden }] })],
    "red silent",
  ],
  "is red if it does not respond and is no member": [[sketchServer("!n9")], "red silent"],
  "is red if a member has JetStream disabled": [[sketchServer("n1", disabled)], "red jetstream-off"],
  "is red if the only server has JetStream disabled": [
    [sketchServer("n1", disabled), sketchProbe(["n1"], [], { meta: hidden })],
    "red jetstream-off",
  ],
  "is green without JetStream if it is no member": [[sketchServer("n9", disabled)], "green no-jetstream"],
});
