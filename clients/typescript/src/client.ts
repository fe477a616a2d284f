/** The client of a cluster, with retries and failover. */

import { randomInt } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import type { DescService } from "@bufbuild/protobuf";
import { Code, ConnectError, createClient, type Client as ServiceClient } from "@connectrpc/connect";
import { type ChangesOptions, follow } from "./changes.js";
import { connect } from "./connection.js";
import { batches, Delivery, isPending, retryAfterMs, UNKNOWN } from "./delivery.js";
import { type EventFields, fromFields, group, json, track } from "./events.js";
import type { ClusterUpdate } from "./gen/baton/admin/v1/cluster_pb.js";
import { type Event, type EventResult, EventService } from "./gen/baton/v1/event_pb.js";
import { type FanOut, FanOutService } from "./gen/baton/v1/fan_out_pb.js";
import type { ChangeBatch } from "./gen/baton/v1/feed_pb.js";
import { MessageService, type SendMessageResponse } from "./gen/baton/v1/message_pb.js";
import { BACKOFF_MS_MAX, BACKOFF_MS_MIN, CALL_MS_MAX, Nodes, RETRY_MS } from "./nodes.js";
import { failoverTransport } from "./transport.js";
import { watch } from "./watch.js";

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

export interface SendOptions extends IngestOptions {
  /** Identifies the message among those with this customer and template, such as an order number. */
  idempotencyKey: string;
  /** Traits of the customer, such as the address in `email`. */
  traits?: object;
}

/** The event's id, and either a group or a list. */
export type FanOutOptions = IngestOptions & { messageId: string } & (
    | { groupId: string; list?: never }
    | { list: string; groupId?: never }
  );

export interface UpdateGroupOptions extends IngestOptions {
  /** The id of the event that the members get. The default is a random one. */
  messageId?: string;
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
  readonly #nodes: Nodes;

  /** @param endpoints The `host:port` of one or more nodes, as an array or separated by commas. */
  constructor(endpoints: string | readonly string[], { ca, key }: ClientOptions = {}) {
    const listed = String(endpoints).split(",");
    this.#nodes = new Nodes(listed.map((endpoint) => connect(endpoint.trim(), ca, key?.trim())));
  }

  /** Returns an authenticated client of a generated service. Calls fail over if they are safe to repeat. */
  service<S extends DescService>(service: S): ServiceClient<S> {
    return createClient(service, failoverTransport(this.#nodes));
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
    { timeoutMs = RETRY_MS, headers }: IngestOptions = {},
  ): Promise<EventResult[]> {
    const all = [...events].map((event) => new Delivery(fromFields(event)));
    const deadline = performance.now() + timeoutMs;
    let backoff = BACKOFF_MS_MIN;
    let pending = all.filter(isPending);
    while (pending.length > 0) {
      const count = pending.length;
      const failure = await this.#ingestOnce(pending, deadline, headers);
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

  /**
   * Sends one transactional template, and returns once the message is durably queued.
   *
   * The template reads the properties as `context.NAME`. The response has no `messageId` if its `state` is `not_sent`
   * or `pending`.
   *
   * @throws {ConnectError} The cluster refused the request, or the time is up. It is safe to repeat the call with the
   * same `idempotencyKey`.
   */
  async send(
    customerId: string,
    template: string,
    properties: object,
    { idempotencyKey, traits = {}, ...options }: SendOptions,
  ): Promise<SendMessageResponse> {
    const values = { propertiesJson: json(properties), traitsJson: json(traits) };
    return this.service(MessageService).send({ customerId, template, idempotencyKey, ...values }, options);
  }

  /**
   * Gives one event to every member of a group or a list.
   *
   * Returns once the fan-out is stored durably. If its `state` is `running`, it continues in the cluster.
   *
   * @throws {ConnectError} The cluster refused the request, or the time is up. It is safe to repeat the call with the
   * same `messageId`.
   */
  async fanOut(
    name: string,
    properties: object,
    { groupId, list, messageId, ...options }: FanOutOptions,
  ): Promise<FanOut> {
    // A random id would make a repeated call a second event, so the cluster refuses a missing one.
    const event = track("", name, properties, { messageId: messageId ?? "" });
    return this.service(FanOutService).start({ groupId, list, event }, options);
  }

  /**
   * Sets traits of a group for all its members, with a fan-out. A trait with the value `null` is removed.
   *
   * @throws {ConnectError} The cluster refused the request, or the time is up.
   */
  async updateGroup(
    groupId: string,
    traits: object,
    { messageId, ...options }: UpdateGroupOptions = {},
  ): Promise<FanOut> {
    const event = group("", groupId, traits, { messageId });
    return this.service(FanOutService).start({ groupId, event }, options);
  }

  /**
   * Follows the change feed. Requesting the next batch acknowledges the previous one. Batches may be empty.
   *
   * @throws {ConnectError} No node has responded for a minute, or the consumer must be reset (`FailedPrecondition`).
   */
  changes(consumer: string, options: ChangesOptions = {}): AsyncGenerator<ChangeBatch> {
    return follow(this.#nodes, consumer, options);
  }

  /**
   * Yields the states of nodes, shards and operations: first all of them, and then an update after each change.
   *
   * If the node fails, the watch continues on another one, whose first update has all operations again.
   *
   * @throws {ConnectError} No node has responded for a minute, or the API key lacks the role `read`.
   */
  watchCluster({ signal }: { signal?: AbortSignal } = {}): AsyncGenerator<ClusterUpdate> {
    return watch(this.#nodes, signal);
  }

  /** Closes all connections. Await your calls first, because a retry would open them again. */
  close(): void {
    this.#nodes.close();
  }

  /** Makes one pass over the pending events, and returns the failure that ended it early. */
  async #ingestOnce(
    pending: Delivery[],
    deadline: number,
    headers?: Record<string, string>,
  ): Promise<ConnectError | undefined> {
    const node = this.#nodes.current;
    const service = createClient(EventService, node.transport);
    for (const batch of batches(pending)) {
      // A timeout of 0 would mean no timeout.
      const timeoutMs = Math.max(1, Math.min(CALL_MS_MAX, Math.ceil(deadline - performance.now())));
      try {
        const { results } = await service.ingest({ events: batch.map(({ event }) => event) }, { timeoutMs, headers });
        for (const [index, sent] of batch.entries()) sent.latest = results[index] ?? UNKNOWN;
        if (results.some(suggestsIsolation)) this.#nodes.leave(node);
      } catch (failure) {
        for (const sent of batch) sent.latest = UNKNOWN;
        this.#nodes.markDown(node);
        return ConnectError.from(failure);
      }
    }
    return undefined;
  }
}

/** A node that responds may still be cut off from the others. */
function suggestsIsolation({ result }: EventResult): boolean {
  return result.case === "unknown" || (result.case === "retry" && result.value.reason === "no_leader");
}
