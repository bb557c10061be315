package shots

import (
	"bytes"
	"encoding/json"
	"hash/maphash"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/widgets"
	"github.com/ahelme/comfyume/roles/internal/savedfile"
)

// maxFeatures bounds the memory of one outline.
const maxFeatures = 4096

// outline summarises a workflow, so that workflows with the same id can be told apart by their content.
type outline struct {
	id       string
	formerID string   // of a template: the id with which earlier releases served it
	features []uint64 // sorted hashes of its nodes and their widget values
	texts    []uint64 // sorted hashes of its text values
}

type feature struct {
	node, kind, value string
	position          int
}

// outlineOf returns an empty outline for anything that is not a workflow.
func outlineOf(seed maphash.Seed, raw []byte) outline {
	o := outline{id: strings.Clone(cluster.Clip(savedfile.WorkflowID(raw), maxKey))}
	if widgets.TooComplex(raw) {
		return o
	}
	doc, _ := savedfile.Parse(raw) // What can be read still tells workflows apart.
	for _, n := range doc.All {
		o.add(seed, feature{node: string(n.ID), kind: n.Type, position: int(n.Mode)})
		for i, value := range widgetValues(n.Values) {
			text, isText := rawjson.Text(value)
			if !isText {
				text = string(bytes.TrimSpace(value))
			}
			if o.add(seed, feature{node: string(n.ID), value: text, position: i}) && isText {
				o.texts = append(o.texts, maphash.String(seed, text))
			}
		}
	}
	slices.Sort(o.features)
	slices.Sort(o.texts)
	o.features = slices.Compact(o.features)
	return o
}

// size returns the memory of the hashes, in bytes.
func (o *outline) size() int { return 8 * (cap(o.features) + cap(o.texts)) }

// add reports whether there was room for the feature.
func (o *outline) add(seed maphash.Seed, f feature) bool {
	if len(o.features) >= maxFeatures {
		return false
	}
	o.features = append(o.features, maphash.Comparable(seed, f))
	return true
}

// widgetValues accepts both forms in which nodes store their values: a list and an object.
func widgetValues(raw json.RawMessage) []json.RawMessage {
	if list, err := rawjson.ParseArray(raw); err == nil {
		return list
	}
	members, err := rawjson.ParseObject(raw)
	if err != nil {
		return nil
	}
	values := make([]json.RawMessage, len(members))
	for i, m := range members {
		values[i] = m.Value
	}
	return values
}

// distance counts the features that only one of two outlines has.
func (o outline) distance(other outline) int {
	shared := 0
	for _, f := range o.features {
		if _, ok := slices.BinarySearch(other.features, f); ok {
			shared++
		}
	}
	return len(o.features) + len(other.features) - 2*shared
}

// mentions reports whether a widget has exactly this text.
func (o outline) mentions(seed maphash.Seed, text string) bool {
	_, ok := slices.BinarySearch(o.texts, maphash.String(seed, text))
	return ok
}
