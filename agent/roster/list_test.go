package roster

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/roles/gateway/signin"
)

// withDefaults starts a workshop with n default accounts.
func withDefaults(t *testing.T, n int) (*workshop, *Roster) {
	w := open(t)
	var names []cluster.User
	for i := range n {
		names = append(names, cluster.User(fmt.Sprintf("user%03d", i+1)))
		w.do(&people.Put{Name: names[i], Hash: "h"})
	}
	return w, &Roster{cfg: Config{
		Tables: w.Machine, Propose: w, Instructor: "admin", Prefix: "user",
		Door: func() (string, error) { return "https://example.org", nil }, Generated: func() []cluster.User { return names },
	}}
}

func planned(t *testing.T, r *Roster, in List) Planned {
	t.Helper()
	p, err := r.preview(t.Context(), in)
	if err != nil || len(p.People) == 0 {
		t.Fatalf("%+v: %+v, %v", in, p, err)
	}
	return p.People[0]
}

func TestOnlyUnusedDefaultAccountsAreTaken(t *testing.T) {
	w, r := withDefaults(t, 8)
	w.do(&people.Visit{Name: "user001"}, &people.Call{Name: "user002", Title: "Ben"}, &people.Given{Name: "user003", Hash: "h"},
		&people.Put{Name: "user004", Hash: "changed"}, &files.PutDoc{User: "user005", Path: "w.json", Data: []byte("{}")},
		&people.Put{Name: "user000", Hash: "imported"})
	w.ask("cards", `{"users":["USER006"],"keep":true}`, 200)
	for _, in := range []List{{Text: "Ida", KeepUnused: true}, {Count: 1}} {
		if p := planned(t, r, in); p.User != "user009" {
			t.Errorf("%+v gives %+v", in, p)
		}
	}
	out, err := r.add(t.Context(), List{File: []byte("Name,Email\nIda,i@example.org\nBo,\n"), Choices: map[string]string{"Bo": ChoiceSkip}, RemoveUnused: true})
	if err != nil || len(out.Cards) != 1 || len(out.Skipped) != 1 || !slices.Equal(out.Removed, []cluster.User{"user008"}) {
		t.Fatalf("%+v, %v", out, err)
	}
	if p, _ := w.person("user007"); p.Title != "Ida" || !signin.Verify(p.Hash, out.Cards[0].Password) || w.whose(out.Cards[0]) != "user007" {
		t.Errorf("user007 is %+v", p)
	}
}

func TestRemovedFilesAreOfferedButNeverAssumed(t *testing.T) {
	w, r := withDefaults(t, 3)
	w.do(&people.Call{Name: "user001", Title: "Ida Berg"}, &files.PutDoc{User: "user001", Path: "w.json", Data: []byte("{}")})
	w.ask("remove", `{"user":"User001"}`, 200)
	if p := planned(t, r, List{Text: "berg, ida"}); p.Error == "" || p.User != "" || len(p.Removed) != 1 || p.Removed[0].Bytes != 2 {
		t.Errorf("undecided: %+v", p)
	}
	if p := planned(t, r, List{Text: "Ida Berg", Returning: ChoiceNew}); p.User != "user002" || p.Restored {
		t.Errorf("a namesake: %+v", p)
	}
	for _, in := range []List{{Text: "Ida Berg", Returning: ChoiceRestore}, {People: []Person{{Name: "user001"}}}} {
		if p := planned(t, r, in); p.User != "user001" || !p.Restored {
			t.Errorf("%+v gives %+v", in, p)
		}
	}
	w.do(&people.Call{Name: "user002", Title: "Ida Berg"}, &people.Visit{Name: "user002"}, &people.Remove{Name: "user002"})
	if p := planned(t, r, List{Text: "Ida Berg", Returning: ChoiceRestore}); p.Error == "" || len(p.Removed) != 2 {
		t.Errorf("two removed namesakes: %+v", p)
	}
	out, err := r.add(t.Context(), List{Text: "Ida Berg", Choices: map[string]string{"Ida Berg": "restore:user001"}})
	if err != nil || out.Cards[0].User != "user001" || !out.Cards[0].Restored || w.whose(out.Cards[0]) != "user001" {
		t.Errorf("restoring: %+v, %v", out, err)
	}
}

