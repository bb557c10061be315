"""Gives each user's nodes their own IDs inside ComfyUI, and restores the original IDs on the way out.

Node packs remember things by node ID, and a class that starts from one template has the same IDs.
So each part of an ID gets a numeric prefix: "12:5" becomes "483920175512:48392017555". The workflow
is renumbered to match, because packs look themselves up in it.

This module imports nothing from ComfyUI.
"""
import hashlib
import json
import re
import sys
from collections.abc import Callable
from typing import Any

# Values under these keys may be file names, in which a pack can have used its internal ID.
FILE_KEYS = ("output", "filename", "subfolder", "fullpath")

# An ID within a printed link, such as ['12:5', 0].
PRINTED_LINK = re.compile(r"(?<=\[')[^']+(?=', \d+\])")

Convert = Callable[[Any], Any]


def prefix_of(text: str) -> str:
    """Returns ten digits, so that a numeric ID stays a number."""
    return str(10**9 + int(hashlib.sha256(text.encode()).hexdigest(), 16) % (9 * 10**9))


def source_of(value: Any, prompt: dict[str, Any]) -> str | None:
    """Returns the node that an input is linked to."""
    linked = isinstance(value, list) and len(value) == 2 and isinstance(value[0], str) and value[0] in prompt
    return value[0] if linked else None


def inputs_of(node: Any) -> dict[str, Any]:
    inputs = node.get("inputs") if isinstance(node, dict) else None
    return inputs if isinstance(inputs, dict) else {}


def convert_prompt(prompt: dict[str, Any], convert: Convert) -> dict[str, Any]:
    """Converts the nodes' IDs, their links, and the IDs that ComfyUI notes on them while validating, such as a loop's body."""

    def note(value: Any) -> Any:
        if isinstance(value, list):
            return [note(item) for item in value]
        return convert(value) if isinstance(value, str) and value in prompt else value

    def link(value: Any) -> Any:
        return value if source_of(value, prompt) is None else [convert(value[0]), value[1]]

    def node(fields: Any) -> Any:
        if not isinstance(fields, dict):
            return fields
        converted = {name: value if name in ("class_type", "inputs") else note(value) for name, value in fields.items()}
        if inputs := inputs_of(fields):
            converted["inputs"] = {name: link(value) for name, value in inputs.items()}
        return converted

    return {convert(node_id): node(fields) for node_id, fields in prompt.items()}


def convert_workflow(workflow: Any, convert: Convert) -> Any:
    """Converts the IDs in a workflow's nodes, links and subgraphs. Parts of an unknown shape stay as they are."""

    def fields(item: Any, *names: str) -> Any:
        return {**item, **{name: convert(item[name]) for name in names if name in item}} if isinstance(item, dict) else item

    def link(item: Any) -> Any:
        if isinstance(item, list):
            return [convert(value) if place in (1, 3) else value for place, value in enumerate(item)]
        return fields(item, "origin_id", "target_id")

    def lists(item: Any, **converters: Convert) -> Any:
        if not isinstance(item, dict):
            return item
        return {**item, **{name: [each(x) for x in item[name]] for name, each in converters.items() if isinstance(item.get(name), list)}}

    converted = lists(workflow, nodes=lambda node: fields(node, "id"), links=link)
    if isinstance(converted, dict) and "definitions" in converted:
        converted["definitions"] = lists(converted["definitions"], subgraphs=lambda subgraph: convert_workflow(subgraph, convert))
    return converted


class IDText(str):
    """A node's internal ID. It also equals the original, which a user may have typed into a widget,
    but never another user's ID for the same node."""

    original: str

    def __eq__(self, other: object) -> bool:
        return str.__eq__(self, other) is True or not isinstance(other, IDText) and self.original == other

    def __ne__(self, other: object) -> bool:
        return not self == other

    __hash__ = str.__hash__

    def __str__(self) -> str:
        """Survives a pack's str(node_id). Before Python 3.12, pathlib relies on str() to get a plain string."""
        return str.__str__(self) if sys._getframe(1).f_globals.get("__name__") == "pathlib" else self


class IDNumber(int):
    """The numeric form of IDText."""

    original: int

    def __eq__(self, other: object) -> bool:
        return int.__eq__(self, other) is True or not isinstance(other, IDNumber) and self.original == other

    def __ne__(self, other: object) -> bool:
        return not self == other

    __hash__ = int.__hash__

    def __str__(self) -> str:
        text = IDText(int.__repr__(self))
        text.original = str(self.original)
        return text


class Renumbered(dict[str, Any]):
    """Holds internal IDs, but the json module writes it with the original ones.

    A saver needs both: it looks itself up by its internal ID, then saves the same object as metadata.
    """

    ids: "NodeIDs"

    def restored(self) -> Any:
        return convert_workflow(dict(self), self.ids.restore)

    def items(self) -> Any:
        if sys._getframe(1).f_globals.get("__name__") == "json.encoder":
            return self.restored().items()
        return super().items()

    def copy(self) -> "Renumbered":
        return self.ids.wrap(type(self), self)


