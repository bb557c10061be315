package shots_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/takes"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/shots"
	"github.com/ahelme/comfyume/roles/gateway/userdata"
)

// graph is a workflow whose model is loaded inside a subgraph.
func graph(id, prompt, model string) string {
	return fmt.Sprintf(`{"id":%q,"nodes":[{"id":1,"type":"sub","widgets_values":[%q,7]}],
		"definitions":{"subgraphs":[{"nodes":[{"id":2,"type":"UNETLoader","widgets_values":{"name":%q}}]}]}}`, id, prompt, model)
}

func source(origin userdata.Origin, name string, created int64, content string) userdata.Source {
	return userdata.Source{
		Name: name, Origin: origin, Created: created, Modified: created,
		Read: func(context.Context) ([]byte, error) { return []byte(content), nil },
	}
}

func template(name, formerID, content string) userdata.Source {
	s := source(userdata.OriginTemplate, name, 0, content)
	s.FileID = func() string { return formerID }
	return s
}

// workspace has workflows and jobs, but no takes.
type workspace struct {
	sources []userdata.Source
	jobs    *jobs.Table
}

func (w workspace) Sources(cluster.User) []userdata.Source { return w.sources }

func (workspace) Takes(func(*takes.Table, *files.Table)) {}

func (w workspace) Jobs(read func(*jobs.Table)) {
	if w.jobs != nil {
		read(w.jobs)
	}
}

func (w workspace) index() *shots.Index { return shots.New(shots.Config{Tables: w, Workflows: w}) }

func index(sources ...userdata.Source) *shots.Index { return workspace{sources: sources}.index() }

func extraData(workflow, hint string) []byte {
	return []byte(`{"extra_pnginfo":{"workflow":` + workflow + `},"workshop":` + hint + `}`)
}

func class(t *testing.T) *shots.List {
	return index(
		template("flux_4b", "old", graph("t4", "a cat", "4b.safetensors")),
		template("flux_9b", "old", graph("t9", "a cat", "9b.safetensors")),
		template("ltx", "old-ltx", graph("tl", "a man", "ltx.safetensors")),
		source(userdata.OriginTemplate, "ltx", 5, graph("tl", "my version", "ltx.safetensors")),
		source(userdata.OriginHandout, "Class/01 Rain", 0, graph("t4", "rain", "4b.safetensors")),
		source(userdata.OriginHandout, "Class/02 Snow", 0, graph("h", "snow", "4b.safetensors")),
		source(userdata.OriginUser, "Shot 1", 10, graph("own", "dawn", "4b.safetensors")),
		source(userdata.OriginUser, "Shot 2", 20, graph("own", "dusk", "4b.safetensors")),
		source(userdata.OriginUser, "Shot 3", 20, graph("own", "noon", "4b.safetensors")),
	).Of(t.Context(), "ann")
}

func TestAssign(t *testing.T) {
	list := class(t)
	dawn := graph("own", "dawn", "4b.safetensors")
	for name, tc := range map[string]struct{ workflow, hint, key, name string }{
		"template":                   {graph("t9", "edited", "9b.safetensors"), "null", "t9", "flux_9b"},
		"template saved over":        {graph("tl", "my version", "ltx.safetensors"), "null", "tl", "ltx"},
		"template with a handout":    {graph("t4", "a cat", "4b.safetensors"), "null", "t4", "flux_4b"},
		"handout of a template":      {graph("t4", "rain", "4b.safetensors"), "null", "t4::name:Class/01 Rain", "Class/01 Rain"},
		"tab with a shared old id":   {graph("old", "edited", "9b.safetensors"), "null", "old::name:flux_9b", "flux_9b"},
		"tab with a unique old id":   {graph("old-ltx", "edited", "ltx.safetensors"), "null", "old-ltx", "ltx"},
		"original by content":        {dawn, "null", "own", "Shot 1"},
		"copy by content":            {graph("own", "dusk", "4b.safetensors"), "null", "own::copy:20", "Shot 2"},
		"copy of the same moment":    {graph("own", "noon", "4b.safetensors"), "null", "own::name:Shot 3", "Shot 3"},
		"the tab name beats content": {dawn, `{"name":"Shot 2","saved":true}`, "own::copy:20", "Shot 2"},
		"reopened take":              {dawn, `{"name":"Shot 2 take 4 (2)"}`, "own::copy:20", "Shot 2"},
		"reopened with a new id":     {graph("fresh", "", ""), `{"name":"Shot 2 take 4"}`, "own::copy:20", "Shot 2"},
		"renamed in another tab":     {dawn, `{"name":"Old name","saved":true}`, "own", "Shot 1"},
		"official template":          {dawn, `{"name":"video_wan"}`, "own::name:video_wan", "video_wan"},
		"unsaved copy of a template": {graph("t9", "edited", "9b.safetensors"), `{"name":"flux_9b (2)"}`, "t9", "flux_9b"},
		"unsaved copy of an app":     {dawn, `{"name":"card (2).app"}`, "own::name:card.app", "card.app"},
		"unnamed tab":                {graph("new", "", ""), `{"name":"Unsaved Workflow (3)"}`, "new", ""},
		"take of an unnamed tab":     {graph("new", "", ""), `{"name":"Not saved take 2"}`, "new", ""},
		"repeated job":               {dawn, `{"shot":"own::copy:20"}`, "own::copy:20", "Shot 2"},
		"pin of another workflow":    {dawn, `{"shot":"t9"}`, "own", "Shot 1"},
		"malformed hint":             {dawn, `{"name":7}`, "own", "Shot 1"},
		"named API job":              {"null", `{"name":"Batch\n7"}`, "::name:Batch 7", "Batch 7"},
		"API job":                    {"null", "null", "", ""},
	} {
		got := list.Assign(extraData(tc.workflow, tc.hint), "")
		if want := (shots.Shot{Key: tc.key, Name: tc.name}); got != want {
			t.Errorf("%s: got %+v, want %+v", name, got, want)
		}
		// The takes of a template's former id are listed with those of its present id.
		listedKey := cmp.Or(map[string]string{"old::name:flux_9b": "t9", "old-ltx": "tl"}[got.Key], got.Key)
		if stored := list.Lookup(got.Key, ""); stored != (shots.Shot{Key: listedKey, Name: got.Name}) {
			t.Errorf("%s: queued as %+v but listed as %+v", name, got, stored)
		}
	}
}

