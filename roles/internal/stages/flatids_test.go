package stages_test

import (
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/internal/stages"
)

// prefixed returns g with a prefix before each ID.
func (g graph) prefixed(prefix string) graph {
	out := graph{}
	for id, n := range g {
		for name, value := range n.Inputs {
			if source, isLink := value.([]any); isLink {
				n.Inputs[name] = []any{prefix + source[0].(string), source[1]}
			}
		}
		out[prefix+id] = n
	}
	return out
}

func TestADraftWithFlatIDsCanStillBeMadeWhole(t *testing.T) {
	draft := func(prefix string) []byte {
		req, err := stages.Draft(comfy.PromptRequest{Prompt: rawjson.Encode(twoStages().prefixed(prefix))})
		if err != nil {
			t.Fatal(err)
		}
		return req.Prompt
	}
	flat := stages.WithFlatIDs(draft("92:7:"))
	if !reflect.DeepEqual(parse(t, flat), parse(t, draft("92_7_"))) {
		t.Errorf("the draft became %s", flat)
	}
	if whole := stages.Whole(flat); !reflect.DeepEqual(parse(t, whole), twoStages().prefixed("92_7_")) {
		t.Errorf("the whole prompt became %s", whole)
	}
}

func TestFlatIDsKeepEveryNodeAndLink(t *testing.T) {
	for seed := range uint64(200) {
		random, g, previous := rand.New(rand.NewPCG(seed, 0)), graph{}, "first"
		g.add(previous, previous)
		for range 30 {
			id := "1"
			for range random.IntN(3) {
				id += []string{":1", "_1", "_2", ":2"}[random.IntN(4)]
			}
			if _, exists := g[id]; !exists {
				g.add(id, id, "source", link(previous, 1), "text", previous)
				previous = id
			}
		}
		flat, err := workflow.ParseGraph(stages.WithFlatIDs(rawjson.Encode(g)))
		if err != nil || len(flat.Nodes) != len(g) {
			t.Fatalf("seed %d: nodes were lost: %v", seed, err)
		}
		for _, n := range flat.Nodes {
			if strings.Contains(n.ID, ":") {
				t.Errorf("seed %d: the ID %s remains", seed, n.ID)
			}
			if in, linked := n.Input("source"); linked {
				want, _ := n.Text("text")
				if source, found := flat.Node(in.Link.Node); !found || source.ClassType != want || in.Link.Slot != 1 {
					t.Errorf("seed %d: %s is linked to %s, want the node that was %s", seed, n.ID, in.Raw, want)
				}
			}
		}
	}
}