class Prompt(Renumbered):
    """Also finds a node by its original ID, which a user may have typed into a widget."""

    def restored(self) -> Any:
        return convert_prompt(dict(self), self.ids.restore)

    def key(self, node_id: Any) -> Any:
        if not isinstance(node_id, str):
            return node_id
        internal = self.ids.internal(node_id)
        if super().__contains__(internal):
            return internal
        # A pack's own table of subgraphs has internal IDs, so it can't expand a typed "5" to "12:5".
        nested = [key for key, original in self.ids.originals.items() if original.endswith(f":{node_id}")]
        return nested[0] if len(nested) == 1 else internal

    def __missing__(self, node_id: Any) -> Any:
        if node_id not in self:
            raise KeyError(node_id)
        return super().get(self.key(node_id))

    def __contains__(self, node_id: Any) -> bool:
        return super().__contains__(node_id) or super().__contains__(self.key(node_id))

    def get(self, node_id: Any, default: Any = None) -> Any:
        return self[node_id] if node_id in self else default


class NodeIDs:
    """Maps between the original and the internal node IDs of one job."""

    def __init__(self, user_key: str, shareable: set[str]) -> None:
        self.user_prefix = prefix_of(user_key)
        self.shareable = shareable
        self.shared_prefixes: dict[str, str] | None = None  # by original ID; chosen for the job's first prompt
        self.prefixes = re.compile(rf"(?<!\d){self.user_prefix}")
        self.originals: dict[str, str] = {}

    def choose_shared_prefixes(self, prompt: dict[str, Any]) -> None:
        """Names a shared loader after its settings. It runs for only one user, and what a pack
        remembers about it must be right for the others."""
        shared = self.shareable & prompt.keys()
        while private := {n for n in shared if any(source_of(v, prompt) not in {None, *shared} for v in inputs_of(prompt[n]).values())}:
            shared -= private
        self.shared_prefixes = {n: prefix_of(json.dumps([prompt[n].get("class_type"), inputs_of(prompt[n])], sort_keys=True)) for n in shared}
        self.prefixes = re.compile(rf"(?<!\d)(?:{'|'.join({self.user_prefix, *self.shared_prefixes.values()})})")

    def internal(self, node_id: str) -> str:
        """Returns the internal form of an ID that may be in either form."""
        original = self.prefixes.sub("", node_id)
        prefix = (self.shared_prefixes or {}).get(original, self.user_prefix)
        return ":".join(prefix + part for part in original.split(":"))

    def assign(self, node_id: str) -> str:
        internal = self.internal(node_id)
        self.originals[internal] = self.prefixes.sub("", node_id)
        return internal

    def assign_comparable(self, node_id: Any) -> Any:
        """Returns an internal ID that a pack can also find by comparing it with a typed one."""
        assigned: Any = node_id
        if type(node_id) is str:
            assigned = IDText(self.assign(node_id))
        elif type(node_id) is int and node_id >= 0:  # A subgraph's own inputs and outputs have negative IDs.
            assigned = IDNumber(self.assign(str(node_id)))
        if assigned is not node_id:
            assigned.original = self.restore(node_id)
        return assigned

    def wrap(self, kind: type[Renumbered], content: dict[str, Any]) -> Renumbered:
        wrapped = kind(content)
        wrapped.ids = self
        return wrapped

    def renumber(self, prompt: dict[str, Any], extra_data: dict[str, Any], outputs: list[str]) -> tuple[Any, Any, list[str]]:
        """Converts a queued prompt. One that a node pack queues again may have internal IDs already."""
        prompt = dict(prompt)
        if self.shared_prefixes is None:
            self.choose_shared_prefixes(prompt)
        info = extra_data.get("extra_pnginfo")
        if isinstance(info, dict) and isinstance(info.get("workflow"), dict):
            workflow = self.wrap(Renumbered, convert_workflow(info["workflow"], self.assign_comparable))
            extra_data = {**extra_data, "extra_pnginfo": {**info, "workflow": workflow}}
        nodes = {self.assign_comparable(node_id): node for node_id, node in convert_prompt(prompt, self.assign).items()}
        return self.wrap(Prompt, nodes), extra_data, [self.assign(node_id) for node_id in outputs]

    def restore(self, value: Any, within_text: bool = True) -> Any:
        """Returns a copy of an event or a history entry with the original IDs."""
        if isinstance(value, str):
            if within_text:
                return self.prefixes.sub("", value)
            return self.originals.get(value, PRINTED_LINK.sub(lambda found: self.originals.get(found[0], found[0]), value))
        if isinstance(value, int):
            original = self.originals.get(int.__repr__(value), "")
            return int(original) if original.isdecimal() else value
        if isinstance(value, dict):
            return {self.restore(key, within_text): self.restore(item, within_text and key not in FILE_KEYS) for key, item in value.items()}
        if type(value) in (list, tuple):
            return type(value)(self.restore(item, within_text) for item in value)
        return value

    def restore_progress_text(self, frame: bytes) -> bytes:
        """Restores the ID in a binary message: its length in four bytes, the ID, then the text.
        For a client that asks, the prompt's ID comes first in the same form."""
        end = 4 + int.from_bytes(frame[:4], "big")
        if len(frame) >= end + 4 + int.from_bytes(frame[end : end + 4], "big"):  # No text begins with so small a number.
            return frame[:end] + self.restore_first_field(frame[end:])
        return self.restore_first_field(frame)

    def restore_first_field(self, frame: bytes) -> bytes:
        end = 4 + int.from_bytes(frame[:4], "big")
        original = self.restore(frame[4:end].decode(errors="replace")).encode()
        return len(original).to_bytes(4, "big") + original + frame[end:]
