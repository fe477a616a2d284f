#!/usr/bin/env python3
"""Records `format-N.tar.gz`, which `tests/api/released.rs` opens and restores.

    tests/api/released/record.py target/debug/baton 11

The binary is a development build of the release, because only that can park a customer on request. It runs one node
with `cluster.format_max = N`, through the chapters of a short story that this format supports. For a new format, add a
chapter to CHAPTERS that stores what the format adds, and let it name the commands that show those data.
"""

from __future__ import annotations

import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections.abc import Callable
from pathlib import Path
from typing import Any, Self

Json = Any

CONFIG = """\
[node]
insecure_plaintext = true
grpc = "127.0.0.1:0"
peer = "127.0.0.1:0"
http = "127.0.0.1:0"
[public]
listen = "127.0.0.1:0"
url = "https://news.shop.example"
[cluster]
shard_count = 2
[storage]
dir = "data"
[clock]
test_start = "2026-03-02T09:00:00Z"
[delivery.providers.out]
type = "file"
path = "messages.jsonl"
[delivery.channels.email]
providers = ["out"]
[delivery.channels.sms]
providers = ["out"]
[telemetry]
json = true
"""

ARCHIVE_CONFIG = """\
[archive]
location = "/proc/self/cwd/archive"  # A relative location would be stored as an absolute one.
"""

# The node is killed at the first time. By the second, every journey that was waiting then has sent its message.
KILLED_AT = "2026-03-04T12:00:00Z"
LATER = "2026-03-08T12:00:00Z"

CUSTOMERS = [f"c-{number:02}" for number in range(12)]


def email(customer: str) -> str:
    return f"{customer}@example.com"


def phone(customer: str) -> str:
    return f"+49151000000{customer[-2:]}"


def journeys(node: Node, answers: Json) -> None:
    """Finished, waiting and deferred messages, approvals, a segment, a list, and opt-outs in profiles."""
    node.apply("""
{kind: Channel, id: email, type: email}
---
{kind: Channel, id: sms, type: sms}
---
{kind: Topic, id: tips, default: subscribed}
---
{kind: Purpose, id: marketing, legal_basis: consent}
---
{kind: Segment, id: teams, rule: "customer.traits.plan == 'team'"}
---
{kind: Policy, id: spaced, checks: [{min_gap: {gap: 3d}}]}
---
{kind: Template, id: hello, subject: Hello, text: "Hello {{ vars.name }}.", vars: {name: {default: you}}}
---
{kind: Template, id: tip, subject: A tip, text: Warm the pot first.}
---
{kind: Journey, id: welcome, category: marketing, topic: tips, purpose: marketing, entry: {event: Signed Up},
 steps: [{id: hello, message: {channel: email, template: hello, vars: {name: customer.traits.name}}},
         {id: wait, delay: {for: 4d}}, {id: tip, message: {channel: email, template: tip}},
         {id: text, message: {channel: sms, template: tip}}]}
---
{kind: Journey, id: deferred, category: marketing, topic: tips, purpose: marketing, policies: [spaced], max_defer: 7d,
 entry: {event: Browsed}, steps: [{id: first, message: {channel: email, template: hello}},
                                  {id: second, message: {channel: email, template: tip}}]}
---
{kind: Journey, id: trial, category: service, entry: {segment: {enters: teams}},
 steps: [{id: ask, approval: {who: sales, show: {plan: customer.traits.plan}, timeout: 20d}}]}
""")
    for number, customer in enumerate(CUSTOMERS):
        traits = {"email": email(customer), "phone": phone(customer), "name": f"Name {number}"}
        node.identify(customer, **traits, plan="team" if number % 5 == 0 else "solo")
        node.track(customer, "Consent Changed", purpose="marketing", status="granted")
        node.track(customer, "Signed Up")
    node.advance("2026-03-02T10:00:00Z")
    answers["club"] = ["c-05", "c-06", "c-11"]
    for customer in answers["club"]:
        node.identify(customer, lists=["club"])
    node.track("c-00", "Browsed")
    node.track("c-00", "Ticket Opened", ticket_id="t-1", severity="high")
    node.track("c-01", "Subscription Changed", topic="tips", status="unsubscribed")
    node.track("c-02", "Consent Changed", purpose="marketing", status="denied")
    node.run("message", "report", "c-03", node.first_message("c-03"), "bounced")
    answers["later"]["silent"] += [email("c-01"), phone("c-01"), email("c-02"), phone("c-02"), email("c-03")]


