package gateway_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/gateway"
	"github.com/ahelme/comfyume/roles/gateway/live"
)

// behind is the table of a gateway that has been cut off since its first entry.
type behind struct{}

func (behind) At() (string, uint64)                { return "history", 1 }
func (behind) Await(context.Context, uint64) error { return errors.New("nobody tells it anything") }
func (behind) Newest(context.Context) error        { return errors.New("nobody tells it anything") }

// asks is a gateway's copy of the table that hears of nothing until it asks.
type asks struct {
	behind
	hear func()
}

func (a asks) Newest(context.Context) error { a.hear(); return nil }

// TestGatewayThatIsBehindDoesNotRefuse: a picture that was uploaded at the other
// gateway a moment ago is not there yet, and the job that needs it is not wrong.
func TestGatewayThatIsBehindDoesNotRefuse(t *testing.T) {
	w := open(t, options{visited: true, replica: behind{}})
	load := `{"prompt":{"1":{"class_type":"LoadImage","inputs":{"image":"just_uploaded.png"}},"9":{"class_type":"SaveImage","inputs":{"images":["1",0],"filename_prefix":"x"}}}}`
	for _, c := range []struct {
		seen   string
		status int
	}{{"history.1", 400}, {"history.7", 503}, {"another.7", 400}} {
		a := w.ask(ask{user: ann, method: "POST", target: "/prompt", body: load, header: []string{"Cookie: comfyume_at=" + c.seen}})
		if a.status != c.status {
			t.Errorf("a browser that has seen %s is answered %d: %s", c.seen, a.status, a.body)
		}
	}
	a := w.ask(ask{user: ann, target: "/userdata/nothing.json", header: []string{"Cookie: comfyume_at=history.7"}})
	if a.status != 404 || a.header.Get("Comfyume-Stale") == "" {
		t.Errorf("reading is answered %d, stale %q", a.status, a.header.Get("Comfyume-Stale"))
	}
}

// TestDocumentDeletedElsewhereCanBeMade: that a document is there already is for the
// log to say, not for the copy of a gateway that has not heard of its end.
func TestDocumentDeletedElsewhereCanBeMade(t *testing.T) {
	w := open(t, options{visited: true, templates: folder(t, map[string]string{"t.json": `{"nodes":[]}`, "u.json": `{"nodes":[]}`})})
	at := func(name string) string { return "/api/userdata/workflows%2F" + name }
	big := strings.Repeat("x", files.MaxInline+1)
	for _, name := range []string{"own.json", "big.json"} {
		w.post(ann, at(name), "{}").want(t, 200)
	}
	m := state.New(slog.New(slog.DiscardHandler))
	w.log.replay(m)
	o := *w
	o.reopen(t, func(c *gateway.Config) {
		c.Tables, c.Watch, c.Replica = m, func() live.Watcher { return m.Watch() }, asks{hear: func() { w.log.replay(m) }}
	})
	for _, name := range []string{"own.json", "big.json", "t.json", "u.json"} {
		w.ask(ask{user: ann, method: "DELETE", target: at(name)}).want(t, 204)
	}
	o.post(ann, at("own.json")+"?overwrite=false", "{}").want(t, 200)
	o.post(ann, at("big.json")+"?overwrite=false", big).want(t, 200)
	o.post(ann, at("t.json")+"?overwrite=false", "{}").want(t, 200)
	o.post(ann, at("own.json")+"/move/workflows%2Fu.json?overwrite=false", "").want(t, 200)
	for _, name := range []string{"big.json", "t.json", "u.json"} {
		o.post(ann, at(name)+"?overwrite=false", "{}").want(t, 409)
	}
}

// TestCutOffGatewayDoesNotSayThatATemplateStands: it cannot know, and says so.
func TestCutOffGatewayDoesNotSayThatATemplateStands(t *testing.T) {
	w := open(t, options{visited: true, replica: behind{}, templates: folder(t, map[string]string{"t.json": `{"nodes":[]}`})})
	at := "/api/userdata/workflows%2Ft.json"
	if a, now := w.post(ann, at+"?overwrite=false", "{}").want(t, 503), w.get(ann, at).want(t, 200); !strings.Contains(a.body, "Nothing was changed") || now.body != `{"nodes":[]}` {
		t.Errorf("%s, and there stands %s", a.body, now.body)
	}
}
