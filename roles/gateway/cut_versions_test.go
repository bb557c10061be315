package gateway_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/files"
)

type cutVersion struct {
	ID, Reason string
	Shots      int
}

func (w *world) cutVersions() []cutVersion {
	w.t.Helper()
	var list struct{ Versions []cutVersion }
	w.get(ann, "/workshop/cut?versions=1").want(w.t, 200).json(w.t, &list)
	return list.Versions
}

func (w *world) cutVersion(id string) (c savedCut) {
	w.t.Helper()
	w.get(ann, "/workshop/cut?version="+id).want(w.t, 200).json(w.t, &c)
	return c
}

// editCut saves ann's cut after change has edited it as JSON.
func (w *world) editCut(change func(body map[string]any, clips []map[string]any)) answer {
	w.t.Helper()
	c := w.readCut(ann)
	body := map[string]any{"revision": c.Revision, "title": c.Title, "clips": c.Clips}
	change(body, c.Clips)
	raw, err := json.Marshal(body)
	if err != nil {
		w.t.Fatal(err)
	}
	return w.post(ann, "/workshop/cut", string(raw))
}

func TestCutKeepsBoundedVersions(t *testing.T) {
	var ahead atomic.Int64
	w, _ := withCut(t, options{now: func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }})
	trimTo := func(out int, keep bool) {
		w.editCut(func(body map[string]any, clips []map[string]any) { clips[0]["out"], body["keep_previous"] = out, keep }).want(t, 200)
	}
	wantNewest := func(count int, timing string) {
		t.Helper()
		list := w.cutVersions()
		if len(list) != count {
			t.Fatalf("there are %d versions, want %d", len(list), count)
		}
		if got := w.cutVersion(list[0].ID).timing(); !strings.HasPrefix(got, timing) {
			t.Errorf("the newest version is %q, want %q", got, timing)
		}
	}
	trimTo(41, false)
	wantNewest(1, "0-121")
	ahead.Store(int64(11 * time.Minute))
	trimTo(42, false)
	wantNewest(2, "10-41")
	for out := 43; out <= 75; out++ {
		trimTo(out, true)
	}
	wantNewest(30, "10-74")
	w.editCut(func(body map[string]any, _ []map[string]any) { body["clips"] = []any{} }).want(t, 200)
	wantNewest(30, "10-75")

	w.get(bob, "/workshop/cut?version="+w.cutVersions()[0].ID).want(t, 404)
	w.post(ann, "/userdata/.workshop%2Fcut-versions.json", `[{"cut":{"clips":[{"rate":{}}]}},{}]`).want(t, 200)
	if list := w.cutVersions(); len(list) > 0 {
		t.Errorf("invalid versions are listed: %v", list)
	}
}

func TestCutFromABackupJoinsTheVersions(t *testing.T) {
	w, c := withCut(t, options{})
	backup := []byte(w.get(ann, filmsDocument).want(t, 200).body)
	w.editCut(func(body map[string]any, clips []map[string]any) { body["clips"] = clips[:1] }).want(t, 200)
	w.do(&files.PutDoc{User: ann, Path: ".workshop/films (restored).json", Data: backup, Size: int64(len(backup))})
	fromBackup := func() string {
		for _, v := range w.cutVersions() {
			if v.Reason == "backup" {
				return w.cutVersion(v.ID).timing()
			}
		}
		return "not listed"
	}
	if got := fromBackup(); got != trimmedCut {
		t.Errorf("the restored cut is %s", got)
	}
	w.editCut(func(body map[string]any, _ []map[string]any) { body["clips"], body["keep_previous"] = c.Clips, true }).want(t, 200)
	if got, list := fromBackup(), w.cutVersions(); got != trimmedCut || len(list) != 3 {
		t.Errorf("after merging, the restored cut is %s among %v", got, list)
	}
}

func TestCutExportCheckNamesGaps(t *testing.T) {
	w, c := withCut(t, options{})
	w.post(ann, "/workshop/takes/remove", idList(c.ids()[0])).want(t, 200)
	var check struct{ Gaps []string }
	w.get(ann, editingZIP+"?check=1").want(t, 200).json(t, &check)
	if len(check.Gaps) != 1 || check.Gaps[0] != fmt.Sprint(c.Clips[0]["name"]) {
		t.Errorf("the gaps are %q", check.Gaps)
	}
}
