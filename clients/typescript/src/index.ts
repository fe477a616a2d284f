/** Client for Baton. The generated messages and services are in `baton-client/v1/…` and `baton-client/admin/v1/…`. */

export type { ChangesOptions } from "./changes.js";
export { Client, type ClientOptions, IngestError, type IngestOptions } from "./client.js";
export { errorReason } from "./errors.js";
export { type EventFields, identify, track } from "./events.js";
export { type Event, type EventResult, EventType } from "./gen/baton/v1/event_pb.js";
