package roster

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/gateway/passphrase"
	"github.com/ahelme/comfyume/roles/gateway/signin"
	"github.com/ahelme/comfyume/ui"
)

// workshop commits into a real machine, without a log.
type workshop struct {
	*testing.T
	*state.Machine
	room ui.Room

	mu    sync.Mutex
	index uint64
}

func open(t *testing.T) *workshop {
	w := &workshop{T: t, Machine: state.New(slog.New(slog.DiscardHandler))}
	w.room = New(Config{Tables: w.Machine, Propose: w, Door: func() (string, error) { return "https://comfy.ahelme.net", nil }, Instructor: "admin", Prefix: "user"})
	w.do(&state.SetLevel{Level: state.Level})
	return w
}

func (w *workshop) Propose(ctx context.Context, cmds ...cluster.Command) (cluster.Outcome, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	var raw [][]byte
	for _, c := range cmds {
		if err := w.Permits(c.Kind()); err != nil {
			return cluster.Outcome{}, err
		}
		b, err := state.Encode(c, "", cluster.Actor(ctx))
		if err != nil {
			return cluster.Outcome{}, err
		}
		raw = append(raw, b)
	}
	w.index++
	answers := w.Apply(w.index, int64(w.index), raw)
	body, err := state.DecodeAnswer(answers[len(answers)-1])
	return cluster.Outcome{Index: w.index, Body: body}, err
}

func (w *workshop) do(cmds ...cluster.Command) {
	w.Helper()
	for _, c := range cmds {
		if _, err := w.Propose(w.Context(), c); err != nil {
			w.Fatalf("%T: %v", c, err)
		}
	}
}

// ask presses a button and returns the cards that it gave.
func (w *workshop) ask(name, body string, want int) []Card {
	w.Helper()
	r := httptest.NewRequest(http.MethodPost, "/api/"+name, strings.NewReader(body))
	rec := httptest.NewRecorder()
	w.room["POST /api/"+name](rec, r.WithContext(cluster.ActedBy(r.Context(), "mara")))
	if rec.Code != want {
		w.Fatalf("%s %s: %d %s, want %d", name, body, rec.Code, rec.Body, want)
	}
	var out Cards
	if err := json.Unmarshal(rec.Body.Bytes(), &out); err != nil {
		w.Fatal(err)
	}
	return out.Cards
}

func (w *workshop) person(u cluster.User) (p people.Person, ok bool) {
	w.People(func(t *people.Table) { p, ok = t.Person(u) })
	return p, ok
}

