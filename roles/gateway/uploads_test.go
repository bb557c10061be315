package gateway_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/gateway"
	"github.com/ahelme/comfyume/roles/gateway/uploads"
)

type begun struct {
	ID   string
	Have int
}

func (w *world) beginUpload(u cluster.User, name string, size int) (b begun) {
	w.t.Helper()
	w.post(u, "/workshop/uploads", fmt.Sprintf(`{"name":%q,"size":%d}`, name, size)).want(w.t, 200).json(w.t, &b)
	return b
}

func partOf(u cluster.User, id string, at int, body string) ask {
	return ask{user: u, method: "PUT", target: fmt.Sprintf("/workshop/uploads/%s?at=%d", id, at), body: body}
}

func TestUploadGoesOnAfterTheGatewayDiedInAPart(t *testing.T) {
	dir, film := t.TempDir(), strings.Repeat("frame 7", uploads.Part/7+99)
	first, rest := film[:uploads.Part], film[uploads.Part:]
	w := open(t, options{visited: true, uploads: dir})
	id := w.beginUpload(ann, `C:\clips\..\A001.mov`, len(film)).ID
	w.ask(partOf(ann, id, 0, "short")).want(t, 400)
	w.ask(partOf(ann, id, 0, first)).want(t, 200)
	w.ask(partOf(ann, id, 0, "its answer was lost")).want(t, 200)
	w.post(ann, "/workshop/uploads/"+id+"/finish", "").want(t, 409)
	for _, theirs := range []string{id, "..%2F" + string(ann) + "%2F" + id} {
		w.ask(partOf(bob, theirs, uploads.Part, rest))
		w.post(bob, "/workshop/uploads/"+theirs+"/cancel", "")
	}
	if got := w.beginUpload(ann, "A001.mov", len(film)); got != (begun{id, uploads.Part}) {
		t.Fatalf("after bob's tries it stands at %+v", got)
	}
	if err := os.Truncate(filepath.Join(dir, string(ann), id, "bytes"), uploads.Part+5); err != nil {
		t.Fatal(err)
	}

	open(t, options{visited: true, uploads: dir}).ask(partOf(ann, id, uploads.Part, rest)).want(t, 404) // another ann
	w.reopen(t, func(c *gateway.Config) { c.UploadDir = dir })
	w.ask(partOf(ann, id, w.beginUpload(ann, "A001.mov", len(film)).Have, rest)).want(t, 200)
	w.get(ann, "/view?type=input&filename=A001.mov").want(t, 404)
	for range 2 { // its first answer was lost
		w.post(ann, "/workshop/uploads/"+id+"/finish", "").want(t, 200)
	}
	if w.get(ann, "/view?type=input&filename=A001.mov").want(t, 200).body != film {
		t.Error("it is another file")
	}
	if left, _ := os.ReadDir(filepath.Join(dir, string(ann))); len(left) > 0 {
		t.Errorf("%v is left", left)
	}
}

func TestUnfinishedUploadsAreBoundedAndGo(t *testing.T) {
	dir := t.TempDir()
	w := open(t, options{visited: true, uploads: dir})
	for body, status := range map[string]int{`{"name":"..","size":1}`: 400, `{"name":"a"}`: 400, `{"name":"a","size":9000000000000000000}`: 413} {
		w.post(ann, "/workshop/uploads", body).want(t, status)
	}
	if a := w.post(ann, "/workshop/uploads", `{"name":"a","size":11000000000}`); !strings.Contains(a.body, "upload limit of 10 GB") {
		t.Errorf("the refusal does not name the limit: %s", a.body)
	}
	var id string
	for i := range uploads.MaxUnfinished {
		id = w.beginUpload(ann, fmt.Sprint(i), 1).ID
	}
	w.post(ann, "/workshop/uploads", `{"name":"more","size":1}`).want(t, 429)
	if err := os.Chtimes(filepath.Join(dir, string(ann), id, "bytes"), time.Time{}, time.Now().Add(-uploads.KeptFor)); err != nil {
		t.Fatal(err)
	}
	open(t, options{uploads: dir}).until("the old one has gone, and only that", func() bool {
		left, _ := os.ReadDir(filepath.Join(dir, string(ann)))
		return len(left) == uploads.MaxUnfinished-1
	})
}
