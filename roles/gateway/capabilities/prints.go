package capabilities

import (
	"cmp"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"maps"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/roles/comfy/inventory"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// SameModel reports whether two prints may be of one file. What a model says of itself counts
// only if both have it: a worker may not have been asked yet.
func SameModel(a, b string) bool {
	size, says, _ := strings.Cut(a, ".")
	size2, says2, _ := strings.Cut(b, ".")
	return size == size2 && (says == says2 || says == "" || says2 == "")
}

// printsOf are those of all models that workers have described, by name and by qualified name.
func printsOf(d *inventory.Description) map[string]string {
	out := map[string]string{}
	for _, folder := range slices.Sorted(maps.Keys(d.ExperimentModels)) {
		var list []struct {
			Name string `json:"name"`
			Size int64  `json:"size"`
		}
		if json.Unmarshal(d.ExperimentModels[folder], &list) != nil {
			continue
		}
		for _, m := range list {
			name := workflow.SlashedName(m.Name)
			qualified := catalogue.ID{Folder: workflow.ModelKind(folder), Name: name}.Qualified()
			if out[qualified] != "" {
				continue
			}
			out[qualified] = fmt.Sprint(m.Size, ".")
			if says := d.Metadata[folder+"/"+name]; len(says) > 0 {
				sum := fnv.New32a()
				_, _ = sum.Write(says) // it never fails
				out[qualified] += fmt.Sprintf("%08x", sum.Sum32())
			}
			out[name] = cmp.Or(out[name], out[qualified]) // without a folder, the first one counts
		}
	}
	return out
}