func TestTakesOfAnEarlierReleaseKeepAName(t *testing.T) {
	list := class(t)
	for _, tc := range []struct{ key, model, name string }{
		{"old", "4b.safetensors", "flux_4b"},
		{"old", "9b.safetensors", "flux_9b"},
		{"old", "other.safetensors", "flux_4b"},
		{"old-ltx", "", "ltx"},
		{"h", "", "Class/02 Snow"},
		{"own", "", "Shot 1"},
		{"never saved", "", ""},
	} {
		if got := list.Lookup(tc.key, tc.model); got.Name != tc.name {
			t.Errorf("Lookup(%q, %q) = %+v, want the name %q", tc.key, tc.model, got, tc.name)
		}
	}
	if list.Lookup("old", "4b.safetensors").Key == list.Lookup("old", "9b.safetensors").Key {
		t.Error("two templates are listed as one shot")
	}
}

func TestUnreadableWorkflowIsReadAgain(t *testing.T) {
	s, reads := source(userdata.OriginUser, "Shot 1", 1, ""), 0
	s.Read = func(context.Context) ([]byte, error) {
		reads++
		if reads == 1 {
			return nil, errors.New("its machine is offline")
		}
		return []byte(graph("own", "", "")), nil
	}
	x := index(s)
	for _, want := range []string{"", "Shot 1", "Shot 1"} {
		if got := x.Of(t.Context(), "ann").Lookup("own", "").Name; got != want {
			t.Errorf("after %d reads the name is %q, want %q", reads, got, want)
		}
	}
	if reads != 2 {
		t.Errorf("the workflow was read %d times, want 2", reads)
	}
}

// Whatever a client sends, the key fits a job's row and still gives ComfyUI its workflow id.
func TestAssignWithDamagedInput(t *testing.T) {
	list, random := class(t), rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		workflow := []byte(graph("own", "dusk", "4b.safetensors"))
		workflow[len(`{"id":"own",`)+random.IntN(len(workflow)-len(`{"id":"own",`))] = `"{}[],:0a `[random.IntN(10)]
		hint := fmt.Sprintf(`{"name":%q,"saved":%t}`, strings.Repeat("é::copy:", random.IntN(60)), random.IntN(2) == 0)
		got := list.Assign(extraData(string(workflow), hint), "")
		if id := shots.WorkflowID(got.Key); len(got.Key) > 200 || id != "own" && id != "" {
			t.Fatalf("%s with %s gets the key %q", workflow, hint, got.Key)
		}
	}
}

