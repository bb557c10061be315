package roster

import (
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
)

// workOf returns each kind of work that a recovery can leave under a username without an account.
func workOf(u cluster.User) map[string]cluster.Command {
	file := func(area files.Area) cluster.Command {
		return &files.Adopt{User: u, Files: []files.File{{Place: files.PlaceOf(area, "a.png"), Ref: cluster.Ref(strings.Repeat("1", 64)), Size: 1, Created: 1}}}
	}
	return map[string]cluster.Command{
		"workflow": &files.PutDoc{User: u, Path: "workflows/a.json", Data: []byte("{}"), Size: 2},
		"take":     file(files.Output),
		"upload":   file(files.Input),
		"job":      &jobs.Submit{ID: jobs.ID{User: u, Prompt: "p"}, BodyHash: "h", Body: []byte("body")},
	}
}

func TestNumberingSkipsAUsernameThatHoldsWork(t *testing.T) {
	for kind, work := range workOf("user001") {
		t.Run(kind, func(t *testing.T) {
			w, r := withDefaults(t, 0)
			w.do(work)
			for _, in := range []List{{Count: 1}, {Text: "Mara Lind"}, {People: []Person{{Title: "Mara Lind"}}}} {
				if p := planned(t, r, in); p.User != "user002" || p.Restored {
					t.Errorf("%+v: got %+v, want an empty user002", in, p)
				}
			}
		})
	}
}

func TestTypedUsernameSaysThatItHoldsWork(t *testing.T) {
	w, r := withDefaults(t, 0)
	w.do(workOf("user001")["workflow"])
	typed := List{People: []Person{{Title: "Mara Lind", Name: "user001"}}}
	preview, err := r.preview(t.Context(), typed)
	if p := preview.People[0]; err != nil || p.Error != "" || !p.Restored || !strings.Contains(strings.Join(preview.Notes, " "), "user001 already holds") {
		t.Errorf("got %+v, %v", preview, err)
	}
	typed.Returning = ChoiceNew
	if p := planned(t, r, typed); p.Error == "" {
		t.Errorf("an empty account was asked for, but got %+v", p)
	}
}

func TestAssistantsDoNotGetAUsernameThatHoldsWork(t *testing.T) {
	w, r := withDefaults(t, 0)
	w.do(workOf("mara")["workflow"])
	if got := r.suggestUsername("Mara Lind"); got != "mara2" {
		t.Errorf("suggested %s", got)
	}
	if _, err := r.addAssistant(t.Context(), Person{Title: "Mara Lind", Name: "mara"}); cluster.CodeOf(err) != cluster.Conflict {
		t.Errorf("got %v, want a conflict", err)
	}
}
