package submit

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// fingerprint identifies what a job computes: its prompt, its models and the contents of its input files. It ignores
// titles, order, spelling and the names of the files. It is "" if a negative seed asks a node to choose at random.
func fingerprint(g *workflow.Graph, outputs []string, job *jobs.Submit) string {
	var lines []string
	contents, named := map[string]string{}, map[string]bool{}
	for _, in := range job.Inputs {
		contents[in.Value] = string(in.Ref)
	}
	for _, n := range g.Nodes {
		lines = append(lines, fmt.Sprintf("node %q %q %t", n.ID, n.ClassType, slices.Contains(outputs, n.ID)))
		for _, in := range n.Inputs {
			value := canonicalValue(in.Raw)
			if workflow.IsSeed(in.Name) && strings.HasPrefix(value, "-") {
				return ""
			}
			if text, isText := rawjson.Text(in.Raw); isText && contents[text] != "" {
				value, named[text] = contents[text], true
			}
			lines = append(lines, fmt.Sprintf("input %q %q %s", n.ID, in.Name, value))
		}
	}
	for value, ref := range contents {
		if !named[value] {
			lines = append(lines, fmt.Sprintf("file %q %s", value, ref))
		}
	}
	slices.Sort(lines)
	sum := sha256.Sum256([]byte(strings.Join(append(lines, job.Recipe.Prints...), "\n")))
	return hex.EncodeToString(sum[:12])
}

// canonicalValue spells equal values alike: 4.0 is 4, and text has one form of escapes.
func canonicalValue(raw json.RawMessage) string {
	if text, ok := rawjson.Text(raw); ok {
		return fmt.Sprintf("%q", text)
	}
	var compact bytes.Buffer
	if json.Compact(&compact, raw) != nil { // NaN or Infinity, which Python writes
		return string(raw)
	}
	return strings.TrimSuffix(compact.String(), ".0")
}
