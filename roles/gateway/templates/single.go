package templates

import (
	"time"

	"github.com/ahelme/comfyume/cluster"
)

// SingleName is the name of the one template in a Set made by Single.
const SingleName = "preview"

// Single returns a Set of one workflow that isn't a template yet, for listing its models and node types.
// Its errors are Invalid.
func Single(workflow []byte) (*Set, error) {
	const file = SingleName + ".json"
	t, err := newTemplate(file, workflow, time.Time{})
	if err != nil {
		return nil, cluster.Errorf(cluster.Invalid, "Can't use this workflow: %v.", err)
	}
	return &Set{ByName: map[string]*Template{file: t}, Names: []string{file}, Order: []string{file}}, nil
}
