package delta_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/delta"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/handlertest"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

type response struct {
	Version string
	Patch   json.RawMessage
}

func serving(e *delta.Encoder, body string) func(*web.Call) {
	return e.Handler(func(c *web.Call) { c.Compressed([]byte(body)) })
}

func get(t *testing.T, e *delta.Encoder, u cluster.User, version, body string) response {
	t.Helper()
	return handlertest.Decode[response](t, handlertest.NewRequest(t, u, "GET /?delta="+version, "").Serve(serving(e, body), 200))
}

func TestPatchHasOnlyTheDifference(t *testing.T) {
	for _, tt := range []struct{ before, after, want string }{
		{`{"a":[1]}`, `{"a":[1]}`, `{}`},
		{`[1,2,3]`, `[0,1,2,3]`, `{"items":[{"value":0},{"copy":[0,3]}]}`},
		{`[1,2,3,4]`, `[3,4,1,1]`, `{"items":[{"copy":[2,4]},{"copy":[0,1]},{"copy":[0,1]}]}`},
		{`[1]`, `[]`, `{"items":[]}`},
		{`{"a":{"b":1,"c":2},"d":3}`, `{"a":{"b":1,"c":null}}`, `{"fields":{"a":{"fields":{"c":{"value":null}}}},"removed":["d"]}`},
		{`{"a":null,"b":[]}`, `{"a":[],"b":{}}`, `{"fields":{"a":{"value":[]},"b":{"value":{}}}}`},
	} {
		e := delta.New()
		if got := get(t, e, "ann", get(t, e, "ann", "", tt.before).Version, tt.after); string(got.Patch) != tt.want {
			t.Errorf("%s to %s: got %s, want %s", tt.before, tt.after, got.Patch, tt.want)
		}
	}
}

func TestUnknownVersionGetsEverything(t *testing.T) {
	e := delta.New()
	version := get(t, e, "ann", "", `{"a":1,"private":2}`).Version
	for name, got := range map[string]response{
		"another user":    get(t, e, "bob", version, `{"a":1}`),
		"another gateway": get(t, delta.New(), "ann", version, `{"a":1}`),
		"malformed":       get(t, e, "ann", "%00?", `{"a":1}`),
	} {
		if string(got.Patch) != `{"value":{"a":1}}` {
			t.Errorf("%s: got %s", name, got.Patch)
		}
	}
}

func TestOtherResponsesAreUnchanged(t *testing.T) {
	e := delta.New()
	if got := handlertest.NewRequest(t, "ann", "GET /", "").Serve(serving(e, `{"a":1}`), 200); got != `{"a":1}` {
		t.Errorf("without the parameter: %s", got)
	}
	refuse := e.Handler(func(c *web.Call) { c.Fail(cluster.Errorf(cluster.NotFound, "No such film.")) })
	if got := handlertest.NewRequest(t, "ann", "GET /?delta=", "").Serve(refuse, 404); strings.Contains(got, "patch") {
		t.Errorf("an error: %s", got)
	}
}

func TestLargePatchIsCompressedOnce(t *testing.T) {
	body := `["` + strings.Repeat("a", 5000) + `"]`
	r := handlertest.NewRequest(t, "ann", "GET /?delta=", "").WithHeader("Accept-Encoding", "gzip")
	r.Serve(serving(delta.New(), body), 200)
	raw, err := r.Response.BodyGunzip()
	handlertest.Check(t, err)
	if got := handlertest.Decode[response](t, string(raw)); string(got.Patch) != `{"value":`+body+`}` {
		t.Errorf("got %.100s", got.Patch)
	}
}
