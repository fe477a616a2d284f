"""Tests of the installed package. `tests/external/clients.rs` provides a secured cluster, and kills a leader."""

import os
import socket
import unittest
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime

import grpc

from baton import Client, IngestError, error_reason, track
from baton.admin.v1.cluster_pb2 import DrainRequest
from baton.admin.v1.cluster_pb2_grpc import ClusterServiceStub
from baton.v1.customer_pb2 import GetCustomerRequest
from baton.v1.customer_pb2_grpc import CustomerServiceStub
from baton.v1.event_pb2 import Accepted, EventResult, IngestResponse
from baton.v1.message_pb2 import SendMessageRequest
from baton.v1.message_pb2_grpc import MessageServiceStub

ENDPOINTS, CA, KEY = (os.environ[name] for name in ("BATON_ENDPOINT", "BATON_CA", "BATON_KEY"))

# A `google.rpc.Status` whose `ErrorInfo` has the reason `OVERLOADED`.
OVERLOADED = b"\x08\x08\x1a\x38\x0a\x28type.googleapis.com/google.rpc.ErrorInfo\x12\x0c\x0a\x0aOVERLOADED"


class ClusterTest(unittest.TestCase):
    def setUp(self) -> None:
        self.client = Client(ENDPOINTS, ca=CA, key=KEY)
        self.addCleanup(self.client.close)

    def follow_events(self, count: int) -> set[str]:
        ids: set[str] = set()
        for batch in self.client.changes("shop"):
            ids.update(change.event.message_id for change in batch.changes if change.customer_id[1:].isdigit())
            if len(ids) >= count:
                break
        return ids

    def test_all_events_are_delivered(self) -> None:
        events = (track(f"c{n % 50}", "Counted", message_id=str(n)) for n in range(10_000))
        with ThreadPoolExecutor() as pool:
            following = pool.submit(self.follow_events, 10_000)
            results = self.client.ingest(events, timeout=170)
            self.assertEqual(following.result(), {str(n) for n in range(10_000)})
        self.assertEqual(sum(result.WhichOneof("result") in ("accepted", "duplicate") for result in results), 10_000)
        customer = CustomerServiceStub(self.client.channel).Get(GetCustomerRequest(customer_id="c0"))
        self.assertEqual(customer.customer_id, "c0")

    def test_large_events_do_not_affect_others(self) -> None:
        events = [track("large", "Wrote", {"text": "x" * size}) for size in (5_000_000, 3_000_000, 3_000_000, 1)]
        results = [result.WhichOneof("result") for result in self.client.ingest(events)]
        self.assertEqual(results, ["rejected", "rejected", "rejected", "accepted"])

    def test_an_error_has_its_reason_and_the_pending_events(self) -> None:
        events = [track("ada", "Counted")]
        with (
            Client(ENDPOINTS, ca=CA, key="baton_wrong") as client,
            self.assertRaisesRegex(IngestError, "unknown API key") as raised,
        ):
            client.ingest(events, timeout=3600)
        self.assertEqual(raised.exception.pending, events)

    def test_a_certificate_of_an_unknown_ca_is_refused(self) -> None:
        with Client(ENDPOINTS, key=KEY) as client, self.assertRaises(IngestError):
            client.ingest([track("ada", "Counted")], timeout=2)

    def test_one_frozen_node_is_avoided(self) -> None:
        with (
            socket.create_server(("127.0.0.1", 0)) as frozen,
            Client(f"{ENDPOINTS},127.0.0.1:{frozen.getsockname()[1]}", ca=CA, key=KEY) as client,
        ):
            results = client.ingest((track("busy", "Counted") for _ in range(600)), headers={"X-Mixed-Case": "1"})
        self.assertTrue(results[-1].HasField("accepted"))

    def test_sends_and_reads_fail_over(self) -> None:
        self.client.ingest([track("bob", "Counted")])
        with socket.socket() as closed:
            closed.bind(("127.0.0.1", 0))
            endpoints = [f"127.0.0.1:{closed.getsockname()[1]}"] * 6 + ENDPOINTS.split(",")
            for _ in range(4):
                with Client(endpoints, ca=CA, key=KEY) as client:
                    customer = CustomerServiceStub(client.channel).Get(GetCustomerRequest(customer_id="bob"))
                    self.assertEqual(customer.customer_id, "bob")
                request = SendMessageRequest(customer_id="bob", template="unpublished", idempotency_key="1")
                with Client(endpoints, ca=CA, key=KEY) as client, self.assertRaisesRegex(grpc.RpcError, "unpublished"):
                    MessageServiceStub(client.channel).Send(request)

    def test_a_watch_fails_over(self) -> None:
        with socket.socket() as closed:
            closed.bind(("127.0.0.1", 0))
            endpoints = [f"127.0.0.1:{closed.getsockname()[1]}"] * 6 + ENDPOINTS.split(",")
            for _ in range(4):
                with Client(endpoints, ca=CA, key=KEY) as client:
                    self.assertEqual(len(next(client.watch_cluster()).nodes), 3)

    def test_a_watch_ends_with_the_reason_of_a_refusal(self) -> None:
        with Client(ENDPOINTS, ca=CA, key="baton_wrong") as client, self.assertRaises(grpc.RpcError) as raised:
            next(client.watch_cluster())
        self.assertEqual(error_reason(raised.exception), "KEY_UNKNOWN")

    def test_every_call_is_repeated_after_an_overload(self) -> None:
        refusals: list[bytes] = []

        def respond(_: bytes, context: grpc.ServicerContext) -> bytes:
            if refusals:
                context.set_trailing_metadata((("grpc-status-details-bin", refusals.pop()),))
                context.abort(grpc.StatusCode.RESOURCE_EXHAUSTED, "busy")
            return IngestResponse(results=[EventResult(accepted=Accepted())]).SerializeToString()

        server = grpc.server(ThreadPoolExecutor())
        for service, method in [("baton.v1.EventService", "Ingest"), ("baton.admin.v1.ClusterService", "Drain")]:
            handlers: dict[str, grpc.RpcMethodHandler[bytes, bytes]] = {
                method: grpc.unary_unary_rpc_method_handler(respond)
            }
            server.add_generic_rpc_handlers([grpc.method_handlers_generic_handler(service, handlers)])
        port = server.add_insecure_port("127.0.0.1:0")
        server.start()
        self.addCleanup(server.stop, None)
        with Client(f"127.0.0.1:{port}") as client:
            refusals[:] = [OVERLOADED] * 2
            self.assertTrue(client.ingest([track("ada", "Counted")])[0].HasField("accepted"))
            # After a refusal for another reason, this call may have had an effect.
            refusals[:] = [OVERLOADED, b"", OVERLOADED, OVERLOADED]
            self.assertRaisesRegex(grpc.RpcError, "busy", ClusterServiceStub(client.channel).Drain, DrainRequest())
            self.assertEqual(refusals, [OVERLOADED])

    def test_an_event_can_have_a_context(self) -> None:
        self.assertEqual(track("ada", "Counted", context={"locale": "de"}).context_json, '{"locale":"de"}')

    def test_an_https_url_needs_no_port(self) -> None:
        with Client("https://localhost") as client:
            self.assertIsInstance(client.channel, grpc.Channel)

    def test_mistakes_are_named(self) -> None:
        self.assertRaisesRegex(ValueError, "require TLS", Client, "http://127.0.0.1:7400", key=KEY)
        self.assertRaisesRegex(ValueError, "host:port", Client, "localhost")
        self.assertRaisesRegex(ValueError, "time zone", track, "ada", "Counted", timestamp=datetime(2026, 1, 1))
