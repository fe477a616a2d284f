/** Reads the reason of a failed call, without a dependency on the generated `google.rpc` messages. */

import { fromBinary } from "@bufbuild/protobuf";
import { StringValueSchema } from "@bufbuild/protobuf/wkt";
import { ConnectError } from "@connectrpc/connect";

/** Returns the reason in the `ErrorInfo` of a failure, such as `NOT_YET`, or "" if no node has given one. */
export function errorReason(failure: unknown): string {
  for (const detail of ConnectError.from(failure).details) {
    if (!("type" in detail) || detail.type !== "google.rpc.ErrorInfo") continue;
    try {
      // The reason is the first field, as the value of a `StringValue` is.
      return fromBinary(StringValueSchema, detail.value).value;
    } catch {
      return "";
    }
  }
  return "";
}
