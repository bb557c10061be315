"""Handles a renumbered prompt in the ways that popular node packs do."""

import copy
import json
import operator
import pathlib
import random
import unittest

from comfyume_node_ids import NodeIDs

PROMPT = {
    "4": {"class_type": "Checkpoint", "inputs": {"name": "wan.safetensors"}},
    "12:5": {"class_type": "Encode", "inputs": {"clip": ["4", 1], "text": "scene 4"}},
    "12:6": {"class_type": "Lora", "inputs": {"model": ["4", 0], "strength": 1}},
    "9": {"class_type": "Save", "inputs": {"text": ["12:5", 0], "seed": 2**64 - 1}},
}
WORKFLOW = {
    "nodes": [{"id": 4}, {"id": 12}, {"id": 9, "widgets_values": [4]}],
    "links": [[1, 4, 1, 12, 0, "CLIP"]],
    "definitions": {"subgraphs": [{"nodes": [{"id": 5}, {"id": "6"}], "links": [{"id": 4, "origin_id": -10, "target_id": 5}]}]},
    "extra": {"linearData": {"outputs": [9]}},
}


class Job:
    def __init__(self, user, prompt=PROMPT, workflow=WORKFLOW, shareable=("4", "12:6")):
        self.ids = NodeIDs(user, set(shareable))
        extra = {"extra_pnginfo": {"workflow": copy.deepcopy(workflow)}}
        self.prompt, self.extra, self.outputs = self.ids.renumber(copy.deepcopy(prompt), extra, list(prompt)[-1:])
        self.workflow = self.extra["extra_pnginfo"]["workflow"]
        self.id = dict(zip(prompt, self.prompt, strict=True))


def edited(node, **inputs):
    return {**PROMPT, node: {**PROMPT[node], "inputs": {**PROMPT[node]["inputs"], **inputs}}}


