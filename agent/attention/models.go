package attention

import (
	"fmt"
	"maps"
	"path"
	"slices"

	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
)

// withoutLink names each model that templates require and that cannot be downloaded.
func withoutLink(all []status.Template) (out []status.Problem) {
	users := map[string][]string{}
	for _, t := range all {
		for _, model := range t.NoLink {
			users[model] = append(users[model], t.Name)
		}
	}
	for _, model := range slices.Sorted(maps.Keys(users)) {
		out = append(out, status.Problem{
			Level: status.Warn, Short: status.NoModelLink, Cure: cure.GiveLink.Say(model),
			What: fmt.Sprintf("no download link for %s, required by %s %s", path.Base(model), english.PluralWord(len(users[model]), "template", ""), quotedNames(users[model])),
		})
	}
	return out
}
