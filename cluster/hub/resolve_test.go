package hub_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/hub"
	"github.com/ahelme/comfyume/cluster/hub/hubtest"
	"github.com/ahelme/comfyume/cluster/weights/weightstest"
)

// services has files whose content says which one they are.
func services(t *testing.T) *hubtest.Server {
	type revisions = map[string]map[string][]byte
	file := func(id int, name, kind string, metadata map[string]string) hubtest.File {
		return hubtest.File{ID: id, Name: name, Type: kind, Metadata: metadata, Data: fmt.Append(nil, "file ", id)}
	}
	fp := func(fp string) map[string]string {
		return map[string]string{"format": "SafeTensor", "size": "pruned", "fp": fp}
	}
	quant := func(q string) map[string]string { return map[string]string{"format": "GGUF", "quantType": q} }
	s := hubtest.New(t)
	s.Token = "secret"
	s.Repositories = map[string]hubtest.Repository{
		"org/one": {Tags: []string{"lora"}, Revisions: revisions{
			"main":      {"grain.safetensors": []byte("grain"), "grain.ckpt": nil, "training_args.bin": nil},
			"refs/pr/3": {"grain v2.safetensors": []byte("proposed")},
		}},
		"org/many":  {Revisions: revisions{"main": {"split/vae/v.safetensors": []byte("vae"), "split/unet/a.gguf": []byte("a"), "split/unet/b.gguf": []byte("b"), "top.pth": []byte("top")}}},
		"org/empty": {Revisions: revisions{"main": {}}},
	}
	s.Models = []hubtest.Model{
		{ID: 5, Type: "LORA", Versions: []hubtest.Version{
			{ID: 8, Files: []hubtest.File{file(80, "grain-2.safetensors", "Model", fp("fp16")), file(81, "grain-2.pt", "Model", nil), file(82, "data.zip", "Training Data", nil)}},
			{ID: 7, Files: []hubtest.File{file(70, "grain-1.safetensors", "Model", fp("fp16"))}},
			{ID: 6, RequireAuth: true, Files: []hubtest.File{file(60, "early.safetensors", "Model", nil)}},
		}},
		{ID: 2, Type: "Checkpoint", Versions: []hubtest.Version{{ID: 9, Files: []hubtest.File{
			file(90, "film.safetensors", "Model", fp("fp16")), file(91, "film.safetensors", "Model", fp("fp32")),
			file(92, "film.gguf", "Model", quant("Q4_0")), file(93, "film.gguf", "Model", quant("Q8_0")), file(94, "film-vae.safetensors", "VAE", nil),
		}}}},
	}
	return s
}

func TestBrowserLinksLeadToTheirFile(t *testing.T) {
	s := services(t)
	for _, c := range []struct{ link, given, want, content string }{
		{"/org/one", "/", "loras/grain.safetensors", "grain"},
		{"/org/one/tree/main", "vae/mine", "vae/mine.safetensors", "grain"},
		{"/org/one/blob/main/grain.safetensors", "/", "loras/grain.safetensors", "grain"},
		{"/org/one/resolve/main/grain.safetensors?download=true&utm_source=letter", "/", "loras/grain.safetensors", "grain"},
		{"/org/one/tree/refs%2Fpr%2F3", "/", "loras/grain v2.safetensors", "proposed"},
		{"/org/one/resolve/refs/pr/3/grain%20v2.safetensors", "/", "loras/grain v2.safetensors", "proposed"},
		{"/org/many/tree/main/split/vae", "/", "vae/v.safetensors", "vae"},
		{"/org/many?show_file_info=split/unet/b.gguf", "/", "diffusion_models/b.gguf", "b"},
		{"/org/many", "/a.gguf", "diffusion_models/a.gguf", "a"},
		{"/models/5", "/", "loras/grain-2.safetensors", "file 80"},
		{"/models/5/grain", "/grain-1.safetensors", "loras/grain-1.safetensors", "file 70"},
		{"/models/5/grain?modelVersionId=7", "/", "loras/grain-1.safetensors", "file 70"},
		{"/model-versions/7", "/", "loras/grain-1.safetensors", "file 70"},
		{"/api/download/models/7", "/", "loras/grain-1.safetensors", "file 70"},
		{"/api/download/models/7?type=Model&format=SafeTensor&token=abc", "/", "loras/grain-1.safetensors", "file 70"},
		{"/api/download/models/9", "/", "checkpoints/film.safetensors", "file 90"},
		{"/api/download/models/9?type=Model&format=SafeTensor&size=pruned&fp=fp32", "/", "checkpoints/film.safetensors", "file 91"},
		{"/api/download/models/9?type=Model&format=GGUF&quantType=Q8_0", "/", "diffusion_models/film.gguf", "file 93"},
		{"/api/download/models/9?type=VAE", "/", "vae/film-vae.safetensors", "file 94"},
		{"/api/download/models/9?fileId=92", "unet/x.gguf", "unet/x.gguf", "file 92"},
	} {
		client, before := hub.New(nil), s.Downloads.Load()
		folder, name, _ := strings.Cut(c.given, "/")
		f, err := client.Resolve(t.Context(), hub.Link{URL: s.URL + c.link, Near: true}, catalogue.ID{Folder: folder, Name: name})
		if err != nil || f.Folder+"/"+f.Name != c.want || f.Latest != (c.link == "/models/5") || s.Downloads.Load() != before {
			t.Errorf("%s: %+v, %v after %d downloads; want %s", c.link, f, err, s.Downloads.Load()-before, c.want)
			continue
		}
		facts, err := client.Look(t.Context(), hub.Link{URL: f.Link, Near: true})
		if err != nil || string(facts.SHA256) != weightstest.Sum([]byte(c.content)) {
			t.Errorf("%s: %+v, %v", c.link, facts, err)
			continue
		}
		if got, err := readRange(t, client, hub.LinkOf(catalogue.Model{Link: f.Link, Facts: facts}), facts.Size); got != c.content {
			t.Errorf("%s downloads %q, %v; want %q", c.link, got, err, c.content)
		}
	}
}