class TestNodeIDs(unittest.TestCase):
    def test_a_pack_that_remembers_by_id_keeps_users_apart(self):
        for key in (str, lambda node_id: int(node_id.split(":")[-1])):
            remembered = {}
            for user in ("bob", "alice"):
                remembered[key(Job(user).id["12:5"])] = user
            self.assertEqual(remembered[key(Job("bob").id["12:5"])], "bob")

    def test_a_shared_loader_has_one_id_for_each_model(self):
        self.assertEqual(Job("alice").id["12:6"], Job("bob").id["12:6"])
        self.assertNotEqual(Job("alice").id["4"], Job("bob", edited("4", name="ltx.safetensors")).id["4"])

    def test_a_loader_after_a_private_node_is_private(self):
        self.assertNotEqual(Job("alice", shareable=["12:6"]).id["12:6"], Job("bob", shareable=["12:6"]).id["12:6"])

    def test_a_node_finds_itself(self):
        job = Job("alice")
        me, inner = job.id["9"], job.id["12:5"]
        self.assertEqual(job.outputs, [me])
        self.assertEqual(job.prompt[me]["inputs"]["text"][0], inner)
        for matches in (lambda n: str(n["id"]) == me, lambda n: n["id"] == int(me), lambda n: f"{n['id']}" == str(me)):
            self.assertEqual([n["widgets_values"] for n in job.workflow["nodes"] if matches(n)], [[4]])
        instance, node = inner.split(":")
        self.assertEqual(job.workflow["links"][0][3], int(instance))
        self.assertIn(int(node), {n["id"] for n in job.workflow["definitions"]["subgraphs"][0]["nodes"]})

    def test_an_id_that_the_user_typed_finds_its_node(self):
        job = Job("alice")
        for matches in (lambda n: n["id"] == 4, lambda n: str(n["id"]) == "4"):
            [node] = filter(matches, job.workflow["nodes"])
            self.assertEqual(job.prompt[str(node["id"])]["class_type"], "Checkpoint")
        self.assertIn("12:5", job.prompt)
        self.assertEqual(job.prompt.get("12:5")["class_type"], "Encode")
        self.assertIsNone(job.prompt.get("7"))
        self.assertRaises(KeyError, lambda: job.prompt["7"])

    def test_a_typed_id_is_found_among_the_prompts_ids(self):
        job = Job("alice")
        all_node_ids = set(job.prompt.keys()).union(set())  # as ComfyUI's DynamicPrompt lists them
        for ids in (all_node_ids, job.prompt, copy.deepcopy(job.prompt), [node_id for node_id, _ in job.prompt.items()]):
            for typed, node in PROMPT.items():
                for matches in (operator.eq, lambda a, b: b == a, lambda a, b: str(a) == b):
                    self.assertEqual([job.prompt[n]["class_type"] for n in ids if matches(n, typed)], [node["class_type"]])
        self.assertEqual(pathlib.PurePath("cache", job.id["9"]).name, job.outputs[0])

    def test_two_users_ids_for_one_node_are_never_equal(self):
        def forms(job):
            number = job.workflow["nodes"][2]["id"]
            return [job.id["9"], str(job.id["9"]), job.outputs[0], number, str(number)]

        for hers in forms(Job("alice")):
            self.assertNotIn(hers, forms(Job("bob")))
            self.assertNotIn(hers, set(forms(Job("bob"))))
            self.assertIn(hers, forms(Job("alice")))

    def test_a_typed_id_finds_a_node_in_a_subgraph_unless_it_is_ambiguous(self):
        job = Job("alice")
        self.assertEqual(job.prompt["5"]["class_type"], "Encode")
        self.assertNotIn(job.id["12:5"].split(":")[-1], job.prompt)
        self.assertNotIn("5", Job("alice", {**PROMPT, "13:5": PROMPT["12:5"]}).prompt)
        self.assertEqual(Job("alice", {**PROMPT, "5": PROMPT["9"]}).prompt["5"]["class_type"], "Save")

    def test_a_node_that_prints_its_inputs_shows_the_original_links(self):
        job = Job("alice")
        for node in PROMPT:
            event = {"output": {"text": [str(job.prompt[node]["inputs"])]}}
            self.assertEqual(job.ids.restore(event), {"output": {"text": [str(PROMPT[node]["inputs"])]}})

    def test_a_loop_finds_the_body_that_validation_noted(self):
        prompt = {**PROMPT, "1": {"class_type": "StartLoop", "inputs": {}, "_loop_body": ["12:5", "12:6"], "_loop_end": "9"}}
        job = Job("alice", prompt)
        loop = job.prompt[job.id["1"]]
        self.assertEqual((loop["_loop_body"], loop["_loop_end"]), ([job.id["12:5"], job.id["12:6"]], job.id["9"]))
        self.assertEqual(json.dumps(job.prompt), json.dumps(prompt))

    def test_saved_metadata_has_the_original_ids(self):
        job = Job("alice")
        for duplicate in (lambda x: x, lambda x: x.copy(), copy.deepcopy):
            for options in ({}, {"indent": 2}, {"sort_keys": True}):
                saved = {"prompt": duplicate(job.prompt), "workflow": duplicate(job.workflow)}
                self.assertEqual(json.dumps(saved, **options), json.dumps({"prompt": PROMPT, "workflow": WORKFLOW}, **options))

    def test_what_a_node_writes_into_the_workflow_is_saved(self):
        job = Job("alice")
        job.workflow["nodes"][2]["widgets_values"] = ["shown"]
        self.assertEqual(json.loads(json.dumps(job.workflow))["nodes"][2], {"id": 9, "widgets_values": ["shown"]})

    def test_a_prompt_that_is_queued_again_keeps_its_ids(self):
        job = Job("alice")
        again = job.ids.renumber(*copy.deepcopy((job.prompt, job.extra, job.outputs)))
        self.assertEqual((list(again[0]), again[2]), (list(job.prompt), job.outputs))
        self.assertEqual(json.dumps(again[1]), json.dumps({"extra_pnginfo": {"workflow": WORKFLOW}}))

    def test_events_have_the_original_ids_and_the_real_file_names(self):
        job = Job("alice")
        me = job.id["9"]
        event = {"node": f"{me}.0.0.{job.id['4']}", "nodes": {me: int(me)}, "message": f"node {me} failed", "output": {"id": [me], "file": [f"{me}.png"]}}
        want = {"node": "9.0.0.4", "nodes": {"9": 9}, "message": "node 9 failed", "output": {"id": ["9"], "file": [f"{me}.png"]}}
        self.assertEqual(job.ids.restore(event), want)
        self.assertEqual(job.ids.restore_progress_text(b"\0\0\0\x0b" + me.encode() + b"text"), b"\0\0\0\x019text")
        for prompt in (b"\0\0\0\x01p", b"\0\0\0\0"):
            self.assertEqual(job.ids.restore_progress_text(prompt + b"\0\0\0\x0b" + me.encode()), prompt + b"\0\0\0\x019")

    def test_any_json_survives_the_round_trip(self):
        rng = random.Random(1)
        names = ["1", "007", "2:3", "a b", "", "é", "id", "nodes", "links", "inputs", "definitions", "subgraphs", "origin_id"]

        def value(depth):
            kind = rng.randrange(5 if depth else 3)
            if kind == 3:
                return [value(depth - 1) for _ in range(rng.randrange(5))]
            if kind == 4:
                return {name: value(depth - 1) for name in rng.sample(names, rng.randrange(8))}
            return [rng.choice(names), rng.choice([0, 7, -10, 2**64, 1.5, True, None]), [rng.choice(names), 0]][kind]

        for _ in range(2000):
            prompt = {name: {"class_type": "X", "inputs": value(2), "note": value(1)} for name in rng.sample(names, 4)}
            workflow = {name: value(3) for name in ("nodes", "links", "definitions")}
            job = Job("alice", prompt, workflow, rng.sample(names, 5))
            self.assertEqual(json.dumps([job.prompt, job.workflow]), json.dumps([prompt, workflow]))


if __name__ == "__main__":
    unittest.main()
