"""Reads the agent's deployment with Verda's SDK, then creates and updates the same one.

The arguments are the mock's address and the ID of a shared volume.
"""

import sys

from verda import VerdaClient
from verda import containers as c

api = VerdaClient("mock-client-id", "mock-client-secret", base_url=sys.argv[1]).containers
container = c.Container(
    image="python:3.12.12-bookworm",
    exposed_port=8000,
    healthcheck=c.HealthcheckSettings(True, 8000, "/health"),
    entrypoint_overrides=c.EntrypointOverridesSettings(True, ["bash"], ["-c", "start", "a" * 253]),
    env=[c.EnvVar("OWNER", "us", c.EnvVarType.PLAIN), c.EnvVar("KEY", "key", c.EnvVarType.SECRET)],
    volume_mounts=[c.GeneralStorageMount("/data"), c.SharedFileSystemMount("/mnt/share", sys.argv[2])],
)
off = c.UtilizationScalingTrigger(False, 100)
scaling = c.ScalingOptions(
    min_replica_count=0,
    max_replica_count=1,
    scale_down_policy=c.ScalingPolicy(30),
    scale_up_policy=c.ScalingPolicy(0),
    queue_message_ttl_seconds=300,
    concurrent_requests_per_replica=1,
    scaling_triggers=c.ScalingTriggers(c.QueueLoadScalingTrigger(1), off, off),
)
wanted = c.Deployment("class", [container], c.ComputeResource("H100", 1), is_spot=True, scaling=scaling)


def check(found: c.Deployment) -> None:
    (got,) = found.containers
    assert (found.name, found.compute, found.is_spot) == ("class", wanted.compute, True), found
    assert got.image["image"] == container.image, got
    for field in ("exposed_port", "healthcheck", "entrypoint_overrides", "env", "volume_mounts"):
        assert getattr(got, field) == getattr(container, field), field


assert c.ComputeResource("H100", 1, True) in api.get_compute_resources()
assert [secret.name for secret in api.get_secrets()] == ["key"]
check(api.get_deployment("class"))
api.delete_deployment("class")
api.delete_secret("key")

api.create_secret("key", "tskey-1")
check(api.create_deployment(wanted))
container.name = api.get_deployment("class").containers[0].name
check(api.update_deployment("class", wanted))
