/** Constructors for the most common types of event. */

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

/**
 * Creates an event that makes a customer a member of a group, such as a company, instead of any other group.
 *
 * The traits describe the group, and change only this customer's copy. `Client.updateGroup` changes all copies.
 */
export function group(customerId: string, groupId: string, traits: object = {}, fields: EventFields = {}): Event {
  const propertiesJson = json({ group_id: groupId });
  return event({ type: EventType.GROUP, customerId, propertiesJson, traitsJson: json(traits), ...fields });
}

function event(fields: EventFields): Event {
  return fromFields({ ...fields, messageId: fields.messageId ?? randomUUID() });
}

/** A `Struct` cannot hold `undefined`, so the context is converted to JSON and back. */
export function fromFields(fields: EventFields): Event {
  const context = fields.context && JSON.parse(wellFormed(JSON.stringify(fields.context)));
  return create(EventSchema, context ? { ...fields, context } : fields);
}

/** Replaces half a surrogate pair, which remains when a string is cut inside an emoji. JSON escapes only such halves. */
function wellFormed(text: string): string {
  return text.replace(/\\(?:\\|(ud[89a-f][0-9a-f]{2}))/g, (whole, half) => (half ? "\ufffd" : whole));
}

export function json(fields: object): string {
  const text = JSON.stringify(fields, function (this: Record<string, unknown>, name: string, value: unknown): unknown {
    const expected = alternative(this[name]);
    if (expected) throw new TypeError(`the value of "${name}" cannot be sent: expected ${expected}`);
    return value;
  });
  return wellFormed(text);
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
