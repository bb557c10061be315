package saved

import (
	"encoding/json"
	"slices"
	"strconv"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/internal/savedfile"
)

// Socket is an input of a top-level node. It may be one that the node's definition has, but the file doesn't list.
type Socket struct{ Node, Name string }

// Loader is a top-level node that loads a file into sockets.
type Loader struct {
	ID      string // "" if it isn't in the workflow yet
	Type    string // IMAGE or AUDIO
	Title   string // of a new one
	Sockets []Socket
	Muted   bool
}

// LoaderNodes has the class and the file widget of the loader for each type of socket.
var LoaderNodes = map[string]struct{ Class, Widget string }{"IMAGE": {"LoadImage", "image"}, "AUDIO": {"LoadAudio", "audio"}}

// WithLoaders mutes or unmutes the loaders that have an ID. It adds the others without a file, links them to their
// sockets, and sets their IDs. No subgraph is changed.
func WithLoaders(raw []byte, loaders []Loader) ([]byte, error) {
	doc, err := parse(raw)
	if err != nil {
		return nil, unreadable(err)
	}
	var top rawjson.Object
	var lists struct {
		Nodes    []rawjson.Object
		Links    []json.RawMessage
		LastNode id `json:"last_node_id"`
		LastLink id `json:"last_link_id"`
	}
	if json.Unmarshal(raw, &top) != nil || json.Unmarshal(raw, &lists) != nil || len(lists.Nodes) != len(doc.Nodes) {
		return nil, unreadable(rawjson.ErrMalformed)
	}
	lastNode, lastLink := doc.highestIDs()
	lastNode, lastLink = max(lastNode, lists.LastNode.Index()), max(lastLink, lists.LastLink.Index())
	for i, l := range loaders {
		if n := doc.Node(id(l.ID)); l.ID != "" && n != nil {
			lists.Nodes[n.Index].Set("mode", rawjson.Encode(map[bool]int{true: savedfile.Muted}[l.Muted]))
			continue
		}
		lastNode++
		var links []int
		var position [2]float64
		for _, s := range l.Sockets {
			n := doc.Node(id(s.Node))
			if n == nil {
				return nil, unreadable(rawjson.Malformed("it has no node %s", s.Node))
			}
			lastLink++
			target := &lists.Nodes[n.Index]
			slot := linkSocket(target, s.Name, l.Type, lastLink)
			targetID, _ := target.Lookup("id")
			links = append(links, lastLink)
			lists.Links = append(lists.Links, rawjson.Encode([]any{lastLink, lastNode, 0, targetID, slot, l.Type}))
			pos, _ := target.Lookup("pos")
			_ = json.Unmarshal(pos, &position) // Without one, the loader is placed near the origin.
			position = [2]float64{position[0] - 340, position[1] + 60*float64(slot)}
		}
		loader, _ := rawjson.ParseObject(rawjson.Encode(map[string]any{ // A map is always an object.
			"id": lastNode, "type": LoaderNodes[l.Type].Class, "title": l.Title, "pos": position, "size": []int{290, 320}, "order": 0, "mode": 0,
			"flags": map[string]bool{"collapsed": true}, "properties": map[string]bool{"workshop_optional": true}, "widgets_values": []string{""},
			"inputs": []any{}, "outputs": []any{map[string]any{"name": l.Type, "type": l.Type, "links": links}},
		}))
		lists.Nodes, loaders[i].ID = append(lists.Nodes, loader), strconv.Itoa(lastNode)
	}
	top.Set("nodes", rawjson.Encode(lists.Nodes))
	top.Set("links", rawjson.List(lists.Links))
	top.Set("last_node_id", rawjson.Encode(lastNode))
	top.Set("last_link_id", rawjson.Encode(lastLink))
	return top.Bytes(), nil
}

// highestIDs includes subgraphs, because a page renumbers the nodes and links that share an ID with theirs.
func (d document) highestIDs() (node, link int) {
	for _, n := range d.All {
		node = max(node, n.ID.Index())
	}
	for _, g := range d.Graphs {
		for _, l := range g.Links {
			link = max(link, l.ID.Index())
		}
	}
	return node, link
}

// linkSocket sets the link of a node's input, which it appends if the node lacks it. It returns the input's index.
func linkSocket(n *rawjson.Object, name, kind string, link int) int {
	var inputs []rawjson.Object
	stored, _ := n.Lookup("inputs")
	_ = json.Unmarshal(stored, &inputs) // It may have none.
	at := slices.IndexFunc(inputs, func(in rawjson.Object) bool { return in.Text("name") == name })
	if at < 0 {
		at, inputs = len(inputs), append(inputs, rawjson.Object{{Key: "name", Value: rawjson.Quote(name)}, {Key: "type", Value: rawjson.Quote(kind)}})
	}
	inputs[at].Set("link", rawjson.Encode(link))
	n.Set("inputs", rawjson.Encode(inputs))
	return at
}
