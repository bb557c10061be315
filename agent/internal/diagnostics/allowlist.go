package diagnostics

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
)

const withheld = "(withheld)"

// knownErrors are the only phrases that are taken from text that might quote a participant.
var knownErrors = regexp.MustCompile(`(?i)\b(` + strings.Join([]string{
	`(CUDA|HIP|cuDNN|MPS|Triton) (error|out of memory)`, `CU(BLAS|DNN)_STATUS_[A-Z_]{1,30}`,
	`illegal (memory access|instruction)`, `device-side assert`, `unspecified launch failure`, `misaligned address`,
	`no kernel image is available`, `uncorrectable ECC error`, `busy or unavailable`, `driver version is insufficient`,
	`out of (GPU |system )?memory`, `allocation on device`, `size mismatch`, `shapes cannot be multiplied`,
	`expected all tensors to be on the same device`, `not implemented for`, `no module named`, `header too large`,
	`permission denied`, `operation not permitted`, `no space left on device`, `read-only file system`,
	`no such file or directory`, `input/output error`, `too many open files`, `stale (NFS )?file handle`,
	`connection (refused|reset)`, `broken pipe`, `no such host`, `network is unreachable`, `unexpected EOF`,
	`deadline exceeded`, `timed out`, `timeout`, `certificate`, `not responding`, `no leader`,
	`exit (code|status) \d{1,3}`, `signal \d{1,2}`, `HTTP \d{3}`,
}, "|") + `)\b`)

// summarise reduces text to the known errors in it.
func summarise(text string) string {
	if text == "" {
		return ""
	}
	found := slices.Compact(knownErrors.FindAllString(cluster.Clip(text, maxTextBytes), 5))
	return strings.TrimSpace(withheld + " " + strings.Join(found, "; "))
}

func wordSet(words string) map[string]bool {
	set := map[string]bool{}
	for word := range strings.FieldsSeq(words) {
		set[word] = true
	}
	return set
}

var identifier = regexp.MustCompile(`^[A-Za-z_][\w.]{0,79}$`)

// fieldRules says which values of a JSON document are kept, by the name of their field.
type fieldRules struct {
	keep map[string]bool
	// rewrite returns what may be shown of a string, or "" for nothing.
	rewrite map[string]func(string) string
}

const (
	maxListItems = 300
	maxDepth     = 12
)

// filter replaces every value that has no rule with the name of its type. Nothing inside such a
// field is kept either. raw must be valid JSON.
func (r fieldRules) filter(raw json.RawMessage) json.RawMessage {
	return r.filterValue(raw, "", true, 0)
}

func (r fieldRules) filterValue(raw json.RawMessage, field string, allowed bool, depth int) json.RawMessage {
	if depth > maxDepth {
		return rawjson.Quote(withheld)
	}
	switch rawjson.Begins(raw) {
	case '{':
		fields, _ := rawjson.ParseObject(raw) // it is valid
		fields = slices.DeleteFunc(fields, func(f rawjson.Field) bool { return !identifier.MatchString(f.Key) })
		for i, f := range fields {
			known := r.keep[f.Key] || r.rewrite[f.Key] != nil
			fields[i].Value = r.filterValue(f.Value, f.Key, allowed && known, depth+1)
		}
		return fields.Bytes()
	case '[':
		items, _ := rawjson.ParseArray(raw) // it is valid
		limit := maxListItems
		if !allowed {
			limit = 1 // enough to show the type
		}
		items = items[:min(len(items), limit)]
		for i := range items {
			items[i] = r.filterValue(items[i], field, allowed, depth+1)
		}
		return rawjson.List(items)
	case 'n':
		return raw
	}
	text, isText := rawjson.Text(raw)
	rewrite := r.rewrite[field]
	switch {
	case allowed && r.keep[field] && len(raw) <= maxTextBytes:
		return raw
	case allowed && isText && rewrite != nil && rewrite(text) != "":
		return rawjson.Quote(cluster.Clip(rewrite(text), maxTextBytes))
	case isText:
		return rawjson.Quote("(string)")
	case rawjson.Begins(raw) == 't' || rawjson.Begins(raw) == 'f':
		return rawjson.Quote("(boolean)")
	}
	return rawjson.Quote("(number)")
}