def stated_times(node: Node, answers: Json) -> None:
    """A trait that arrives late, a bounce of a former address, and a schedule that has been served."""
    node.apply("""
{kind: Journey, id: weekly, category: service, entry: {schedule: {cron: "0 9 * * tue", audience: {segment: teams}}},
 steps: [{id: tip, message: {channel: email, template: tip}}]}
""")
    node.identify("c-04", name="Newer")
    node.identify("c-04", timestamp="2026-03-02T09:30:00Z", name="Older")
    node.identify("c-04", email="moved@example.com")
    node.run("message", "report", "c-04", node.first_message("c-04"), "bounced")
    answers["later"]["silent"].append(email("c-04"))


def links_and_keys(node: Node, answers: Json) -> None:
    """Translations, a message on two channels, support actions, an API key and an unsubscribe link."""
    node.apply("""
{kind: Topic, id: tips, default: subscribed, name: Tips, description: How to brew}
---
{kind: Policy, id: together, checks: [{min_gap: {gap: 1h, together: true}}]}
---
{kind: Template, id: shipped, from: Shop <shop@example.com>, subject: Shipped, text: It is on its way.,
 languages: {de: {subject: Versandt, text: Es ist unterwegs.}}}
---
{kind: Journey, id: shipped, category: service, policies: [together], entry: {event: Shipped},
 steps: [{id: tell, message: {channels: [email, sms], strategy: all, template: shipped}}]}
""")
    node.identify("c-05", language="de")
    node.track("c-05", "Shipped")
    node.run("journey", "end", "c-06", "welcome", "--reason", "asked")
    node.run("message", "resend", "c-07", node.first_message("c-07"), "--reason", "lost")
    node.advance("2026-03-02T11:00:00Z")
    answers["key"] = node.run("key", "create", "shop", "--role", "ingest", endpoint="unix:data/admin.sock")["secret"]
    answers["opt_outs"]["link"] = next(sent["unsubscribe_url"] for sent in node.sent() if sent["to"] == email("c-08"))


def sources(node: Node, answers: Json) -> None:
    """A source that finds a customer by address."""
    node.apply("""
{kind: Source, id: desk, webhook: {}, events: [{customer: [{trait: email, is: item.email}], event: Ticket Opened,
                                                id: item.id, properties: {ticket_id: item.id}}]}
""")
    node.post(f"http://{node.public}/in/desk", {"id": "t-2", "email": email("c-09")}, answers["key"])


def suppressions(node: Node, answers: Json) -> None:
    """A STOP reply, a merge, an erasure and a consumer of the feed."""
    node.run("feed", "create", "crm", "--types", "permissions,suppression")
    node.run("message", "opt-out", phone("c-07"), "--stop")
    node.run("suppression", "add", email("c-09"), "--cause", "complaint", "--reason", "complained")
    node.identify("twin", name="Twin", city="Bonn")
    node.run("customer", "merge", "twin", "c-10", "--reason", "the same person")
    node.identify("gone", email="gone@example.com")
    node.run("customer", "erase", "gone", "--reason", "asked")
    wait_until(lambda: not node.run("erasure", "list", "--in-progress").get("erasures"))
    answers["opt_outs"] |= {"barred": [email("c-03"), email("c-09")], "stopped": phone("c-07")}
    answers["later"]["silent"] += [phone("c-07"), email("c-09")]
    answers |= {"erased": "gone", "consumer": {"name": "crm", "types": ["permissions", "suppression"]}}
    answers["commands"] += [["customer", "get", "twin"], ["erasure", "list"], ["suppression", "list"]]


