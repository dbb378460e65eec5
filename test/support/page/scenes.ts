import * as made from "./page-documents.ts";
import { type Answers, Refusal } from "./stand-in-server.ts";

const troubled = made.troubledOverview();
const orders = troubled.streams[0] ?? made.streamRow("ORDERS");

/** An account with a few alarms, and all that its page can ask for. */
export const shop: Answers = {
  "GET overview": troubled,
  "GET streams/APP/ORDERS": made.streamDocument(orders),
  "GET streams/APP/ORDERS/messages": made.messagesDocument(),
  "POST restore/plan": made.restorePlan,
  "POST undo/plan": made.undoPlan,
  "POST restore": made.restoreJob,
  "GET jobs/7": made.restoreJob,
  "GET cluster-picture": { servers: made.clusterDocument.servers, streams: made.clusterDocument.streams },
  "GET cluster": made.clusterDocument,
  "GET cluster?gone=n3": made.clusterWithoutServer,
  "POST recover": made.recoveryJob,
  "GET jobs/8": made.recoveryJob,
  "GET agent": { isAgent: false, mayBackUp: false, backups: null },
  "GET drills": { drills: made.drills },
  ...Object.fromEntries(made.drills.map((drill) => [`GET drills/${drill.id}`, drill])),
};

export const safe: Answers = { ...shop, "GET overview": made.overviewDocument(made.streamRows(38)) };

export const many: Answers = { ...shop, "GET overview": made.overviewDocument(made.streamRows(10_000)) };

export const empty: Answers = {
  "GET overview": made.overviewDocument([], {
    headline: ["Nothing is backed up here yet. Begin with: relight backup"],
    state: "late",
    total: null,
    verifiedAt: null,
  }),
  "GET drills": { drills: [] },
};

export const unreadable: Answers = {
  "GET overview": new Refusal(502, {
    code: "STORE_UNREACHABLE",
    message: "the repository s3://backups/nats cannot be read: connection refused",
    hint: "See whether the store runs, and whether this host reaches it.",
  }),
};

const signIn = new Refusal(401, { code: "FORBIDDEN", message: "nobody has signed in", hint: "Sign in." });

export const locked: Answers = {
  "GET overview": signIn,
  "POST session": new Refusal(401, {
    code: "FORBIDDEN",
    message: "the name or the password is wrong",
    hint: "Try again.",
  }),
};
