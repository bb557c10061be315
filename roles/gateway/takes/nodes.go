package takes

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// node is one node of a take's graph, in the form that Compare reads.
type node struct {
	ID     string      `json:"id"`
	Class  string      `json:"class"`
	Title  string      `json:"title"`
	Unused bool        `json:"unused,omitempty"` // it does not feed this take
	Inputs []nodeInput `json:"inputs"`
}

// nodeInput is a literal or a link. Values are strings because JavaScript rounds 64-bit seeds.
type nodeInput struct {
	Name    string `json:"name"`
	Value   string `json:"value"`
	Version string `json:"version,omitempty"` // tells apart two files of one name, or two shortened values
	From    string `json:"from,omitempty"`    // the linked node
	Slot    int    `json:"slot,omitempty"`
}

// nodesOf lists every node of a graph. fileRefs holds the content of the input files by name.
func nodesOf(g *workflow.Graph, outputs []string, fileRefs map[string]string) []node {
	used := g.Usage(outputs...).Nodes
	out := make([]node, 0, len(g.Nodes))
	for _, n := range g.Nodes {
		inputs := make([]nodeInput, 0, len(n.Inputs))
		for _, in := range n.Inputs {
			inputs = append(inputs, inputOf(in, fileRefs))
		}
		title := cluster.Clip(cmp.Or(n.Title, n.ClassType), 100)
		out = append(out, node{ID: n.ID, Class: n.ClassType, Title: title, Unused: !used[n.ID], Inputs: inputs})
	}
	return out
}

func inputOf(in workflow.Input, fileRefs map[string]string) nodeInput {
	if in.Link != nil {
		return nodeInput{Name: in.Name, From: in.Link.Node, Slot: in.Link.Slot}
	}
	out := nodeInput{Name: in.Name, Value: literalText(in.Raw)}
	switch {
	case len(out.Value) > maxPromptBytes:
		out.Value, out.Version = cluster.Clip(out.Value, promptPreviewBytes)+"…", shortDigest(out.Value)
	case fileRefs[out.Value] != "":
		out.Version = shortDigest(fileRefs[out.Value])
	}
	return out
}

// literalText formats a value so that equal values have equal text: 4.0 is "4", and lists have no spaces.
func literalText(raw json.RawMessage) string {
	if text, ok := rawjson.Text(raw); ok {
		return text
	}
	var compact bytes.Buffer
	if err := json.Compact(&compact, raw); err != nil { // NaN or Infinity, which Python writes
		return string(raw)
	}
	return string(bytes.TrimSuffix(compact.Bytes(), []byte(".0")))
}

func shortDigest(s string) string {
	sum := sha256.Sum256([]byte(s))
	return hex.EncodeToString(sum[:4])
}
