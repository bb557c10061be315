package templates

import (
	"bytes"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// newTemplate validates a template file and builds the copy that is served. The file itself is never changed.
func newTemplate(name string, source []byte, modified time.Time) (*Template, error) {
	repaired, problems := saved.Repair(source)
	n, err := needsOf(repaired)
	if err != nil {
		return nil, err
	}
	t := &Template{Data: withSlashes(repaired, n), ModTime: modified, problems: problems, source: source, version: Checksum(source), needs: n, keyless: &keylessCopy{}, served: &servedCopy{}}
	t.conversion, t.namesPack = &conversionCache{}, namesPack(source)
	t.quickStart = sync.OnceValue(func() bool { return isQuickStart(repaired) })
	if len(n.classes) > 0 { // a blank canvas is the start of unrelated workflows
		t.Data = withID(t.Data, WorkflowID(name))
	}
	return t, nil
}

// withSlashes spells a template's models as the model lists do, so that one saved on Windows opens with its
// models selected.
func withSlashes(raw []byte, n needs) []byte {
	models := slices.Concat(n.models, n.optional, n.named)
	changed, _ := rawjson.RewriteStrings(raw, func(s string) (string, error) { // the document is valid
		if name := workflow.SlashedName(s); name != s && slices.ContainsFunc(models, func(m Model) bool { return m.Name == name }) {
			return name, nil
		}
		return s, nil
	})
	if changed == nil {
		return raw
	}
	return changed
}

// WorkflowID returns the workflow id with which a template is served, given its file name.
//
// Takes are grouped into shots by workflow id, and a template copied from another keeps that one's id. The id
// depends on the name alone, so it is the same at every gateway and survives edits and new templates.
func WorkflowID(name string) string {
	return uuid.NewSHA1(uuid.NameSpaceURL, []byte("comfyume:template:"+stem(name))).String()
}

// withID sets the id of a valid workflow and leaves all other bytes unchanged.
func withID(workflow []byte, id string) []byte {
	members, _ := rawjson.ObjectSpans(workflow, 0)
	if old, ok := rawjson.Find(members, "id"); ok {
		return rawjson.Splice(workflow, []rawjson.Edit{{Start: old.Start, End: old.End, Value: rawjson.Quote(id)}})
	}
	start := bytes.IndexByte(workflow, '{') + 1
	return rawjson.Splice(workflow, []rawjson.Edit{{Start: start, End: start, Value: fmt.Appendf(nil, `"id":%q,`, id)}})
}