def revenue_and_codes(node: Node, answers: Json) -> None:
    """Orders with keys, a refund, codes whose reminders are waiting, and a fan-out."""
    (node.directory / "codes.csv").write_text("Code\n" + "".join(f"TEA-{number}\n" for number in range(8)))
    node.run("code", "upload", "thanks", "codes.csv")
    node.apply("""
{kind: Revenue, id: default, event: Ordered, value: event.properties.total, key: event.properties.order,
 currency: EUR, refund: {event: Refunded, value: event.properties.total}}
---
{kind: Template, id: offer, subject: An offer, text: "Enter {{ vars.code }}.", vars: {code: {pool: thanks}}}
---
{kind: Journey, id: offer, category: marketing, topic: tips, purpose: marketing, entry: {event: [Invited, Returned]},
 goal: {revenue: true, within: 14d},
 steps: [{id: code, message: {channel: email, template: offer}}, {id: wait, delay: {for: 3d}},
         {id: reminder, message: {channel: email, template: offer}}]}
""")
    node.run("fan-out", "start", "Invited", "--list", "club", "--message-id", "invitation")
    wait_until(lambda: node.run("code", "list")["pools"][0]["given"] == len(answers["club"]))
    node.advance("2026-03-02T12:00:00Z")
    for customer, order, total in [("c-05", "o-1", 40), ("c-05", "o-1", 40), ("c-06", "o-2", 25.5)]:
        node.track(customer, "Ordered", order=order, total=total)
    node.track("c-05", "Refunded", order="o-1", total=15)
    answers["commands"] += [["code", "list"], ["journey", "stats", "offer"], ["insights", "--month", "2026-03"]]


def parked_customer(node: Node, answers: Json) -> None:
    """A stored event of a parked customer."""
    node.apply("""
{kind: Journey, id: inject-panic, category: service, entry: {event: Broke}, steps: [{id: done, exit: done}]}
""")
    node.identify("parked", name="Before")
    for _ in range(3):
        node.ingest("parked", type="EVENT_TYPE_TRACK", name="Broke")
    result = node.ingest("parked", store_if_parked=True, type="EVENT_TYPE_IDENTIFY", traits={"name": "Stored"})
    assert "accepted" in result and node.run("customer", "get", "parked")["traits"]["name"] == "Before", result
    answers["parked"] = {"customer": "parked", "traits": {"name": "Stored"}}


# Each chapter, with the first format that supports it. A publish resumes a parked customer, so that chapter comes last.
CHAPTERS = [
    (1, journeys),
    (4, stated_times),
    (5, links_and_keys),
    (6, sources),
    (9, suppressions),
    (10, revenue_and_codes),
    (6, parked_customer),
]


class Node:
    """A running node, whose files are in `directory`."""

    def __init__(self, binary: str, directory: Path, data_format: int) -> None:
        self.binary = binary
        self.directory = directory
        self.events = 0
        self.env = {"USER": "ada", "BATON__CLUSTER__FORMAT_MAX": str(data_format)}
        log = directory / "node.log"
        with log.open("w") as output:
            command = [binary, "serve", "--init", "--config", "node.toml"]
            self.process = subprocess.Popen(command, cwd=directory, env=self.env, stdout=output, stderr=output)

    def __enter__(self) -> Self:
        log = self.directory / "node.log"
        listening = json.loads(wait_until(lambda: re.search(r".*the node is listening.*\n", log.read_text()))[0])
        self.endpoint = f"http://{listening['grpc']}"
        self.public = listening["public"]
        self.run("cluster", "health", "--wait=1m")
        return self

    def __exit__(self, *_: object) -> None:
        self.process.kill()
        self.process.wait()

    def run(self, *args: str, endpoint: str | None = None) -> Json:
        command = [self.binary, *args, "--endpoint", endpoint or self.endpoint, "--output", "json"]
        return json.loads(subprocess.check_output(command, cwd=self.directory, env=self.env))

    def post(self, url: str, body: Json, key: str | None = None) -> Json:
        headers = {"Content-Type": "application/json"} | ({"Authorization": f"Bearer {key}"} if key else {})
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        return json.load(opener.open(urllib.request.Request(url, json.dumps(body).encode(), headers)))

    def apply(self, documents: str) -> None:
        (self.directory / "documents.yaml").write_text(documents)
        self.run("apply", "-f", "documents.yaml")

    def advance(self, to: str) -> None:
        self.run("cluster", "advance-clock", to)

    def ingest(self, customer: str, store_if_parked: bool = False, **fields: Json) -> Json:
        self.events += 1
        event = {"customer_id": customer, "message_id": f"e-{self.events}", **fields}
        request = {"events": [event], "store_if_parked": store_if_parked}
        return self.post(f"{self.endpoint}/baton.v1.EventService/Ingest", request)["results"][0]

    def track(self, customer: str, name: str, **properties: Json) -> None:
        result = self.ingest(customer, type="EVENT_TYPE_TRACK", name=name, properties=properties)
        assert "accepted" in result, result

    def identify(self, customer: str, timestamp: str = "", **traits: Json) -> None:
        result = self.ingest(customer, type="EVENT_TYPE_IDENTIFY", timestamp=timestamp, traits=traits)
        assert "accepted" in result, result

    def first_message(self, customer: str) -> Json:
        return self.run("message", "list", "--customer", customer)["messages"][-1]["id"]

    def sent(self) -> list[Json]:
        return [json.loads(line)["message"] for line in (self.directory / "messages.jsonl").read_text().splitlines()]