func TestOfficialTemplatesAreNamedWithoutAHint(t *testing.T) {
	x := index()
	x.Opened("ann", "video_wan", []byte(graph("shared", "a fox", "wan.safetensors")), 1)
	x.Opened("ann", "video_ltx", []byte(graph("shared", "a fox", "ltx.safetensors")), 2)
	queued := extraData(graph("shared", "edited", "wan.safetensors"), "null")
	if got, want := x.Of(t.Context(), "ann").Assign(queued, ""), (shots.Shot{Key: "shared::name:video_wan", Name: "video_wan"}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if got := x.Of(t.Context(), "bob").Assign(queued, ""); got.Name != "" {
		t.Errorf("another user's job is named %q", got.Name)
	}
}

func TestShotsOutliveTheirFiles(t *testing.T) {
	table := jobs.New()
	for i, job := range []jobs.Submit{
		{WorkflowID: "own", Title: "Shot 1"},
		{WorkflowID: "own::copy:20", Title: "Shot 2"},
		{WorkflowID: "wan::name:video_wan", Title: "video_wan"},
		{WorkflowID: "unsaved", Title: shots.UnsavedTitle},
		{WorkflowID: "legacy", Title: "flux.safetensors"},
	} {
		job.ID, job.Body = jobs.ID{User: "ann", Prompt: fmt.Sprint("p", i)}, []byte("body")
		apply, _, err := table.Plan(&job, 100)
		if err != nil {
			t.Fatal(err)
		}
		apply()
	}
	saved := func(name, id string, created int64) userdata.Source {
		return source(userdata.OriginUser, name, created, graph(id, "", ""))
	}
	for name, tc := range map[string]struct {
		saved     userdata.Source
		key, name string
	}{
		"deleted, with a later copy": {saved("Copy", "own", 200), "own", "Shot 1"},
		"renamed":                    {saved("Renamed", "own", 10), "own", "Renamed"},
		"copy overwritten":           {saved("Shot 2", "own", 200), "own::copy:20", "Shot 2"},
		"saved under its tab's name": {saved("video_wan", "wan", 200), "wan::name:video_wan", "video_wan"},
		"saved for the first time":   {saved("First", "unsaved", 200), "unsaved", "First"},
		"run by an earlier release":  {saved("First", "legacy", 200), "legacy", "First"},
	} {
		list := workspace{[]userdata.Source{tc.saved}, table}.index().Of(t.Context(), "ann")
		if got := list.Lookup(tc.key, "").Name; got != tc.name {
			t.Errorf("%s: the shot is named %q, want %q", name, got, tc.name)
		}
		if got := list.Assign(extraData(graph("fresh", "", ""), `{"name":"video_wan"}`), "").Key; got != "wan::name:video_wan" {
			t.Errorf("%s: an unsaved workflow with a new id is filed under %q", name, got)
		}
		next := list.Assign(extraData(graph(shots.WorkflowID(tc.key), "", ""), "null"), "")
		if continues := next.Key == tc.key; continues != (tc.saved.Name == tc.name) {
			t.Errorf("%s: the next job is filed under %+v", name, next)
		}
	}
}

func TestMemoryIsBoundedWhateverAUserSaves(t *testing.T) {
	measure := func(sources ...userdata.Source) (allocated, retained int64) {
		var before, after runtime.MemStats
		x := index(sources...)
		runtime.GC()
		runtime.ReadMemStats(&before)
		if got := x.Of(t.Context(), "ann").Lookup("own", "").Name; got != sources[0].Name {
			t.Errorf("the shot is named %q, want %q", got, sources[0].Name)
		}
		runtime.GC()
		runtime.ReadMemStats(&after)
		runtime.KeepAlive(x)
		return int64(after.TotalAlloc - before.TotalAlloc), int64(after.HeapAlloc) - int64(before.HeapAlloc)
	}

	manyNodes := `{"id":"own","nodes":[` + strings.Repeat("{},", 1_000_000) + `{}]}`
	if allocated, _ := measure(source(userdata.OriginUser, "Huge", 1, manyNodes)); allocated > 16<<20 {
		t.Errorf("a workflow of 3 MB took %d MiB", allocated>>20)
	}

	manyValues := `{"id":"own","nodes":[{"widgets_values":[` + strings.Repeat(`"",`, 4000) + `""]}]}`
	var many []userdata.Source
	for i := range 200 {
		many = append(many, source(userdata.OriginUser, fmt.Sprint("Shot ", i), int64(i+1), manyValues))
	}
	if _, retained := measure(many...); retained > 6<<20 {
		t.Errorf("200 workflows of 12 kB keep %d MiB", retained>>20)
	}
}

// titleCounter counts how often a shot's title is looked up.
type titleCounter struct{ lookups int }

func (c *titleCounter) Titles() func(string) string {
	return func(name string) string {
		c.lookups++
		return name
	}
}

func TestNumberingAShotReadsEachTitleAFewTimes(t *testing.T) {
	var counter titleCounter
	list := shots.New(shots.Config{Tables: workspace{}, Workflows: workspace{}, Catalog: &counter}).Of(t.Context(), "ann")
	var last shots.Shot
	for range 500 {
		counter.lookups = 0
		last = list.Plan("first", "Rain", true)
	}
	if last.Name != "Rain 500" || counter.lookups > 3*500 {
		t.Errorf("naming %q took %d lookups", last.Name, counter.lookups)
	}
}
