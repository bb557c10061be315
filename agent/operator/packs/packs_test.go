package packs

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster/operations"
)

const listed = `{"https://github.com/a/Blur":[["Blur","Both"],{"title_aux":"Soft"}],"https://github.com/b/grain.git":[["Grain","Both"],{}],"ext::sh":[["Evil"],{}],"https://x/y":7}`

func TestFromANameToARepository(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, listed) }))
	defer s.Close()
	r := Registry{URL: s.URL}
	for asked, want := range map[string]string{
		"soft": "github.com/a/Blur", "Grain": "{grain ", "Both": "Several node packs", "Evil": "No node pack found", "": "No node pack found",
		"https://github.com/c/d.git/tree/main?token=x": "https://github.com/c/d ", "https://github.com.evil.net/a/b": "or a link to it on", "http://169.254.169.254/a/b": "or a link to it on",
	} {
		if got := fmt.Sprint(r.Find(t.Context(), asked, nil, false)); !strings.Contains(got, want) {
			t.Errorf("%q: %s", asked, got)
		}
	}
}

func FuzzRegistry(f *testing.F) {
	f.Add(listed)
	f.Fuzz(func(t *testing.T, raw string) {
		for _, e := range parseRegistry(strings.NewReader(raw)) {
			if !filepath.IsLocal(e.Name) || strings.HasPrefix(e.Link, "-") {
				t.Errorf("%+v", e)
			}
		}
	})
}

func TestOneMachineCannotTakeAPackOut(t *testing.T) {
	e := operations.Environment{Name: common, Packs: []operations.Pin{{Name: "a"}}}
	says := func(p operations.Progress) world.Machine {
		return world.Machine{Report: operations.Report{Tasks: map[string]operations.Progress{operations.SetUp: {Phase: operations.Ready}, e.Key(): p}}}
	}
	blames, offline := says(operations.Progress{Failed: true, Blames: "a"}), says(operations.Progress{Failed: true})
	for i, all := range [][]world.Machine{{blames, blames}, {blames, says(operations.Progress{})}, {offline}, nil} {
		if d := (Desk{World: &world.World{Machines: func() []world.Machine { return all }}}); (d.broken(e) != nil) != (i == 0) {
			t.Errorf("case %d", i)
		}
	}
}
