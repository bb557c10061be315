package agent

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/hub/hubtest"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/cluster/weights/weightstest"
	"github.com/ahelme/comfyume/roles/backup/s3test"
)

func TestModelsComeFromTheBucketBeforeTheirLinks(t *testing.T) {
	file := func(seed byte) []byte { return weightstest.Noise(seed, 3<<19) }
	cases := []struct {
		name             string
		inBucket, atLink []byte
		source, note     string
	}{
		{"both", file(1), file(1), "(bucket)", "In your model bucket."},
		{"only there + é", file(2), nil, "(bucket)", "In your model bucket."},
		{"absent", nil, file(3), "(link)", "Not in your model bucket, so downloads fall back"},
		{"short", file(4)[:5000], file(4), "(link)", "has the wrong size, so downloads fall back"},
		{"other", file(5), file(6), "(link)", "checksum does not match), so downloads fall back"},
		{"refused", file(7), file(7), "(link)", "last download from your model bucket failed"},
	}
	huggingFace, civitai := hubtest.New(t), hubtest.New(t)
	account := &s3test.Account{ReadOnly: true, Skew: time.Until(time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC))} // where virtual time starts
	account.Start(t)
	linked := map[string][]byte{}
	for _, c := range cases {
		if linked[c.name+".safetensors"] = c.atLink; c.inBucket != nil {
			account.Put("vault/loras/"+c.name+".safetensors", c.inBucket)
		}
	}
	huggingFace.Repositories = map[string]hubtest.Repository{"org/repo": {Revisions: map[string]map[string][]byte{"main": linked}}}
	var ranges atomic.Int64
	address := serveWithoutKeepAlive(t, func(w http.ResponseWriter, r *http.Request) {
		expired := r.Header.Get("Range") != "" && ranges.Add(1) == 2
		if expired || strings.Contains(r.URL.Path, "refused") {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		account.ServeHTTP(w, r)
	})
	inVirtualTime(t, func(s *shop) {
		t, w := s.t, startHubWorkshop(s, huggingFace, civitai)
		w.post("save", "model-bucket", map[string]string{"address": address, "bucket": account.Bucket, "prefix": "vault", "key_id": account.KeyID, "secret": account.Secret})
		do := func(a status.ModelAction) status.Model {
			all, err := w.models[w.leader().name].Do(cluster.ActedBy(t.Context(), "admin"), a)
			if err != nil {
				t.Fatal(err)
			}
			return all.Models[0]
		}
		for _, c := range cases {
			id := catalogue.ID{Folder: "loras", Name: c.name + ".safetensors"}
			action, state, want := status.ModelAction{Verb: "fetch", Names: []string{id.String()}}, status.ModelUnverified, c.inBucket
			if c.atLink != nil {
				action.Link, state, want = huggingFace.URL+"/org/repo/resolve/main/"+id.Name, status.ModelVerified, c.atLink
			}
			do(action)
			w.await(id, state, "")
			w.has(id, want)
			if w.logs.contains(`"model downloaded" component=models model=`+id.String()+" from=(link)") != (c.source == "(link)") {
				t.Errorf("%s didn't come from %s", id, c.source)
			}
			if err := w.gpu.Client.Call(t.Context(), w.leader().Self.ID, "models/sign-bucket", id, nil); cluster.CodeOf(err) != cluster.Forbidden {
				t.Errorf("an address for %s, which the machine already has: %v", id, err)
			}
		}
		time.Sleep(5 * time.Second)
		w.leader().kill()
		time.Sleep(time.Minute)
		for _, c := range cases {
			if m := do(status.ModelAction{Verb: "show", Names: []string{c.name}}); !strings.Contains(m.BucketNote, c.note) {
				t.Errorf("%s has the note %q, want %q", c.name, m.BucketNote, c.note)
			}
		}
		w.post("disconnect", "model-bucket", nil)
		time.Sleep(5 * time.Second)
		for _, row := range w.leader().Core.Machine.Catalogue().Models() {
			if row.UsesBucket() {
				t.Errorf("%s still relies on the disconnected bucket", row.ID)
			}
		}
		w.checkSecrets(account.Secret)
	})
}

// serveWithoutKeepAlive leaves no idle connection, which would stop virtual time.
func serveWithoutKeepAlive(t *testing.T, handler http.HandlerFunc) string {
	t.Helper()
	server := httptest.NewServer(handler)
	server.Config.SetKeepAlivesEnabled(false)
	t.Cleanup(server.Close)
	return server.URL
}
