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
  return JSON.stringify(fields, (name, value: unknown) => {
    // It would become `null`, which removes a trait.
    if (typeof value === "number" && !Number.isFinite(value)) {
      throw new TypeError(`\`${name}\` is ${value}: expected a finite number`);
    }
    return value;
  });
}
