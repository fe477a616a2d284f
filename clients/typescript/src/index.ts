/** Client for Baton. The generated messages and services are in `baton-client/v1/…` and `baton-client/admin/v1/…`. */

export type { ChangesOptions } from "./changes.js";
export {
  Client,
  type ClientOptions,
  type FanOutOptions,
  IngestError,
  type IngestOptions,
  type SendOptions,
  type UpdateGroupOptions,
} from "./client.js";
export { errorReason } from "./errors.js";
export { type EventFields, group, identify, track } from "./events.js";
export { type Event, type EventResult, EventType } from "./gen/baton/v1/event_pb.js";
export type { FanOut } from "./gen/baton/v1/fan_out_pb.js";
export type { SendMessageResponse } from "./gen/baton/v1/message_pb.js";