func readRange(t *testing.T, c *hub.Client, l hub.Link, size int64) (string, error) {
	body, _, err := c.Range(t.Context(), l, size, 0, size)
	if err != nil {
		return "", err
	}
	got, err := io.ReadAll(body)
	return string(got), errors.Join(err, body.Close())
}

func TestUnclearLinksSayWhatToCopy(t *testing.T) {
	s := services(t)
	for link, want := range map[string]string{
		"/org/many":                       "This page has 4 model files: split/unet/a.gguf, split/unet/b.gguf, split/vae/v.safetensors and 1 more. Open the one you want",
		"/models/2":                       "film.safetensors (pruned fp16), film.safetensors (pruned fp32), film.gguf (Q4_0) and 1 more. On that page, right-click",
		"/org/empty":                      "no model file to download. " + hub.WhichLink,
		"/blog/2026/post":                 "opens a web page, not a model file. " + hub.WhichLink,
		"/file/d/abc/view?usp=sharing":    "Google Drive",
		"/org/many/blob/main/top.pth":     "Choose a folder",
		"/api/download/models/404":        "was not found",
		"/api/download/models/9?fileId=1": "was not found",
	} {
		_, err := hub.New(nil).Resolve(t.Context(), hub.Link{URL: s.URL + link, Near: true}, catalogue.ID{})
		if cluster.CodeOf(err) != cluster.Invalid || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v; want %q", link, err, want)
		}
	}
}

func TestOtherServersLinksStayAsTheyAre(t *testing.T) {
	at := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/api/") && !strings.HasPrefix(r.URL.Path, "/api/download/") {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		if r.URL.Path != "/unnamed" {
			w.Header().Set("Content-Disposition", `attachment; filename="..\\../offered.safetensors"`)
		}
		_, _ = w.Write(make([]byte, 9))
	})
	for link, want := range map[string]string{
		"/files/1": "offered.safetensors", "/models/5": "offered.safetensors", "/api/download/models/7": "offered.safetensors",
		"/models/5/a.safetensors": "a.safetensors", "/org/repo/blob/main/a.safetensors": "a.safetensors", "/unnamed": "",
	} {
		f, err := hub.New(nil).Resolve(t.Context(), hub.Link{URL: at + link, Near: true}, catalogue.ID{Folder: "loras"})
		if f.Name != want || want != "" && f.Link != at+link || want == "" && !strings.Contains(fmt.Sprint(err), "Enter a file name") {
			t.Errorf("%s: %+v, %v", link, f, err)
		}
	}
}

func TestResolvingAParticipantsLinkReachesNothingPrivate(t *testing.T) {
	inside := serve(t, func(http.ResponseWriter, *http.Request) { t.Error("a private address was reached") })
	for _, link := range []string{"/org/repo", "/org/repo/tree/main", "/models/5", "/models/5?modelVersionId=7", "/api/download/models/7", "/unnamed"} {
		l := hub.LinkOf(catalogue.Model{Link: inside + link, AskedBy: "ann"})
		if _, err := hub.New(nil).Resolve(t.Context(), l, catalogue.ID{}); !strings.Contains(fmt.Sprint(err), "private or local address") {
			t.Errorf("Resolve(%s): %v", link, err)
		}
		if _, err := hub.New(nil).Look(t.Context(), l); !errors.Is(err, catalogue.Inward) {
			t.Errorf("Look(%s): %v", link, err)
		}
	}
}

func TestCivitaiSignInIsKnownWithoutADownload(t *testing.T) {
	s := services(t)
	c := hub.New(map[string]string{s.URL: s.Token})
	for tokens, want := range map[bool]error{false: catalogue.Gated, true: nil} {
		if _, err := c.Look(t.Context(), hub.Link{URL: s.URL + "/api/download/models/6", Near: true, Tokens: tokens}); !errors.Is(err, want) || s.Downloads.Load() > 0 {
			t.Errorf("tokens %v: %v after %d downloads", tokens, err, s.Downloads.Load())
		}
	}
}

func TestEachTokenHasItsOwnOrigins(t *testing.T) {
	want := "map[https://civitai.com:c https://civitai.green:c https://civitai.red:c https://hf.co:h https://huggingface.co:h]"
	if got := fmt.Sprint(hub.Tokens("h", "c")); got != want {
		t.Errorf("got %s", got)
	}
}
