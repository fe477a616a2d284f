/** Retries the calls that the protos mark as safe to repeat, on one node after another. */

import { randomInt } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { MethodOptions_IdempotencyLevel as Idempotency } from "@bufbuild/protobuf/wkt";
import { Code, ConnectError, type Transport } from "@connectrpc/connect";
import { errorReason } from "./errors.js";
import { BACKOFF_MS_MAX, BACKOFF_MS_MIN, CALL_MS_MAX, type Nodes, RETRY_MS } from "./nodes.js";

/** After these, another attempt or another node may succeed. Node.js reports a broken connection as any of the first three. */
export const TRANSIENT = [
  Code.Aborted,
  Code.Canceled,
  Code.Internal,
  Code.DeadlineExceeded,
  Code.ResourceExhausted,
  Code.Unavailable,
  Code.Unknown,
];

export function failoverTransport(nodes: Nodes): Transport {
  return {
    stream: (...call) => nodes.current.transport.stream(...call),
    async unary(method, signal, timeoutMs, ...rest) {
      const hasTimeout = timeoutMs !== undefined && timeoutMs > 0;
      const deadline = performance.now() + (hasTimeout ? timeoutMs : RETRY_MS);
      for (let backoff = BACKOFF_MS_MIN; ; backoff = Math.min(2 * backoff, BACKOFF_MS_MAX)) {
        const node = nodes.current;
        const remaining = Math.max(1, Math.ceil(deadline - performance.now()));
        // A read may scan for minutes, so only pings detect that its node is down.
        let limit = hasTimeout ? remaining : undefined;
        if (method.idempotency === Idempotency.IDEMPOTENT) limit = Math.min(CALL_MS_MAX, remaining);
        try {
          return await node.transport.unary(method, signal, limit, ...rest);
        } catch (failure) {
          if (signal?.aborted || !TRANSIENT.includes(ConnectError.from(failure).code)) throw failure;
          nodes.markDown(node);
          // An overloaded node refuses a call before it reads the request.
          const isRepeatable =
            method.idempotency !== Idempotency.IDEMPOTENCY_UNKNOWN || errorReason(failure) === "OVERLOADED";
          if (!isRepeatable || performance.now() + backoff >= deadline) throw failure;
        }
        await sleep(randomInt(backoff / 2, backoff));
      }
    },
  };
}
