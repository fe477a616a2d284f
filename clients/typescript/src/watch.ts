/** Watches the cluster, and continues on another node after a failure. */

import { randomInt } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { ConnectError, createClient } from "@connectrpc/connect";
import { ClusterService, type ClusterUpdate } from "./gen/baton/admin/v1/cluster_pb.js";
import { BACKOFF_MS_MAX, type Nodes, RETRY_MS } from "./nodes.js";
import { TRANSIENT } from "./transport.js";

export async function* watch(nodes: Nodes, signal?: AbortSignal): AsyncGenerator<ClusterUpdate> {
  // A stream is silent while nothing changes, so the time for retries begins with its failure.
  let deadline: number | undefined;
  while (!signal?.aborted) {
    const node = nodes.current;
    const call = new AbortController();
    const options = { signal: signal ? AbortSignal.any([signal, call.signal]) : call.signal };
    try {
      for await (const update of createClient(ClusterService, node.transport).watchCluster({}, options)) {
        deadline = undefined;
        yield update;
      }
    } catch (failure) {
      if (signal?.aborted) return;
      deadline ??= performance.now() + RETRY_MS;
      if (!TRANSIENT.includes(ConnectError.from(failure).code) || performance.now() >= deadline) throw failure;
      nodes.markDown(node);
    } finally {
      call.abort();
    }
    await sleep(randomInt(BACKOFF_MS_MAX / 4, BACKOFF_MS_MAX / 2));
  }
}
