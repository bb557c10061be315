package catalogue_test

import (
	"testing"

	"github.com/ahelme/comfyume/cluster/catalogue"
)

func TestGatedModelIsBlockedOnlyUntilATokenOpensIt(t *testing.T) {
	gated := catalogue.Licence{Gated: true}
	for name, c := range map[string]struct {
		model catalogue.Model
		want  bool
	}{
		"no link": {catalogue.Model{}, true},
		"public":  {catalogue.Model{Link: "l"}, false},
		"refused": {catalogue.Model{Link: "l", Facts: catalogue.Facts{Licence: gated}}, true},
		"opened":  {catalogue.Model{Link: "l", Facts: catalogue.Facts{Licence: gated, Size: 9}}, false},
	} {
		if got := c.model.IsBlocked(nil); got != c.want {
			t.Errorf("%s: blocked is %v, want %v", name, got, c.want)
		}
	}
}
