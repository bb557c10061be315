//go:build compat

package compat

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// decode returns the first JSON document in raw, or nil if there is none.
func decode(raw []byte) (v any) {
	decoder := json.NewDecoder(bytes.NewReader(raw))
	decoder.UseNumber()
	if decoder.Decode(&v) != nil {
		return nil
	}
	return v
}

// field follows a dotted path of keys and indexes. It returns nil if the path does not exist.
func field(v any, path string) any {
	for key := range strings.SplitSeq(path, ".") {
		if i, err := strconv.Atoi(key); err == nil && i < len(list(v)) {
			v = list(v)[i]
		} else {
			v = object(v)[key]
		}
	}
	return v
}

// text returns a string or number field as text, and "" if it does not exist.
func text(v any, path string) string {
	if v = field(v, path); v != nil {
		return fmt.Sprint(v)
	}
	return ""
}

func list(v any) []any {
	if elements, ok := v.([]any); ok {
		return elements
	}
	return nil
}

func object(v any) map[string]any {
	if fields, ok := v.(map[string]any); ok {
		return fields
	}
	return nil
}

func jsonType(v any) string {
	switch v.(type) {
	case map[string]any:
		return "object"
	case []any:
		return "array"
	case string:
		return "string"
	case json.Number:
		return "number"
	case bool:
		return "boolean"
	}
	return "null"
}

// lostValues lists the values of old that current lacks or has changed. Objects may gain fields.
// Fields named in ignored are skipped.
func lostValues(path string, old, current any, ignored []string) (lost []string) {
	switch {
	case jsonType(old) == "object" && jsonType(current) == "object":
		for _, key := range slices.Sorted(maps.Keys(object(old))) {
			if !slices.Contains(ignored, key) {
				lost = append(lost, lostValues(path+"."+key, object(old)[key], object(current)[key], ignored)...)
			}
		}
	case jsonType(old) == "array" && jsonType(current) == "array":
		if len(list(old)) != len(list(current)) {
			return []string{fmt.Sprintf("%s has %d elements, had %d", path, len(list(current)), len(list(old)))}
		}
		for i, element := range list(old) {
			lost = append(lost, lostValues(fmt.Sprintf("%s[%d]", path, i), element, list(current)[i], ignored)...)
		}
	case jsonType(old) != jsonType(current) || old != current:
		return []string{fmt.Sprintf("%s is %.120s, was %.120s", path, fmt.Sprint(current), fmt.Sprint(old))}
	}
	return lost
}

// schema maps each path in a document, such as ".jobs[].state", to what was seen there: JSON types,
// and the quoted values of enumerated fields.
type schema map[string]map[string]bool

// enumeratedFields hold values that programs compare.
var enumeratedFields = strings.Fields("schema_version state status status_str mode class kind type code origin level check roles scope mark as step act verb phase")

// generatedID matches object keys that differ between runs.
var generatedID = regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}.*|shot-[A-Z2-7]{10}.*`)

func schemaOf(document any) schema {
	s := schema{}
	s.add("", "", document)
	return s
}

func (s schema) add(path, key string, v any) {
	if v == nil {
		return
	}
	if s[path] == nil {
		s[path] = map[string]bool{}
	}
	s[path][jsonType(v)] = true
	switch v := v.(type) {
	case map[string]any:
		for key, member := range v {
			s.add(path+"."+generatedID.ReplaceAllString(strings.ReplaceAll(key, ".", "_"), "ID"), key, member)
		}
	case []any:
		for _, element := range v {
			s.add(path+"[]", key, element)
		}
	default:
		if value := fmt.Sprint(v); slices.Contains(enumeratedFields, key) && !strings.Contains(value, " ") {
			s[path][strconv.Quote(value)] = true
		}
	}
}

// measuredFields are durations, costs and estimates. Any reply omits them when they round to zero or
// have not been computed yet.
var measuredFields = strings.Fields("cost first_cost warm_cost warm_millis currency gpu gpu_ms copies expected_start expected_load expected_run expected_end wait_s load_s run_s")

// lostFields lists the paths, types and enumerated values of s that current lacks. A document that
// reports live conditions has an optional function, which says whether a key may be absent; its
// enumerated values are not compared.
func (s schema) lostFields(current schema, optional func(key string) bool) (lost []string) {
	for _, path := range slices.Sorted(maps.Keys(s)) {
		if current[path] == nil {
			parent, key := splitPath(path)
			reportedAbove := path != "" && current[parent] == nil
			if !reportedAbove && !slices.Contains(measuredFields, key) && (optional == nil || !optional(key)) {
				lost = append(lost, "field "+path+" is missing")
			}
			continue
		}
		for _, seen := range slices.Sorted(maps.Keys(s[path])) {
			if !current[path][seen] && (optional == nil || !strings.HasPrefix(seen, `"`)) {
				lost = append(lost, fmt.Sprintf("field %s was %s and is now %v", path, seen, slices.Sorted(maps.Keys(current[path]))))
			}
		}
	}
	return lost
}

// splitPath separates the last key of a schema path, which is "[]" for an array's elements.
func splitPath(path string) (parent, key string) {
	if parent, ok := strings.CutSuffix(path, "[]"); ok {
		return parent, "[]"
	}
	if i := strings.LastIndex(path, "."); i >= 0 {
		return path[:i], path[i+1:]
	}
	return "", ""
}

// TestComparisons checks that the comparisons accept additions and notice each kind of loss.
func TestComparisons(t *testing.T) {
	old := decode([]byte(`{"jobs":[{"n":1,"state":"queued"}]}`))
	for document, want := range map[string]struct{ fields, values int }{
		`{"jobs":[{"n":1,"state":"queued","new":1}],"new":1}`: {0, 0},
		`{"jobs":[{"n":2,"state":"queued"}]}`:                 {0, 1},
		`{"jobs":[{"n":"1","state":"queued"}]}`:               {1, 1},
		`{"jobs":[{"number":1,"state":"queued"}]}`:            {1, 1},
		`{"jobs":[{"n":1,"state":"waiting"}]}`:                {1, 1},
		`{"jobs":[]}`:                                         {1, 1},
		`{"jobs":null}`:                                       {1, 1},
		`not JSON`:                                            {1, 1},
	} {
		current := decode([]byte(document))
		if lost := schemaOf(old).lostFields(schemaOf(current), nil); len(lost) != want.fields {
			t.Errorf("%s: lost fields %q, want %d", document, lost, want.fields)
		}
		if lost := lostValues("", old, current, nil); len(lost) != want.values {
			t.Errorf("%s: lost values %q, want %d", document, lost, want.values)
		}
	}
}
