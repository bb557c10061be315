package reports

import (
	"fmt"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
)

// FindNode finds a node by its name, its id, or a beginning of either that only
// one has. named gives both. Errors: NotFound, and Conflict if several fit.
func FindNode[N any](nodes []N, word string, named func(N) (string, cluster.NodeID)) (N, error) {
	var none N
	var whole, begins []N
	for _, n := range nodes {
		name, id := named(n)
		switch {
		case word == "":
		case name == word, string(id) == word:
			whole = append(whole, n)
		case strings.HasPrefix(name, word), strings.HasPrefix(string(id), word):
			begins = append(begins, n)
		}
	}
	if len(whole) > 0 {
		begins = whole
	}
	switch len(begins) {
	case 0:
		return none, cluster.Errorf(cluster.NotFound, "there is no machine %q: %s", word, cure.SeeNodes.Say())
	case 1:
		return begins[0], nil
	}
	names := make([]string, len(begins))
	for i, n := range begins {
		name, id := named(n)
		names[i] = fmt.Sprintf("%s (%s)", name, id)
	}
	return none, cluster.Errorf(cluster.Conflict, "%q could refer to %s: enter more of the name, or the ID", word, strings.Join(names, " or "))
}
