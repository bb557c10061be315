package savedfile_test

import (
	"encoding/json"
	"math/rand/v2"
	"reflect"
	"regexp"
	"slices"
	"testing"

	"github.com/ahelme/comfyume/roles/internal/savedfile"
)

const sample = `{"id":"w","nodes":[
	{"id":12,"type":"sub","title":"Café","mode":4,"inputs":[{"name":"size","type":"INT","link":3}],"widgets_values":[64],
		"properties":{"proxyWidgets":[["-1","size"]],"proxyWidgetErrorQuarantine":[{"originalEntry":["-1","size"],"hostValue":32}]}},
	{"id":13,"type":"PrimitiveNode","widgets_values":[64]}],
"links":[[3,13,0,12,0,"INT"]],
"definitions":{"subgraphs":[{"id":"sub","inputs":[{"name":"size","type":"INT"}],"links":[{"id":4,"origin_id":-10,"origin_slot":0}],
	"nodes":[{"id":1,"type":"Empty","inputs":[{"name":"width","link":4,"widget":{"name":"width"}}]}]}]}}`

func TestSpellingsOfAValueAreEqual(t *testing.T) {
	for want, spellings := range map[savedfile.Scalar][]string{
		"12":    {`12`, `12.0`, `1.2e1`, `"12"`},
		"12.5":  {`12.5`},
		"Café":  {`"Café"`, `"Caf\u00e9"`},
		`a "b"`: {`"a \"b\""`},
		"":      {`null`, `""`},

		"9007199254740993": {`9007199254740993`},
	} {
		for _, spelling := range spellings {
			var got savedfile.Scalar
			if err := json.Unmarshal([]byte(spelling), &got); err != nil || got != want {
				t.Errorf("%s is %q (%v), want %q", spelling, got, err, want)
			}
		}
	}
}

func TestParseFollowsLinksAndSubgraphs(t *testing.T) {
	doc, err := savedfile.Parse([]byte(sample))
	if err != nil {
		t.Fatal(err)
	}
	host := doc.Node("12")
	if from := doc.Node(doc.Link(host.Input("size").Link).From); from.Type != "PrimitiveNode" || !host.Disabled() {
		t.Errorf("node %+v is fed by %+v", host, from)
	}
	g := doc.Subgraphs[host.Type]
	if fields := g.Fields(); len(fields) != 1 || fields[0].Target != doc.All[2] || fields[0].TargetInput != "width" {
		t.Errorf("fields %+v", fields)
	}
	if stored, sent := host.StoredValues(g)["size"], host.SentValues(g)["size"]; string(stored) != "64" || string(sent) != "32" {
		t.Errorf("stores %s and sends %s", stored, sent)
	}
}

func TestParseReadsWhatItCan(t *testing.T) {
	for raw, nodes := range map[string]int{
		`{"nodes":[{"id":1,"inputs":7},{"id":2}]}`:   2,
		`{"links":["x"],"nodes":[{"id":1},"other"]}`: 2,
		`{"Nodes":[{"id":1}]}`:                       0,
		`{"nodes":[{"id":1}`:                         0,
		`[]`:                                         0,
	} {
		if doc, err := savedfile.Parse([]byte(raw)); err == nil || len(doc.All) != nodes {
			t.Errorf("%s has %d nodes and error %v", raw, len(doc.All), err)
		}
	}
}

// Whatever a damaged workflow holds, each node's offsets enclose exactly the JSON that it was read from.
func TestOffsetsInDamagedWorkflows(t *testing.T) {
	tokens := regexp.MustCompile(`-?\d+|"\w+"`)
	junk := []string{`null`, `12.0`, `1e999`, `"}]"`, `"Nodes"`, `"subgraphs"`, `"sub"`, `[]`, `{}`, ` [ {"id":1} ] `}
	checked := 0
	for seed := range uint64(2000) {
		r := rand.New(rand.NewPCG(seed, 1))
		raw := tokens.ReplaceAllStringFunc(sample, func(token string) string {
			if r.IntN(40) == 0 {
				return junk[r.IntN(len(junk))]
			}
			return token
		})
		doc, err := savedfile.Parse([]byte(raw))
		if err == nil && !json.Valid([]byte(raw)) {
			t.Fatalf("seed %d: accepted %s", seed, raw)
		}
		for _, n := range doc.All {
			alone := savedfile.Node{Index: slices.Index(doc.All, n), Start: n.Start, End: n.End}
			_ = json.Unmarshal([]byte(raw[n.Start:n.End]), &alone) // Parse skips the same members.
			if checked++; !reflect.DeepEqual(*n, alone) {
				t.Fatalf("seed %d: %s was read as %+v", seed, raw[n.Start:n.End], n)
			}
		}
	}
	if checked < 1000 {
		t.Errorf("only %d nodes were read", checked)
	}
}
