package templates

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/google/uuid"
)

// KleinEdit names the official template that KleinReferences is derived from.
const KleinEdit = "image_flux2_klein_image_edit_4b_distilled"

const kleinNote = "Choose **Reference 1**, and describe the new image.\n\nTo put a character in a place, also choose **Reference 2** " +
	"and turn on **Use reference 2**. Call them image 1 and image 2 in the prompt."

type jsonObject = map[string]any

// objectsIn returns the objects in a decoded JSON list, and indexes them by id.
func objectsIn(list any) (all []jsonObject, byID map[string]jsonObject) {
	items, _ := list.([]any)
	byID = map[string]jsonObject{}
	for _, item := range items {
		if o, ok := item.(jsonObject); ok {
			all, byID[fmt.Sprint(o["id"])] = append(all, o), o
		}
	}
	return all, byID
}

// KleinReferences turns the two-image branch of KleinEdit into a workflow with its own width and height, whose
// second image is optional. models are the diffusion model, text encoder and VAE; links has their addresses by name.
// The node and link ids are those of the official template.
func KleinReferences(official []byte, models [3]Model, links map[string]string) ([]byte, error) {
	var doc jsonObject
	if err := json.Unmarshal(official, &doc); err != nil {
		return nil, fmt.Errorf("read the official Klein template: %w", err)
	}
	definitions, _ := doc["definitions"].(jsonObject)
	subgraphs, subgraph := objectsIn(definitions["subgraphs"])
	_, top := objectsIn(doc["nodes"])
	edit := subgraph[fmt.Sprint(top["92"]["type"])]
	nodes, inner := objectsIn(edit["nodes"])
	wires, wire := objectsIn(edit["links"])
	inputs, _ := objectsIn(edit["inputs"])
	first, second, host, save, note := top["76"], top["81"], top["92"], top["94"], top["97"]
	loaders, scheduler, guider, negative := []jsonObject{inner["107"], inner["108"], inner["110"]}, inner["102"], inner["103"], inner["86"]
	required := append(loaders, first, second, save, note, scheduler, guider, negative, wire["171"], wire["172"], wire["173"], wire["174"], wire["184"], wire["185"], wire["187"])
	if len(inputs) != 7 || slices.ContainsFunc(required, func(o jsonObject) bool { return o == nil }) {
		return nil, errors.New("the official Klein template has an unexpected layout")
	}
	for _, n := range append(required, host) {
		delete(n, "widgets_values_named") // It would override the values that are set here.
	}
	const subgraphInputs, oneReference, twoReferences = -10, 112, 84
	feed := func(link, from, slot int) {
		wire[fmt.Sprint(link)]["origin_id"], wire[fmt.Sprint(link)]["origin_slot"] = from, slot
	}
	expose := func(name, label, kind string, ids ...int) {
		for _, id := range ids {
			feed(id, subgraphInputs, len(inputs))
		}
		inputs = append(inputs, jsonObject{"id": uuid.NewSHA1(uuid.NameSpaceURL, []byte(name)), "name": name, "label": label, "type": kind, "linkIds": ids})
	}
	for slot, id := range []int{200, 210} { // a switch each for the positive and the negative conditioning
		sockets := []jsonObject{{"name": "on_false", "type": "CONDITIONING"}, {"name": "on_true", "type": "CONDITIONING"}, {"name": "switch", "type": "BOOLEAN", "widget": jsonObject{"name": "switch"}}}
		for i, from := range []int{oneReference, twoReferences, subgraphInputs} {
			link := jsonObject{"id": id + i, "origin_id": from, "origin_slot": slot, "target_id": id, "target_slot": i, "type": sockets[i]["type"]}
			wires, wire[fmt.Sprint(id+i)], sockets[i]["link"] = append(wires, link), link, id+i
		}
		nodes = append(nodes, jsonObject{
			"id": id, "type": "ComfySwitchNode", "pos": []int{-20 + 280*slot, 1220}, "size": []int{240, 100}, "flags": jsonObject{}, "order": 0, "mode": 0, "properties": jsonObject{},
			"inputs": sockets, "outputs": []any{jsonObject{"name": "output", "type": "CONDITIONING"}}, "widgets_values": []bool{false},
		})
		feed(184+slot, id, 0)
	}
	expose("width", "Width", "INT", 171, 172)
	expose("height", "Height", "INT", 173, 174)
	expose("switch", "Use reference 2", "BOOLEAN", 202, 212)
	for i, m := range models {
		loaders[i]["widgets_values"] = append([]string{m.Name}, [][]string{{"default"}, {"flux2", "default"}, nil}[i]...)
		loaders[i]["properties"] = jsonObject{}
		if link := links[m.Name]; link != "" {
			loaders[i]["properties"] = jsonObject{"models": []jsonObject{{"name": m.Name, "directory": m.Folder, "url": link}}}
		}
	}
	if strings.Contains(models[0].Name, "-base-") { // as in the official template for the undistilled model
		scheduler["widgets_values"], guider["widgets_values"] = []int{20, 1280, 720}, []int{5}
		negative["type"], negative["widgets_values"], negative["properties"] = "CLIPTextEncode", []string{""}, jsonObject{}
		negative["inputs"], wire["187"]["type"] = []jsonObject{{"name": "clip", "type": "CLIP", "link": 187}}, "CLIP"
		feed(187, 108, 0)
	}
	nodes = slices.DeleteFunc(nodes, func(n jsonObject) bool { return n["type"] == "GetImageSize" })
	wires = slices.DeleteFunc(wires, func(l jsonObject) bool { return inner[fmt.Sprint(l["target_id"])]["type"] == "GetImageSize" })
	listOutputLinks(nodes, wires)
	edit["name"], edit["nodes"], edit["links"], edit["inputs"] = "Image from references (FLUX.2 Klein)", nodes, wires, inputs
	definitions["subgraphs"] = slices.DeleteFunc(subgraphs, func(s jsonObject) bool { return s["id"] == top["75"]["type"] })

	for i, loader := range []jsonObject{first, second} {
		loader["title"], loader["widgets_values"] = []string{"Reference 1", "Reference 2 (optional)"}[i], []string{"", "image"}
		loader["outputs"] = []jsonObject{{"name": "IMAGE", "type": "IMAGE", "links": []int{169 + 3*i}}, {"name": "MASK", "type": "MASK"}}
	}
	host["widgets_values"] = []any{models[0].Name, models[1].Name, models[2].Name, "The person in image 1 stands on a pier at dawn.", 1, 1280, 720, false}
	host["mode"], host["pos"], save["mode"], save["pos"], note["widgets_values"] = 0, []int{340, 730}, 0, []int{830, 730}, []string{kleinNote}
	doc["nodes"], doc["groups"], doc["last_node_id"], doc["last_link_id"] = []jsonObject{first, second, host, save, note}, []any{}, 220, 220
	doc["links"] = [][]any{{169, 76, 0, 92, 1, "IMAGE"}, {172, 81, 0, 92, 2, "IMAGE"}, {171, 92, 0, 94, 0, "IMAGE"}}
	return json.Marshal(doc)
}

// listOutputLinks makes each node's outputs list the links that start there.
func listOutputLinks(nodes, links []jsonObject) {
	from := map[string][]any{}
	for _, l := range links {
		key := fmt.Sprint(l["origin_id"], l["origin_slot"])
		from[key] = append(from[key], l["id"])
	}
	for _, n := range nodes {
		outputs, _ := objectsIn(n["outputs"])
		for slot, output := range outputs {
			output["links"] = from[fmt.Sprint(n["id"], slot)]
		}
	}
}
