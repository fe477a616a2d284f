/** The client of a cluster, with retries and failover for events. */

import { randomInt } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { create, type DescService } from "@bufbuild/protobuf";
import { Code, ConnectError, createClient, type Client as ServiceClient } from "@connectrpc/connect";
import { type Connection, connect } from "./connection.js";
import { batches, Delivery, isPending, retryAfterMs, UNKNOWN } from "./delivery.js";
import type { EventFields } from "./events.js";
import { type Event, type EventResult, EventSchema, EventService } from "./gen/baton/v1/event_pb.js";

/** A node that has not responded by then is treated as down. */
const CALL_MS_MAX = 10_000;
/** How long other nodes are preferred after that, or after any other failed call. */
const DOWN_MS = 30_000;
const BACKOFF_MS_MIN = 20;
const BACKOFF_MS_MAX = 1000;

/** After any other status, another attempt or another node may succeed. */
const PERMANENT = [
  Code.InvalidArgument,
  Code.OutOfRange,
  Code.PermissionDenied,
  Code.Unauthenticated,
  Code.Unimplemented,
];

/** The client uses TLS if you give one of these, or if the endpoint starts with `https://`. */
export interface ClientOptions {
  /** The path of the cluster's CA certificate. */
  ca?: string;
  /** An API key. */
  key?: string;
}

export interface IngestOptions {
  /** How long to keep trying. The default is one minute. */
  timeoutMs?: number;
  /** Further headers, such as `traceparent`. */
  headers?: Record<string, string>;
}

/** Some events have no final result. It is safe to send them again. */
export class IngestError extends Error {
  override readonly name = "IngestError";
  // Private, so that logging the error does not log customer data.
  readonly #all: Delivery[];

  constructor(all: Delivery[], cause?: ConnectError) {
    const pending = all.filter(isPending);
    const first = pending[0]?.latest.result;
    const reason = cause?.message ?? (first?.case === "retry" ? first.value.reason : "timed out");
    super(`no final result for ${pending.length} of ${all.length} events: ${reason}`, { cause });
    this.#all = all;
  }

  /** The events to send again, in their original order. */
  get pending(): Event[] {
    return this.#all.filter(isPending).map(({ event }) => event);
  }

  /** The latest result of every event of the call. */
  get results(): EventResult[] {
    return this.#all.map(({ latest }) => latest);
  }
}

/** A client of one cluster. It connects on first use. */
export class Client {
  readonly #nodes: Connection[];
  readonly #downUntil = new Map<number, number>();
  #current: number;

  /** @param endpoints The `host:port` of one or more nodes, as an array or separated by commas. */
  constructor(endpoints: string | readonly string[], { ca, key }: ClientOptions = {}) {
    this.#nodes = String(endpoints)
      .split(",")
      .map((endpoint) => connect(endpoint.trim(), ca, key?.trim()));
    this.#current = randomInt(this.#nodes.length);
  }

  /** Returns an authenticated client of a generated service, on one of the nodes. Its calls do not fail over. */
  service<S extends DescService>(service: S): ServiceClient<S> {
    return createClient(service, (this.#nodes[this.#current] as Connection).transport);
  }

  /**
   * Sends any number of events, and returns for each whether it is `accepted`, a `duplicate` or `rejected`.
   *
   * Each customer's events are processed in the order given. Concurrent calls are not ordered.
   *
   * @throws {IngestError} The cluster refused the request, or the time is up.
   */
  async ingest(
    events: Iterable<EventFields>,
    { timeoutMs = 60_000, headers }: IngestOptions = {},
  ): Promise<EventResult[]> {
    const all = [...events].map((event) => new Delivery(create(EventSchema, event)));
    const deadline = performance.now() + timeoutMs;
    let backoff = BACKOFF_MS_MIN;
    let pending = all.filter(isPending);
    while (pending.length > 0) {
      const count = pending.length;
      const failure = await this.#send(pending, deadline, headers);
      pending = pending.filter(isPending);
      if (pending.length === 0) break;
      backoff = pending.length < count ? BACKOFF_MS_MIN : Math.min(2 * backoff, BACKOFF_MS_MAX);
      const wait = Math.max(retryAfterMs(pending), randomInt(backoff / 2, backoff));
      if ((failure && PERMANENT.includes(failure.code)) || performance.now() + wait >= deadline) {
        throw new IngestError(all, failure);
      }
      await sleep(wait);
    }
    return all.map(({ latest }) => latest);
  }

  /** Closes all connections. Await your calls first, because a retry would open them again. */
  close(): void {
    for (const node of this.#nodes) node.close();
  }

  /** Makes one pass over the pending events, and returns the failure that ended it early. */
  async #send(
    pending: Delivery[],
    deadline: number,
    headers?: Record<string, string>,
  ): Promise<ConnectError | undefined> {
    const [node, service] = [this.#current, this.service(EventService)];
    for (const batch of batches(pending)) {
      // A timeout of 0 would mean no timeout.
      const timeoutMs = Math.max(1, Math.min(CALL_MS_MAX, Math.ceil(deadline - performance.now())));
      try {
        const { results } = await service.ingest({ events: batch.map(({ event }) => event) }, { timeoutMs, headers });
        for (const [index, sent] of batch.entries()) sent.latest = results[index] ?? UNKNOWN;
        if (results.some(suggestsIsolation)) this.#leave(node);
      } catch (failure) {
        for (const sent of batch) sent.latest = UNKNOWN;
        this.#downUntil.set(node, performance.now() + DOWN_MS);
        this.#leave(node);
        return ConnectError.from(failure);
      }
    }
    return undefined;
  }

  /** Switches to the next node that has not failed recently, or else to the one that failed longest ago. */
  #leave(node: number): void {
    const now = performance.now();
    const upAt = (other: number): number => Math.max(now, this.#downUntil.get(other) ?? 0);
    const inTurn = this.#nodes.map((_, step) => (node + step + 1) % this.#nodes.length);
    this.#current = inTurn.reduce((best, other) => (upAt(other) < upAt(best) ? other : best));
  }
}

/** A node that responds may still be cut off from the others. */
function suggestsIsolation({ result }: EventResult): boolean {
  return result.case === "unknown" || (result.case === "retry" && result.value.reason === "no_leader");
}
