"""Grows, rebalances and shrinks a cluster through the admin API. It is safe to run again after an interruption.

    resize_cluster.py grow 5        waits until five nodes have joined, and spreads the replicas over them
    resize_cluster.py shrink 4 5    empties and removes the nodes 4 and 5, whose machines you can then stop

It reads BATON_ENDPOINT, BATON_CA and BATON_KEY. The key needs the role `operator`. List several endpoints, because a
node stops serving when it is removed.
"""

import os
import sys
import time
from collections.abc import Callable
from typing import TypeVar

import grpc

from baton import Client, error_reason
from baton.admin.v1 import cluster_pb2 as pb
from baton.admin.v1.cluster_pb2_grpc import ClusterServiceStub

BY = "resize_cluster.py"
ATTEMPTS_MAX = 120
FINISHED = {pb.OPERATION_STATE_DONE, pb.OPERATION_STATE_FAILED, pb.OPERATION_STATE_CANCELLED}

T = TypeVar("T")


def grow(client: Client, count: int) -> None:
    for update in client.watch_cluster():
        if sum(node.reachable and node.state == pb.NODE_STATE_ACTIVE for node in update.nodes) >= count:
            break
    wait_until_healthy(client)
    # The balancer would do the rest by itself, after its delay.
    admin = ClusterServiceStub(client.channel)

    def apply_plan() -> pb.Operations:
        plan = admin.PlanRebalance(pb.PlanRebalanceRequest())
        return admin.ApplyPlan(pb.ApplyPlanRequest(version=plan.version, by=BY))

    waiting = {operation.id for operation in retry(apply_plan).operations}
    for update in client.watch_cluster():
        for operation in update.operations:
            if operation.id in waiting and operation.state_code in FINISHED:
                waiting.remove(operation.id)
                print(f"operation {operation.id} on shard {operation.shard}: {operation.state}")
        if not waiting:
            break


def shrink(client: Client, nodes: list[int]) -> None:
    admin = ClusterServiceStub(client.channel)
    retry(lambda: admin.Decommission(pb.DecommissionRequest(nodes=nodes, by=BY)))
    for update in client.watch_cluster():
        if not any(node.id in nodes for node in update.nodes):
            break


def wait_until_healthy(client: Client) -> None:
    admin = ClusterServiceStub(client.channel)
    for _ in range(ATTEMPTS_MAX):
        health = admin.GetHealth(pb.GetHealthRequest())
        if health.healthy:
            return
        time.sleep(1)
    sys.exit("\n".join(f"{pb.FindingKind.Name(finding.kind)}: {finding.text}" for finding in health.findings))


def retry(call: Callable[[], T]) -> T:
    """Repeats a call that may succeed later. If it has taken effect already, it returns the same operations."""
    for _ in range(ATTEMPTS_MAX - 1):
        try:
            return call()
        except grpc.RpcError as failure:
            is_early = error_reason(failure) in ("NOT_YET", "ALREADY_STARTED", "PLAN_OUTDATED")
            if not is_early and failure.code() != grpc.StatusCode.UNAVAILABLE:
                raise
        time.sleep(1)
    return call()


def main() -> None:
    endpoints = os.environ.get("BATON_ENDPOINT", "127.0.0.1:7400")
    with Client(endpoints, ca=os.environ.get("BATON_CA"), key=os.environ.get("BATON_KEY")) as client:
        match sys.argv[1:]:
            case ["grow", count] if count.isdecimal():
                grow(client, int(count))
            case ["shrink", *nodes] if nodes and all(node.isdecimal() for node in nodes):
                shrink(client, [int(node) for node in nodes])
            case _:
                sys.exit(__doc__)
        wait_until_healthy(client)
        print("the cluster is healthy")


if __name__ == "__main__":
    try:
        main()
    except grpc.RpcError as failure:
        sys.exit(f"{error_reason(failure) or failure.code().name}: {failure.details()}")