def wait_until(check: Callable[[], Any]) -> Any:
    deadline = time.monotonic() + 60
    while not (result := check()):
        assert time.monotonic() < deadline, "the node did not get there within a minute"
        time.sleep(0.2)
    return result


def tell_story(node: Node, data_format: int) -> Json:
    """Runs the chapters, takes a backup, and returns the node's answers."""
    answers = {"time": KILLED_AT, "commands": [], "opt_outs": {}, "later": {"time": LATER, "silent": []}}
    for first_format, chapter in CHAPTERS:
        if first_format <= data_format:
            chapter(node, answers)
    node.advance(KILLED_AT)
    node.run("backup", "backup")
    answers["customers"] = {
        customer: {
            "get": node.run("customer", "get", customer),
            "timeline": node.run("customer", "timeline", customer),
            "messages": node.run("message", "list", "--customer", customer),
        }
        for customer in CUSTOMERS
    }
    answers["approvals"] = node.run("approval", "list")
    answers["documents"] = node.run("list")
    answers["commands"] = [{"command": args, "output": node.run(*args)} for args in answers["commands"]]
    if (node.directory / "archive").exists():
        now = time.strftime("%Y-%m-%dT%H:%M:%S~", time.gmtime())
        wait_until(lambda: node.run("cluster", "archive").get("restorable_time", "") > now)
    return answers


def record(binary: str, data_format: int, directory: Path) -> None:
    (directory / "node.toml").write_text(CONFIG + (ARCHIVE_CONFIG if data_format >= 9 else ""))
    with Node(binary, directory, data_format) as node:
        answers = tell_story(node, data_format)
        assert node.run("cluster", "status")["format"] == data_format

    # A copy of the killed node shows what the release itself sends afterwards.
    copy = shutil.copytree(directory, directory / "copy", ignore=shutil.ignore_patterns("*.jsonl", "*.sock"))
    with Node(binary, copy, data_format) as node:
        node.advance(LATER)
        answers["later"]["messages"] = [
            {field: sent[field] for field in ["to", "text", "body"] if field in sent} for sent in node.sent()
        ]
    (directory / "answers.json").write_text(json.dumps(answers))

    # Logs and journals are preallocated, and mostly zeros.
    for file in filter(Path.is_file, (directory / "data").rglob("*")):
        if file.stat().st_size > 1 << 20:
            subprocess.run(["fallocate", "--dig-holes", file], check=True)
    names = [name for name in ["node.toml", "answers.json", "data", "backup", "archive"] if (directory / name).exists()]
    target = Path(__file__).resolve().with_name(f"format-{data_format}.tar.gz")
    anonymous = ["--owner=0", "--group=0", "--numeric-owner"]
    command = ["tar", "--sparse", "--exclude=*.sock", *anonymous, "-czf", str(target), *names]
    subprocess.run(command, cwd=directory, check=True)


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    with tempfile.TemporaryDirectory() as temporary:
        record(os.path.abspath(sys.argv[1]), int(sys.argv[2]), Path(temporary))
