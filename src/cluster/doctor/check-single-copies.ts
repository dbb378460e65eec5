import { allStreams } from "../state/cluster-state.ts";
import { isKnown } from "../state/known.ts";
import { type Check, finding, streamLabel } from "./finding.ts";

/**
 * D1: streams that the loss of one server destroys or stops. This is only advice: the number of replicas is the user's
 * choice, and there may be backups that no probe shows.
 */
export const checkSingleCopies: Check = {
  id: "D1",
  title: "streams with one replica, or an even number of them",
  needs: [],
  examine: ({ later }) => {
    const configs = allStreams(later).flatMap((stream) => {
      return isKnown(stream.config) ? [{ label: streamLabel(stream), ...stream.config }] : [];
    });
    const memory = configs.filter(({ replicas, storage }) => replicas === 1 && storage === "memory");
    const single = configs.filter(({ replicas, storage }) => replicas === 1 && storage === "file");
    const even = configs.filter(({ replicas }) => replicas % 2 === 0);
    const { standalone } = later.sight;
    return [
      ...finding("D1", "info", {
        title: standalone
          ? "These streams have one copy: it is lost with the server's disk."
          : "These streams have one copy: it is lost with the disk of its server, and also if that server is removed.",
        evidence: single.map(({ label }) => label),
        cure: standalone
          ? "Back them up on a schedule."
          : "Back them up on a schedule, or give important ones three replicas.",
      }),
      ...finding("D1", "info", {
        title: "These streams are in the memory of one server: they are empty after its restart.",
        evidence: memory.map(({ label }) => label),
        cure: "Store them in files, or make sure that you can lose their messages.",
      }),
      ...finding("D1", "info", {
        title:
          "These streams have an even number of replicas: they survive no more failures than with one replica less.",
        evidence: even.map(({ label, replicas }) => `${label}: R${replicas}`),
        cure: "Scale them to an odd number. R2 stops taking messages as soon as one of its servers is down.",
      }),
    ];
  },
};
