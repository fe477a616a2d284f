"""Tests of the installed package. `tests/external/clients.rs` provides a secured cluster, and kills a leader."""

import os
import socket
import time
import unittest
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime

import grpc
from google.protobuf.json_format import MessageToDict

from baton import Client, FanOut, IngestError, error_reason, group, identify, track
from baton.admin.v1.cluster_pb2 import DrainRequest
from baton.admin.v1.cluster_pb2_grpc import ClusterServiceStub
from baton.v1.customer_pb2 import GetCustomerRequest, TimelineRequest
from baton.v1.customer_pb2_grpc import CustomerServiceStub
from baton.v1.event_pb2 import Accepted, EventResult, IngestResponse
from baton.v1.message_pb2 import GetMessageContentRequest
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
                with Client(endpoints, ca=CA, key=KEY) as client, self.assertRaisesRegex(grpc.RpcError, "unpublished"):
                    client.send("bob", "unpublished", idempotency_key="1")

    def test_send_delivers_one_message_for_a_key(self) -> None:
        # A `Struct` could not hold this number.
        code = {"code": 2**53 + 1}
        first, again = (
            self.client.send("sam", "login-code", code, idempotency_key="1", traits={"email": "sam@example.com"})
            for _ in range(2)
        )
        self.assertEqual((again.message_id, again.duplicate), (first.message_id, True))
        request = GetMessageContentRequest(customer_id="sam", message_id=first.message_id)
        content = MessageServiceStub(self.client.channel).GetContent(request)
        self.assertEqual((content.to, content.text), ("sam@example.com", "Your code is 9007199254740993."))
        other = self.client.send("sam", "login-code", code, idempotency_key="2", headers={"X-Mixed-Case": "1"})
        self.assertNotIn(other.message_id, ("", first.message_id))

    def test_send_says_why_there_is_no_message(self) -> None:
        response = self.client.send("nameless", "login-code", {"code": 1}, idempotency_key="1")
        self.assertEqual((response.message_id, response.state, response.reason), ("", "not_sent", "unreachable"))

    def finish(self, start: Callable[[], FanOut]) -> FanOut:
        """Repeats a call, which returns the same fan-out, until that has ended."""
        deadline = time.monotonic() + 60
        while (fan_out := start()).state == "running":
            self.assertLess(time.monotonic(), deadline, fan_out)
        return fan_out

    def test_groups_are_joined_and_updated(self) -> None:
        def group_of(customer: str) -> object:
            request = GetCustomerRequest(customer_id=customer)
            return MessageToDict(CustomerServiceStub(self.client.channel).Get(request).traits)["group"]

        trial = {"plan": "trial", "days": 14, "seats": 2}
        self.client.ingest([group("gil", "tea", trial), group("gus", "tea"), group("guy", "coffee", trial)])
        self.finish(lambda: self.client.update_group("tea", {"plan": "pro", "days": None}, message_id="upgrade"))
        self.assertEqual(group_of("gil"), {"id": "tea", "plan": "pro", "seats": 2})
        self.assertEqual(group_of("gus"), {"id": "tea", "plan": "pro"})
        self.assertEqual(group_of("guy"), {"id": "coffee", **trial})
        self.assertNotEqual(*(self.client.update_group("tea", {"seats": seats}).id for seats in (3, 4)))

    def test_members_get_a_fan_out_once(self) -> None:
        def payments(customer: str) -> list[object]:
            entries = CustomerServiceStub(self.client.channel).Timeline(TimelineRequest(customer_id=customer)).entries
            return [MessageToDict(entry.event.properties) for entry in entries if entry.event.name == "Paid"]

        self.client.ingest([group("fay", "cocoa"), identify("fox", {"lists": ["payers"]})])
        for _ in range(2):
            self.finish(lambda: self.client.fan_out("Paid", {"total": 1}, group_id="cocoa", message_id="paid-1"))
            self.finish(lambda: self.client.fan_out("Paid", {"total": 2}, list_name="payers", message_id="paid-2"))
        self.assertEqual((payments("fay"), payments("fox")), ([{"total": 1}], [{"total": 2}]))
        self.assertRaisesRegex(grpc.RpcError, "group_id", self.client.fan_out, "Paid", message_id="paid-3")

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
