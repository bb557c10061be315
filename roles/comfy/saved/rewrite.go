package saved

import "github.com/ahelme/comfyume/roles/comfy/rawjson"

// RewriteWidgets replaces each string in the widget values of a workflow's nodes, including those in
// subgraphs, by what rewrite returns for it. class is the node's type. raw must be valid JSON.
func RewriteWidgets(raw []byte, rewrite func(class, value string) string) []byte {
	var edits []rawjson.Edit
	var walk func(at int, class string)
	walk = func(at int, class string) {
		spans, isObject := rawjson.ObjectSpans(raw, at)
		if !isObject {
			spans, _ = rawjson.ArraySpans(raw, at)
		}
		if t, ok := rawjson.Find(spans, "type"); ok && isObject {
			class, _ = rawjson.Text(raw[t.Start:t.End])
		}
		for _, s := range spans {
			switch {
			case s.Key == "widgets_values" || s.Key == "widgets_values_named":
				// It fails only if the function does.
				now, _ := rawjson.RewriteStrings(raw[s.Start:s.End], func(value string) (string, error) { return rewrite(class, value), nil })
				if now != nil {
					edits = append(edits, rawjson.Edit{Start: s.Start, End: s.End, Value: now})
				}
			case raw[s.Start] == '{' || raw[s.Start] == '[':
				walk(s.Start, class)
			}
		}
	}
	walk(0, "")
	return rawjson.Splice(raw, edits)
}
