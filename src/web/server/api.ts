/**
 * What the page and its server say to each other, as JSON. Times are RFC 3339, durations are in ms. `account` and
 * `stream` in addresses are encoded as URI components.
 *
 * GET  /api/overview                                 OverviewDocument
 * GET  /api/streams/:account/:stream                 StreamDocument
 * GET  /api/streams/:account/:stream/messages?...    MessagesDocument   (MessagesQuery)
 * GET  /api/streams/:account/:stream/message?id=     MessageDocument    from any backup, with more of its payload
 * GET  /api/streams/:account/:stream/download?id=    the whole payload or object, as an attachment
 * GET  /api/streams/:account/:stream/values?name=    ValuesDocument
 * GET  /api/streams/:account/:stream/retention       RetentionDocument  (documents/retention-document.ts)
 * GET  /api/activity?kind=<kind>&before=<next>       ActivityDocument   (activity/activity-log.ts)
 * GET  /api/settings                                 SettingsDocument   (documents/settings-document.ts)
 * GET  /api/backups?before=<time>                    BackupsDocument
 * GET  /api/backups/streams?at=<time>                StreamsAtDocument
 * POST /api/backups                                  AgentDocument     asks the agent for a backup
 * GET  /api/agent                                    AgentDocument
 * GET  /api/cluster?gone=n1&gone=n2                  ClusterDocument   gone: servers that will not come back
 * GET  /api/cluster-picture                          LiveClusterPicture
 * GET  /api/drills                                   DrillsDocument
 * GET  /api/drills/:id                               DrillDocument
 * POST /api/restore/plan    RestoreRequest              RestorePlanDocument
 * POST /api/undo/plan       UndoRequest              RestorePlanDocument
 * POST /api/undo/plan       { incident }             RestorePlanDocument
 * POST /api/release/plan    ReleaseRequest           ReleasePlanDocument
 * POST /api/release         ReleaseOrder             JobDocument
 * POST /api/restore         RestoreOrder             JobDocument       carries out either plan
 * POST /api/recover         RecoverOrder             JobDocument
 * GET  /api/jobs                                     JobsDocument
 * GET  /api/jobs/:id                                 JobDocument
 * GET  /api/events                                   server-sent events: "heartbeat", "overview", "job" (JobDocument)
 * GET  /api/session                                  SessionDocument
 * POST /api/session         { user, password }       SessionDocument; DELETE ends it
 * POST /api/session         { token }                TokenSessionDocument, if there are no users
 *
 * Errors have a status of 400 or more and an ErrorDocument. Status 401, on any of them: somebody has to sign in.
 * It has the header `WWW-Authenticate: Bearer` if that takes the token.
 */

export type * from "./api/changes.ts";
export type * from "./api/cluster.ts";
export type * from "./api/drills.ts";
export type * from "./api/messages.ts";
export type * from "./api/site.ts";
