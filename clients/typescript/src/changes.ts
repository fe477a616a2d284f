/** Follows the change feed, and resumes it after a node fails. */

import { randomInt } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { ConnectError, createClient } from "@connectrpc/connect";
import { type ChangeBatch, FeedService } from "./gen/baton/v1/feed_pb.js";
import { BACKOFF_MS_MAX, type Nodes, RETRY_MS } from "./nodes.js";
import { failoverTransport, TRANSIENT } from "./transport.js";

export interface ChangesOptions {
  /** Where to continue. The default is the cursor that the consumer has acknowledged. */
  cursor?: string;
  /** Ends the iteration. */
  signal?: AbortSignal;
}

export async function* follow(nodes: Nodes, consumer: string, options: ChangesOptions): AsyncGenerator<ChangeBatch> {
  const withFailover = createClient(FeedService, failoverTransport(nodes));
  let cursor = options.cursor ?? "";
  let deadline = performance.now() + RETRY_MS;
  while (!options.signal?.aborted) {
    const node = nodes.current;
    const call = new AbortController();
    const abort = (): void => call.abort();
    options.signal?.addEventListener("abort", abort);
    try {
      const stream = createClient(FeedService, node.transport).follow({ consumer, cursor }, { signal: call.signal });
      for await (const batch of stream) {
        yield batch;
        deadline = performance.now() + RETRY_MS;
        if (batch.cursor !== cursor) await withFailover.acknowledge({ consumer, cursor: batch.cursor });
        cursor = batch.cursor;
      }
    } catch (failure) {
      if (options.signal?.aborted) return;
      if (!TRANSIENT.includes(ConnectError.from(failure).code) || performance.now() >= deadline) throw failure;
      nodes.markDown(node);
    } finally {
      options.signal?.removeEventListener("abort", abort);
      abort();
    }
    await sleep(randomInt(BACKOFF_MS_MAX / 4, BACKOFF_MS_MAX / 2));
  }
}
