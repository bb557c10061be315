package ui

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster/status"
)

func mustEncode(t *testing.T, v any) []byte {
	t.Helper()
	raw, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return raw
}

// randomValue draws from few keys and values, so that rows repeat and IDs collide.
func randomValue(r *rand.Rand, depth int) any {
	switch kind := r.IntN(6); {
	case depth == 0 || kind == 0:
		return []any{nil, false, 0, 1, "", "]}\"", []any{}}[r.IntN(7)]
	case (kind == 1) == (depth%2 == 0):
		fields := map[string]any{}
		for range r.IntN(4) {
			fields[[]string{"id", "value", "constructor", "__proto__"}[r.IntN(4)]] = randomValue(r, depth-1)
		}
		return fields
	}
	items := make([]any, r.IntN(6))
	for i := range items {
		items[i] = randomValue(r, depth-1)
	}
	return items
}

func TestPageAppliesEveryPatch(t *testing.T) {
	if _, err := exec.LookPath("node"); err != nil {
		t.Skip("needs Node.js")
	}
	r := rand.New(rand.NewPCG(1, 2))
	var cases [][3]any
	for i := range 5000 {
		old, current := &value{raw: mustEncode(t, randomValue(r, 1+i%4))}, &value{raw: mustEncode(t, randomValue(r, 1+i%4))}
		cases = append(cases, [3]any{old, diff(old, current), current})
	}
	module, _ := File("assets/js/patch.js")
	cmd := exec.Command("node", "--input-type=module", "-e", string(module)+`
		import assert from "node:assert/strict";
		import { json } from "node:stream/consumers";
		for (const [old, patch, want] of await json(process.stdin)) assert.deepEqual(applyPatch(old, patch), want);`)
	cmd.Stdin = bytes.NewReader(mustEncode(t, cases))
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}

func TestPageFeedSendsOnlyChangedFields(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		src := &fixedSource{}
		for i := range 100 {
			src.view.Queue = append(src.view.Queue, status.Job{Prompt: fmt.Sprint(i), Start: 600_000, Reason: "Starts in about 10 min."})
		}
		f, seen := &feed{src: src, patches: true}, frame{}
		next := func() update {
			time.Sleep(tick)
			u, latest, err := f.since(t.Context(), seen)
			if seen = latest; err != nil {
				t.Fatal(err)
			}
			return u
		}
		if queue := next().View["queue"].raw; bytes.Count(queue, []byte(`"reason":"{countdown}"`)) != 100 {
			t.Errorf("the snapshot has %s", queue)
		}
		src.view.Now, src.view.Queue[5].Start, src.view.Queue[5].Reason = 60_000, 602_000, "Starts in about 9 min."
		if u := next(); !u.empty() {
			t.Errorf("passing time sent %s", mustEncode(t, u))
		}
		src.view.Queue[5].Start = 660_000
		src.view.Queue = slices.Delete(src.view.Queue, 0, 1)
		const want = `{"fields":{"queue":{"items":[{"copy":[1,5]},{"fields":{"expected_start":{"value":660000}},"from":5},{"copy":[6,100]}]}}}`
		if got := string(mustEncode(t, next().Patch)); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}

func TestPatchesHideTheChecklistFromAssistants(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		src, ctx := &fixedSource{}, AsAssistant(httptest.NewRequest(http.MethodGet, "/", nil)).Context()
		f := &feed{src: src, patches: true}
		_, seen, err := f.since(ctx, frame{})
		if err != nil {
			t.Fatal(err)
		}
		src.view = status.View{Readiness: []status.Problem{{}}, Checklist: []status.ChecklistStep{{}}}
		time.Sleep(tick)
		if u, latest, err := f.since(ctx, seen); err != nil || !u.empty() || latest.version == seen.version {
			t.Errorf("got %s, %v", mustEncode(t, u), err)
		}
	})
}

type countingSource struct {
	Source
	revision, views uint64
}

func (s *countingSource) Revision() uint64 { return s.revision }

func (s *countingSource) View() status.View {
	s.views++
	return status.View{}
}

func TestUnchangedDataIsReadOnceASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for step, want := range []uint64{10, 40} {
			src := &countingSource{}
			f := &feed{src: src}
			for range 40 {
				if _, err := f.current(); err != nil {
					t.Fatal(err)
				}
				src.revision += uint64(step)
				time.Sleep(tick)
			}
			if src.views != want {
				t.Errorf("%d views in ten seconds, want %d", src.views, want)
			}
		}
	})
}

func TestOnlyThePageFeedIsCompressed(t *testing.T) {
	server := httptest.NewServer(Handler(&fixedSource{}))
	t.Cleanup(server.Close)
	for query, encoding := range map[string]string{"": "", "?patches=true": "gzip"} {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, server.URL+"/api/events"+query, http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Accept-Encoding", "gzip")
		resp, err := http.DefaultClient.Do(req)
		if err != nil || resp.Header.Get("Content-Encoding") != encoding {
			t.Fatalf("%q: %v, %v", query, resp, err)
		}
		t.Cleanup(func() { _ = resp.Body.Close() })
		body := resp.Body
		if encoding != "" {
			if body, err = gzip.NewReader(body); err != nil {
				t.Fatal(err)
			}
		}
		if start, err := bufio.NewReader(body).ReadString('{'); err != nil || !strings.Contains(start, "event: snapshot") {
			t.Errorf("%q starts with %q, %v", query, start, err)
		}
	}
}
