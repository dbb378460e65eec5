import { activity, backups, retention, settings, threeProblems } from "./console-documents.ts";
import * as made from "./page-documents.ts";
import { type Answers, Refusal } from "./stand-in-server.ts";

const troubled = made.troubledOverview();
const orders = troubled.streams[0] ?? made.streamRow("ORDERS");

/** An account with a few alarms, and all that its page can ask for. */
export const shop: Answers = {
  "GET overview": troubled,
  "GET streams/APP/ORDERS": made.streamDocument(orders),
  "GET streams/APP/ORDERS/messages": made.messagesDocument(),
  "GET streams/APP/ORDERS/retention": retention,
  "GET activity": activity,
  "GET backups": backups,
  "GET backups/streams": { streams: troubled.streams, expired: 0 },
  "GET settings": settings,
  "GET session": { user: "alice", allow: ["restore"] },
  "POST restore/plan": made.restorePlan,
  "POST undo/plan": made.undoPlan,
  "POST restore": made.restoreJob,
  "POST release/plan": {
    losses: [{ stream: "APP/ORDERS", text: "it lost 410 messages", backup: { at: orders.safeUntil, messages: 410 } }],
    plan: "5e1f",
    confirm: "ORDERS",
  },
  "GET jobs": { running: null },
  "GET jobs/7": made.restoreJob,
  "GET cluster-picture": {
    servers: made.clusterDocument.servers,
    streams: made.clusterDocument.streams,
    ageMs: 0,
    revision: 1,
  },
  "GET cluster": made.clusterDocument,
  "GET cluster?gone=n3": made.clusterWithoutServer,
  "POST recover": made.recoveryJob,
  "GET jobs/8": made.recoveryJob,
  "GET agent": { isAgent: false, mayBackUp: false, backups: null },
  "GET drills": { drills: made.drills },
  ...Object.fromEntries(made.drills.map((drill) => [`GET drills/${drill.id}`, drill])),
};

export const badDay: Answers = {
  ...shop,
  "GET overview": threeProblems(),
  "GET agent": {
    isAgent: true,
    mayBackUp: true,
    backups: { isRunning: false, isPaused: false, nextAt: made.ago(-3_600_000), last: null, failure: null },
  },
};

export const safe: Answers = { ...shop, "GET overview": made.overviewDocument(made.streamRows(38)) };

export const many: Answers = { ...shop, "GET overview": made.overviewDocument(made.streamRows(10_000)) };

export const empty: Answers = {
  "GET overview": made.overviewDocument([], {
    headline: ["The repository has no backups yet.", "To create the first backup, run: relight backup"],
    state: "late",
    total: null,
    verifiedAt: null,
    lastDrillAt: null,
    storedBytes: undefined,
    copies: [],
  }),
  "GET drills": { drills: [] },
};

export const unreadable: Answers = {
  "GET overview": new Refusal(502, {
    code: "STORE_FAILED",
    message: "s3://backups/nats: connection refused",
    hint: "Check the bucket name, credentials, endpoint and network connection.",
  }),
};

const signInHint = "Sign in with a username and password. To create a user, run `relight web user`.";
const signIn = new Refusal(401, { code: "NOT_SIGNED_IN", message: "not signed in", hint: signInHint });

export const locked: Answers = {
  "GET overview": signIn,
  "POST session": new Refusal(401, {
    code: "NOT_SIGNED_IN",
    message: "invalid user name or password",
    hint: signInHint,
  }),
};
