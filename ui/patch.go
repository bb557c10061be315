package ui

import (
	"bytes"
	"encoding/json"
	"strconv"
	"sync"
)

// value is a valid JSON value that is parsed one level at a time, and only where it has changed.
// It is safe for concurrent use.
type value struct {
	raw    []byte
	once   sync.Once
	fields map[string]*value // of an object
	items  []*value          // of an array
}

func (v *value) MarshalJSON() ([]byte, error) { return v.raw, nil }

func (v *value) equal(other *value) bool { return other != nil && bytes.Equal(v.raw, other.raw) }

func (v *value) parsed() *value {
	v.once.Do(func() {
		var fields map[string]json.RawMessage
		var items []json.RawMessage
		switch {
		case v.raw[0] == '{' && json.Unmarshal(v.raw, &fields) == nil:
			v.fields = make(map[string]*value, len(fields))
			for name, raw := range fields {
				v.fields[name] = &value{raw: raw}
			}
		case v.raw[0] == '[' && json.Unmarshal(v.raw, &items) == nil:
			for _, raw := range items {
				v.items = append(v.items, &value{raw: raw})
			}
		}
	})
	return v
}

// rowID identifies a row across updates. A wrong match only makes the patch longer.
func (v *value) rowID(position int) string {
	for _, name := range []string{"prompt_id", "id", "key", "name"} {
		if id := v.parsed().fields[name]; id != nil {
			return string(id.raw)
		}
	}
	return strconv.Itoa(position)
}

// patch turns one JSON value into another. assets/js/patch.js applies it.
type patch struct {
	Value   *value           `json:"value,omitempty"`
	Fields  map[string]patch `json:"fields,omitempty"`
	Removed []string         `json:"removed,omitempty"`
	Items   []patch          `json:"items,omitempty"`
	// An item copies a range of the old array, without its end, or changes the old row at From.
	Copy [2]int `json:"copy,omitzero"`
	From int    `json:"from,omitempty"`
}

func diff(old, current *value) patch {
	switch {
	case old != nil && old.parsed().fields != nil && current.parsed().fields != nil:
		return diffFields(old.fields, current.fields)
	case old != nil && old.items != nil && current.parsed().items != nil:
		return patch{Items: diffRows(old.items, current.items)}
	}
	return patch{Value: current}
}

func diffFields(old, current map[string]*value) patch {
	p := patch{Fields: map[string]patch{}}
	for name, field := range current {
		if !field.equal(old[name]) {
			p.Fields[name] = diff(old[name], field)
		}
	}
	for name := range old {
		if current[name] == nil {
			p.Removed = append(p.Removed, name)
		}
	}
	return p
}

func diffRows(old, current []*value) (items []patch) {
	byContent, byID, kept := map[string]int{}, map[string]int{}, map[string]bool{}
	for _, row := range current {
		kept[string(row.raw)] = true
	}
	for i, row := range old {
		if kept[string(row.raw)] {
			byContent[string(row.raw)] = i
		} else {
			byID[row.rowID(i)] = i
		}
	}
	for i, row := range current {
		at, unchanged := byContent[string(row.raw)]
		switch last := len(items) - 1; {
		case unchanged && last >= 0 && at > 0 && items[last].Copy[1] == at:
			items[last].Copy[1]++
		case unchanged:
			items = append(items, patch{Copy: [2]int{at, at + 1}})
		default:
			item := patch{Value: row}
			if from, known := byID[row.rowID(i)]; known {
				item = diff(old[from], row)
				item.From = from
			}
			items = append(items, item)
		}
	}
	return items
}
