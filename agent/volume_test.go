package agent

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/hub/hubtest"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/cluster/weights/weightstest"
)

func TestOnlyTheInstructorsOwnRequestChangesAnOriginal(t *testing.T) {
	hers, linked := weightstest.Noise(1, 5001), weightstest.Noise(2, 7001)
	id, huggingFace, civitai := catalogue.ID{Folder: "loras", Name: "grain.safetensors"}, hubtest.New(t), hubtest.New(t)
	huggingFace.Repositories = map[string]hubtest.Repository{"org/repo": {Revisions: map[string]map[string][]byte{"main": {id.Name: linked}}}}
	link := huggingFace.URL + "/org/repo/resolve/main/" + id.Name
	inVirtualTime(t, func(s *shop) {
		t, w := s.t, startHubWorkshop(s, huggingFace, civitai)
		path, alias := filepath.Join(w.folder, id.String()), catalogue.ID{Folder: "loras", Name: "alias.safetensors"}
		if err := errors.Join(os.Mkdir(filepath.Dir(path), 0o755), os.WriteFile(path, hers, 0o644), os.Symlink(path, filepath.Join(w.folder, alias.String()))); err != nil {
			t.Fatal(err)
		}
		w.add(catalogue.Model{ID: alias, Templates: []string{"video"}})
		step := func(verb, link, refusal string, want []byte) {
			t.Helper()
			time.Sleep(10 * time.Second)
			_, err := w.models[w.leader().name].Do(cluster.ActedBy(t.Context(), "admin"), status.ModelAction{Verb: verb, Names: []string{id.String()}, Link: link})
			if (err == nil) != (refusal == "") || err != nil && !strings.Contains(err.Error(), refusal) {
				t.Fatalf("%s: got %v, want %q", verb, err, refusal)
			}
			time.Sleep(10 * time.Second)
			w.has(id, want)
		}
		w.await(id, status.ModelUnverified, "")
		step("rm", "", "alias.safetensors is in use, and may be a link", hers)
		for _, answer := range []string{"rm", "fetch"} {
			request := w.leader().Core.Machine.Catalogue().Model(id)
			request.Link, request.AskedBy, request.Size = link, "user001", int64(len(linked))
			w.add(request)
			step(answer, "", "", hers)
			if row := w.leader().Core.Machine.Catalogue().Model(id); row.Replace != 0 || answer == "rm" && row.AskedBy != "" {
				t.Errorf("after %s, the row is %+v", answer, row)
			}
		}
		step("accept", "", "", hers)
		w.await(id, status.ModelVerified, "")
		step("fetch", link, "", linked)
	})
}
