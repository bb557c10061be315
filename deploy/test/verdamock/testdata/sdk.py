"""Drives the mock with Verda's own Python SDK. The only argument is the mock's address."""

import sys

from verda import VerdaClient
from verda.exceptions import APIException
from verda.instances import OSVolume

URL = sys.argv[1]
H100 = "1H100.80S.30V"


def refused(code: str, call: object, *args: object, **kwargs: object) -> None:
    assert callable(call)
    try:
        call(*args, **kwargs)
    except APIException as error:
        assert error.code == code, error
    else:
        raise AssertionError(f"expected {code}")


refused("unauthorized_request", VerdaClient, "mock-client-id", "wrong", base_url=URL)
client = VerdaClient("mock-client-id", "mock-client-secret", base_url=URL)
client._authentication.refresh()

assert client.balance.get().currency == "eur"
assert len(client.locations.get()) == 3
types = {t.instance_type: t for t in client.instance_types.get("eur")}
assert 0 < types[H100].spot_price_per_hour < types[H100].price_per_hour
assert client.instances.is_available(H100)
assert not client.instances.is_available("1H200.141S.44V", is_spot=True)
assert H100 in client.instances.get_availabilities(is_spot=True)[0]["availabilities"]
image = next(i for i in client.images.get(H100) if "cuda13" in i.image_type)

key = client.ssh_keys.create("sdk", "ssh-ed25519 AAAA sdk")
assert client.ssh_keys.get_by_id(key.id).name == "sdk"
script = client.startup_scripts.create("sdk", "echo hello")
assert client.startup_scripts.get_by_id(script.id).script == "echo hello"
(share,) = client.volumes.get()
assert share.type == "NVMe_Shared" and "mount -t nfs" in share.mount_command

order = {
    "image": image.image_type,
    "hostname": "sdk",
    "description": "sdk",
    "ssh_key_ids": [key.id],
    "location": share.location,
    "is_spot": True,
}
refused("service_unavailable", client.instances.create, "1H200.141S.44V", **order)
machine = client.instances.create(
    H100,
    startup_script_id=script.id,
    existing_volumes=[share.id],
    os_volume=OSVolume("sdk-os", 80, "delete_permanently"),
    wait_for_status="running",
    initial_interval=0.1,
    **order,
)
assert machine.is_spot and machine.price_per_hour > 0
assert [i.id for i in client.instances.get("running")] == [machine.id]
assert client.volumes.get_by_id(share.id).status == "exported"
client.instances.action(machine.id, "shutdown")
assert client.instances.get_by_id(machine.id).status == "offline"
client.instances.action(machine.id, "delete")
assert [v.id for v in client.volumes.get_in_trash()] == [machine.os_volume_id]
client.volumes.delete_by_id(machine.os_volume_id, is_permanent=True)
refused("not_found", client.volumes.get_by_id, machine.os_volume_id)
client.startup_scripts.delete([script.id])
client.ssh_keys.delete_by_id(key.id)

assert client.container_types.get("eur")[0].serverless_price > 0
assert [d.compute.name for d in client.containers.get_deployments()] == ["H100"]
scaling = client.containers.get_deployment_scaling_options("class")
scaling.min_replica_count = 2
client.containers.update_deployment_scaling_options("class", scaling)
assert len(client.containers.get_deployment_replicas("class")) == 2
client.containers.pause_deployment("class")
assert client.containers.get_deployment_status("class") == "paused"
