/** Decides which events to send next, so that each customer's events stay in order. It does no I/O. */

import { create, toBinary } from "@bufbuild/protobuf";
import { durationMs } from "@bufbuild/protobuf/wkt";
import { type Event, type EventResult, EventResultSchema, EventSchema } from "./gen/baton/v1/event_pb.js";

const BATCH_EVENTS_MAX = 1000;
/** By default, a node queues only so many events of one customer. */
const CUSTOMER_EVENTS_MAX = 64;
/** The server's limit of 4 MiB, less the framing of the events. */
const BATCH_BYTES_MAX = 4_000_000;

export const UNKNOWN: EventResult = create(EventResultSchema, { result: { case: "unknown", value: {} } });

/** An event with its latest result. */
export class Delivery {
  readonly customer: string;
  readonly bytes: number;
  latest: EventResult = UNKNOWN;

  constructor(readonly event: Event) {
    this.customer = event.customerId || `anonymous:${event.anonymousId}`;
    this.bytes = toBinary(EventSchema, event).length;
    if (this.bytes > BATCH_BYTES_MAX) {
      const value = { reason: "invalid_event", message: `the event has ${this.bytes} bytes: expected at most 32 KiB` };
      this.latest = create(EventResultSchema, { result: { case: "rejected", value } });
    }
  }
}

/** Whether the event has no final result. */
export function isPending({ latest: { result } }: Delivery): boolean {
  return result.case !== "accepted" && result.case !== "duplicate" && result.case !== "rejected";
}

/**
 * Yields the batches of one pass. Store the results of each batch before you take the next.
 *
 * The server keeps the order within a batch. If an event remains pending, later batches skip its customer.
 */
export function* batches(pending: Delivery[]): Generator<Delivery[]> {
  const blocked = new Set<string>();
  const counts = new Map<string, number>();
  let batch: Delivery[] = [];
  let bytes = 0;
  for (const next of pending) {
    const isFull = batch.length === BATCH_EVENTS_MAX || counts.get(next.customer) === CUSTOMER_EVENTS_MAX;
    if (isFull || bytes + next.bytes > BATCH_BYTES_MAX) {
      yield batch;
      for (const sent of batch.filter(isPending)) blocked.add(sent.customer);
      [batch, bytes] = [[], 0];
      counts.clear();
    }
    if (!blocked.has(next.customer)) {
      batch.push(next);
      counts.set(next.customer, (counts.get(next.customer) ?? 0) + 1);
      bytes += next.bytes;
    }
  }
  if (batch.length > 0) yield batch;
}

/** The time after which the server expects to accept the next event of some customer. */
export function retryAfterMs(pending: Delivery[]): number {
  const seen = new Set<string>();
  let soonest = Infinity;
  for (const { customer, latest } of pending) {
    const after = latest.result.case === "retry" && latest.result.value.after;
    if (!seen.has(customer)) soonest = Math.min(soonest, after ? durationMs(after) : 0);
    seen.add(customer);
  }
  return soonest;
}
