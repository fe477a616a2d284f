"""Runs the OTLP/HTTP receiver of the package `oteltest` on a port, and prints each request as a line of JSON."""

import logging
import sys

from google.protobuf.json_format import MessageToJson
from google.protobuf.message import Message
from oteltest.sink import HttpSink


class Printer:
    def handle_trace(self, request: Message, _headers: dict[str, str]) -> None:
        print(MessageToJson(request, indent=None), flush=True)


HttpSink(Printer(), logging.getLogger(), port=int(sys.argv[1])).run_server()