func TestReusingADeletedUsernameWarns(t *testing.T) {
	w, r := withDefaults(t, 2)
	w.do(&people.Visit{Name: "user001"}, &people.Remove{Name: "user001", Files: true}, &people.Visit{Name: "user002"}, &people.Remove{Name: "user002"})
	for name, warns := range map[cluster.User]bool{"user001": true, "user002": false, "unused": false} {
		users, notes := added(t, r, List{People: []Person{{Name: name}}})
		if len(users) != 1 || strings.Contains(notes, "could inherit files") != warns {
			t.Errorf("%s: added %q with the notes %q", name, users, notes)
		}
	}
}

func TestNewUsernamesCannotDifferOnlyInCase(t *testing.T) {
	w, r := withDefaults(t, 2)
	w.do(&people.Remove{Name: "user002"})
	for name, want := range map[cluster.User]string{"USER001": "user001 already exists", "User002": "user002 was removed", "Admin": "instructor"} {
		if p := planned(t, r, List{People: []Person{{Name: name}}}); !strings.Contains(p.Error, want) {
			t.Errorf("%s: %+v", name, p)
		}
	}
}

func TestAmbiguousListsAndPreviewsChangeNothing(t *testing.T) {
	w := open(t)
	w.ask("people", `{"text":"Ida Berg;Editor\nBo Li;Sound","count":1}`, 400)
	w.ask("people", `{"text":"Name,Email"}`, 400)
	w.ask("people/preview", `{"text":"Ida Berg"}`, 200)
	if _, added := w.person("user001"); added {
		t.Error("someone was added")
	}
}

func TestErrorsSayThatAUsernameIsAnAssistants(t *testing.T) {
	_, r := withDefaults(t, 1)
	if _, err := r.addAssistant(t.Context(), Person{Title: "Sam"}); err != nil {
		t.Fatal(err)
	}
	if p := planned(t, r, List{People: []Person{{Name: "Sam"}}}); !strings.Contains(p.Error, "sam already exists as an assistant") {
		t.Errorf("adding: %+v", p)
	}
	if _, err := r.remove(t.Context(), removal{User: "sam"}); !strings.Contains(cluster.MessageOf(err), "sam is an assistant") {
		t.Errorf("removing: %v", err)
	}
}

func TestTooManyPeopleAreCountedInTheRefusal(t *testing.T) {
	r := &Roster{cfg: Config{Tables: open(t).Machine, Prefix: "user"}}
	if _, err := r.preview(t.Context(), List{Count: 500}); err == nil || !strings.Contains(err.Error(), "for 500 people, but the limit is 200") {
		t.Errorf("got %v", err)
	}
}

func TestRemovedFilesCanBeRestoredBesideANamesake(t *testing.T) {
	w, r := withDefaults(t, 3)
	w.do(&people.Call{Name: "user001", Title: "Ida Berg"}, &people.Call{Name: "user002", Title: "Ida Berg"}, &files.PutDoc{User: "user001", Path: "w.json", Data: []byte("{}")})
	w.ask("remove", `{"user":"user001"}`, 200)
	choose := func(choice string) Planned {
		return planned(t, r, List{Text: "Ida Berg", Choices: map[string]string{"Ida Berg": choice}})
	}
	if p := choose(ChoiceAdd); p.Error != "" || p.Restored || len(p.Removed) != 1 {
		t.Errorf("the removed account should be offered, but not assumed: %+v", p)
	}
	if p := choose("restore:user001"); p.User != "user001" || !p.Restored {
		t.Errorf("restoring: %+v", p)
	}
	if p := planned(t, r, List{Text: "Ida Berg", Returning: ChoiceRestore}); p.Error == "" {
		t.Errorf("adding the class list again restored %+v", p)
	}
}
