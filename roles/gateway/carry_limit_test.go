package gateway_test

import (
	"fmt"
	"strings"
	"testing"
)

// A large workflow is streamed from its blob, and is rewritten on the way.
func TestLargeWorkflowIsRewrittenAndResumes(t *testing.T) {
	w := open(t, options{visited: true})
	w.upload(ann, "/upload/image", part{"image", "what?.png", "image"}).want(t, 200)
	flow := fmt.Sprintf(`{"a":"what?.png","x":%q,"what?.png":["what?.png"]}`, strings.Repeat("x", 300<<10))
	w.post(ann, "/userdata/workflows%2Flarge.json", flow).want(t, 200)
	want := strings.NewReplacer(`:"what?.png"`, `:"what_.png"`, `["what?.png"]`, `["what_.png"]`).Replace(flow)
	if got := w.carried(ann, "")["ComfyUI/user/default/workflows/large.json"]; got != want {
		t.Errorf("the exported workflow has %d bytes and starts with %.40q", len(got), got)
	}
	whole := w.get(ann, "/workshop/takes/home.zip").want(t, 200)
	rest := w.ask(ask{user: ann, target: "/workshop/takes/home.zip", header: []string{"Range: bytes=100000-", "If-Range: " + whole.header.Get("Etag")}}).want(t, 206)
	if rest.body != whole.body[100000:] {
		t.Error("the resumed download has other bytes")
	}
}

func TestExportsThatSendNothingHoldNoSlot(t *testing.T) {
	w := open(t, options{visited: true})
	const home = "/workshop/takes/home.zip"
	etag := w.get(ann, home).want(t, 200).header.Get("Etag")
	for range 4 {
		w.get(ann, home+"?check=1").want(t, 200)
		w.get(ann, home+"?only=none").want(t, 404)
		w.ask(ask{user: ann, target: home, header: []string{"If-None-Match: " + etag}}).want(t, 304)
		w.ask(ask{user: ann, target: home, header: []string{"Range: bytes=99999999-"}}).want(t, 416)
	}
}