// whose is whom a card's link signs in.
func (w *workshop) whose(c Card) (u cluster.User) {
	s, err := signin.New(signin.Config{Person: w.person, People: w.People, Propose: w, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		w.Fatal(err)
	}
	_, text, _ := strings.Cut(c.URL, "/s/")
	u, _ = s.LinkFor(text, "10.0.0.1")
	return u
}

func TestUnreadableListRequestIsExplained(t *testing.T) {
	w := open(t)
	for body, want := range map[string]string{`{"text":"Mara",}`: "remove the comma", `{"text":1}`: "must be a string", ``: "it is empty"} {
		rec := httptest.NewRecorder()
		w.room["POST /api/people"](rec, httptest.NewRequestWithContext(cluster.ActedBy(t.Context(), "mara"), http.MethodPost, "/api/people", strings.NewReader(body)))
		if rec.Code != http.StatusBadRequest || !strings.Contains(rec.Body.String(), want) {
			t.Errorf("%s: got %d %s, want %q", body, rec.Code, rec.Body, want)
		}
	}
}

// TestNamesAsPeoplePasteThem
func TestNamesAsPeoplePasteThem(t *testing.T) {
	for line, want := range map[string]string{
		"Mara Lindqvist": "Mara Lindqvist", "  Mara   Lindqvist \r": "Mara Lindqvist",
		"1. Mara Lindqvist": "Mara Lindqvist", "12) Mara": "Mara", "(3) Mara": "Mara", "07 Mara": "Mara", "#4 Mara": "Mara", "- Mara": "Mara", "• 2. Mara": "Mara", "☐ Mara": "Mara", "– Mara-Lou O'Neill": "Mara-Lou O'Neill",
		"17\tMara\tLindqvist\tmara@example.org\t": "Mara Lindqvist", "\"Lindqvist, Mara\"": "Lindqvist, Mara", "Mara Lindqvist <mara@example.org>,": "Mara Lindqvist", "mara@example.org": "mara",
		"🎬 Mara": "🎬 Mara", "🦊": "🦊", "王小明": "王小明", "3LAU": "3LAU", "Mara 2": "Mara 2",
		"": "", " \t ": "", "7.": "", "-": "", "\x1b[31mMara\u202e": "[31mMara", "\xff\xfeMara": "Mara",
		"../../etc/passwd": "../../etc/passwd", strings.Repeat("x", 200): strings.Repeat("x", 77) + "…",
	} {
		if got := titled(line); got != want {
			t.Errorf("%q is read as %q, want %q", line, got, want)
		}
	}
}

// TestAddsWhoCanBeAdded: what is wrong with one is said at their card, and nobody new gets the
// number of somebody who was removed.
func TestAddsWhoCanBeAdded(t *testing.T) {
	w := open(t)
	w.do(&people.Put{Name: "user001", Hash: "h"}, &people.Put{Name: "user002", Hash: "h"}, &people.Call{Name: "user002", Title: "Ben"}, &people.Put{Name: "user003", Hash: "h"}, &people.Remove{Name: "user003"})
	cards := w.ask("people", `{"people":[{"title":"1. Mara"},{"title":""},{"title":"ben"},{"title":"2. MARA"},{"name":"../x"},{"name":"admin"},{"name":"login"},{"title":"Zoe","name":"user001"},{"title":"Zoe","name":"zoe"},{"title":"Ida"}]}`, 200)
	for i, want := range []Card{
		{User: "user004", Title: "Mara"},
		{Title: "ben", Error: "as user002"},
		{Title: "MARA", Error: "as user004"},
		{User: "../x", Error: "is not a valid username"},
		{User: "admin", Error: "instructor"},
		{User: "login", Error: "reserved for a ComfyuME page"},
		{User: "user001", Title: "Zoe", Error: "already"},
		{User: "zoe", Title: "Zoe"},
		{User: "user005", Title: "Ida"},
	} {
		got := cards[i]
		if got.User != want.User || got.Title != want.Title || !strings.Contains(got.Error, want.Error) || (got.Error == "") != (want.Error == "") {
			t.Errorf("card %d is %+v, want %+v", i, got, want)
		}
		if p, _ := w.person(got.User); got.Error == "" {
			if _, ours := passphrase.Read(got.Password); !ours || !signin.Verify(p.Hash, got.Password) || p.Title != want.Title || w.whose(got) != got.User || len(got.URL) > 106 {
				t.Errorf("card %d does not open: %+v", i, got)
			}
		} else if got.Password != "" || got.URL != "" {
			t.Errorf("card %d has an error and a way in", i)
		}
	}
	if len(cards) != 9 {
		t.Errorf("%d cards", len(cards))
	}
	if got := w.Audits(9); got[0].What != "added user005" || got[0].Actor != "mara" || len(got) != 3 {
		t.Errorf("the audit: %+v", got)
	}
}

func TestTwoHundredNames(t *testing.T) {
	w := open(t)
	var in List
	for i := range 201 {
		in.People = append(in.People, Person{Title: fmt.Sprintf("%d. Person %c%d", i+1, 'A'+i%26, i)})
	}
	r := &Roster{cfg: Config{Tables: w.Machine, Instructor: "user100", Prefix: "user"}}
	plan, err := r.preview(t.Context(), List{People: in.People[:200]})
	if cards := plan.People; err != nil || len(cards) != 200 || cards[0].User != "user001" || cards[98].User != "user099" || cards[99].User != "user101" || slices.ContainsFunc(cards, func(c Planned) bool { return c.Error != "" }) {
		t.Errorf("%d cards: %+v, %v", len(cards), cards, err)
	}
	raw, err := json.Marshal(in)
	if err != nil {
		t.Fatal(err)
	}
	w.ask("people", string(raw), 400)
}

func TestNewCards(t *testing.T) {
	w := open(t)
	first := w.ask("people", `{"people":[{"title":"Mara"},{"title":"Ben"}]}`, 200)
	w.do(&people.Disable{Name: "user002"})
	links := w.ask("cards", `{"users":["user001","user002","nobody"],"keep":true}`, 200)
	if p, _ := w.person("user001"); links[0].Password != "" || !signin.Verify(p.Hash, first[0].Password) || w.whose(links[0]) != "user001" || w.whose(first[0]) != "" {
		t.Errorf("a new link alone: %+v", links[0])
	}
	if links[1].Error == "" || links[1].URL != "" || links[1].Title != "Ben" || links[2].Error == "" {
		t.Errorf("the others: %+v", links[1:])
	}
	reset := w.ask("cards", `{"users":["user001"]}`, 200)
	if p, _ := w.person("user001"); !signin.Verify(p.Hash, reset[0].Password) || signin.Verify(p.Hash, first[0].Password) || w.whose(reset[0]) != "user001" || w.whose(links[0]) != "" {
		t.Errorf("a new password: %+v", reset[0])
	}
	w.ask("rename", `{"user":"user001","title":"2. Mara Lindqvist"}`, 200)
	w.ask("rename", `{"user":"nobody","title":"x"}`, 404)
	if p, _ := w.person("user001"); p.Title != "Mara Lindqvist" || w.whose(reset[0]) != "user001" {
		t.Errorf("renamed: %+v", p)
	}
	w.room = New(Config{})
	w.ask("cards", `{"users":["user001"]}`, 403)
}

// TestRemoved: their jobs end, nothing speaks of them any more, and what they stored is there
// when they are added again, unless it was to go.
func TestRemoved(t *testing.T) {
	w := open(t)
	mine := func() (docs, waiting, ended int, refs []cluster.Ref) {
		w.Files(func(t *files.Table) {
			docs = len(t.Docs("user001", "")) + len(t.Settings("user001")) + len(t.Files("user001", files.Input))
		})
		w.Jobs(func(t *jobs.Table) { waiting, ended = t.Remaining("user001"), len(t.History("user001")) })
		all := cluster.Change{Tables: map[string]uint64{"all": 1}}
		return docs, waiting, ended, w.Refs(all)
	}
	for _, all := range []bool{false, true} {
		w.ask("people", `{"people":[{"title":"Mara","name":"user001"}]}`, 200)
		ref := cluster.Ref(strings.Repeat("ab", 32))
		id := func(p string) jobs.ID { return jobs.ID{User: "user001", Prompt: fmt.Sprint(p, all)} }
		w.do(&files.PutDoc{User: "user001", Path: "w.json", Data: []byte("{}")}, &files.PutSettings{User: "user001", Settings: []files.Setting{{Key: "k", Value: []byte("1")}}})
		w.do(&files.PutInput{User: "user001", Place: files.Place{Area: files.Input, Name: "a.png"}, Ref: ref, Size: 3, Overwrite: true})
		for _, p := range []string{"done", "runs", "waits"} {
			w.do(&jobs.Submit{ID: id(p), BodyHash: "h", Body: []byte("b"), Inputs: []jobs.Input{{Value: "a.png", Ref: ref}}})
		}
		lease := func(p string) jobs.Lease { return jobs.Lease{Job: id(p), Worker: "w", Epoch: 1} }
		w.do(&jobs.Assign{Lease: lease("done")}, &jobs.Started{Lease: lease("done")}, &jobs.Finish{Lease: lease("done"), State: jobs.Done, History: cluster.Ref(strings.Repeat("cd", 32))})
		w.do(&jobs.Assign{Lease: lease("runs")}, &jobs.Started{Lease: lease("runs")}, &classroom.RaiseHand{User: "user001"}, &state.SetPause{Scope: state.PauseUser("user001")})

		w.ask("remove", fmt.Sprintf(`{"user":"user001","files":%t}`, all), 200)
		docs, waiting, ended, refs := mine()
		if _, there := w.person("user001"); there || waiting != 0 || len(w.Settings().Pauses) != 0 {
			t.Errorf("with files %t: there %t, %d jobs, %v", all, there, waiting, w.Settings().Pauses)
		}
		w.Classroom(func(c *classroom.Table) {
			if _, up := c.Hand("user001"); up {
				t.Error("a hand is up and nobody has it")
			}
		})
		if all && (docs != 0 || ended != 0 || len(refs) != 0) || !all && (docs != 3 || ended != 2 || len(refs) == 0) {
			t.Errorf("with files %t: %d documents, %d jobs, files %v", all, docs, ended, refs)
		}
		if _, err := w.Propose(t.Context(), &jobs.Submit{ID: id("late"), BodyHash: "h", Body: []byte("b")}); cluster.CodeOf(err) != cluster.NotFound {
			t.Errorf("what was on its way is let in: %v", err)
		}
		w.ask("remove", `{"user":"user001"}`, 404)
	}
	w.ask("remove", `{"user":"nobody","files":true}`, 404)
	w.ask("people", `{"people":[{"name":"user001"}]}`, 200)
	if p, _ := w.person("user001"); p.Title != "" {
		t.Errorf("who comes back after all went is called %q", p.Title)
	}
}

func FuzzTitled(f *testing.F) {
	f.Add("17\t\"Mara\"\tmara@example.org")
	f.Add("☐ 1.) \xff<@>")
	f.Fuzz(func(t *testing.T, line string) {
		name := titled(line)
		w := people.New()
		change, _ := w.Plan(&people.Put{Name: "ann", Hash: "h"}, 1)
		change()
		if _, err := w.Plan(&people.Call{Name: "ann", Title: name}, 2); err != nil {
			t.Errorf("%q is read as %q: %v", line, name, err)
		}
	})
}
