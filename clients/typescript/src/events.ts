/** Constructors for the two most common types of event. */

import { randomUUID } from "node:crypto";
import { create } from "@bufbuild/protobuf";
import { type Event, EventSchema, EventType } from "./gen/baton/v1/event_pb.js";

/** Any fields of an event, such as `messageId`, `timestamp` or `context`. */
export type EventFields = Partial<Omit<Event, "$typeName" | "$unknown">>;

/** Creates an event for something that a customer did. Without a `messageId`, it gets a random one. */
export function track(customerId: string, name: string, properties: object = {}, fields: EventFields = {}): Event {
  return event({ type: EventType.TRACK, customerId, name, propertiesJson: json(properties), ...fields });
}

/** Creates an event that sets a customer's traits. A trait with the value `null` is removed. */
export function identify(customerId: string, traits: object, fields: EventFields = {}): Event {
  return event({ type: EventType.IDENTIFY, customerId, traitsJson: json(traits), ...fields });
}

function event(fields: EventFields): Event {
  return create(EventSchema, { ...fields, messageId: fields.messageId ?? randomUUID() });
}

function json(fields: object): string {
  return JSON.stringify(fields, function (this: Record<string, unknown>, name: string, value: unknown): unknown {
    const expected = alternative(this[name]);
    if (expected) throw new TypeError(`the value of "${name}" cannot be sent: expected ${expected}`);
    return value;
  });
}

/** What to send instead of a value that JSON would distort. If it became `null`, it would even remove a trait. */
function alternative(value: unknown): string | undefined {
  if (typeof value === "number" && !Number.isFinite(value)) return "a finite number";
  if (typeof value === "bigint" || (Number.isInteger(value) && !Number.isSafeInteger(value))) {
    return "a string for a BigInt, or for an integer of 2^53 or more";
  }
  if (value instanceof Date && Number.isNaN(value.getTime())) return "a valid date";
  return value instanceof Set || value instanceof Map ? "an array or a plain object" : undefined;
}
