package hub_test

import (
	"fmt"
	"math/rand/v2"
	"net/url"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/hub"
)

func TestPastedLinksAreCleaned(t *testing.T) {
	const repo, civitai = "https://huggingface.co/org/repo", "https://civitai.com"
	for link, want := range map[string]string{
		"hf.co/org/repo/blob/main/a.safetensors":                                  repo + "/resolve/main/a.safetensors",
		"<http://WWW.HuggingFace.co/org/repo/raw/main/a.safetensors>":             repo + "/resolve/main/a.safetensors",
		repo + "/blob/refs%2Fpr%2F3/vae/a.safetensors":                            repo + "/resolve/refs%2Fpr%2F3/vae/a.safetensors",
		repo + "/resolve/refs/pr/3/a.safetensors?download=true":                   repo + "/resolve/refs%2Fpr%2F3/a.safetensors",
		repo + "/resolve/main/blob/a.safetensors":                                 repo + "/resolve/main/blob/a.safetensors",
		repo + "?show_file_info=a+b.safetensors":                                  repo + "/resolve/main/a%20b.safetensors",
		repo + "/tree/v2/vae?show_file_info=vae%2Fa.gguf":                         repo + "/resolve/v2/vae/a.gguf",
		repo + "?show_file_info=../../other/repo/a.gguf":                          repo,
		repo + "?library=diffusers#usage":                                         repo,
		"https://huggingface.co/gpt2/blob/main/a.safetensors":                     "https://huggingface.co/gpt2/resolve/main/a.safetensors",
		"https://huggingface.co/datasets/org/repo/blob/main/a.pt":                 "https://huggingface.co/datasets/org/repo/resolve/main/a.pt",
		civitai + "/models/5/grain?modelVersionId=7&dialog=commentThread":         civitai + "/models/5?modelVersionId=7",
		"https://civitai.red/api/download/models/7?type=Model&quantType=Q8_0":     "https://civitai.red/api/download/models/7?quantType=Q8_0&type=Model",
		"https://example.net/org/repo/blob/main/a.safetensors?utm_source=letter":  "https://example.net/org/repo/blob/main/a.safetensors",
		"https://www.dropbox.com/s/abc/a.safetensors?dl=1":                        "https://www.dropbox.com/s/abc/a.safetensors?dl=1",
		civitai + "/models/5/" + strings.Repeat("long-", 99) + "?fbclid=IwAR0abc": civitai + "/models/5",
	} {
		if got, err := hub.Clean(link); got != want {
			t.Errorf("Clean(%s) = %q, %v; want %q", link, got, err, want)
		}
	}
}

func TestRefusedLinksGetTheirOwnReason(t *testing.T) {
	for link, want := range map[string]string{
		"https://drive.google.com/file/d/abc/view?usp=sharing":             "Google Drive",
		"https://drive.google.com/uc?export=download&id=abc":               "Google Drive",
		"https://www.dropbox.com/scl/fi/abc/a.safetensors?rlkey=abc&dl=1":  "Dropbox",
		"https://cas-bridge.xethub.hf.co/a/b?X-Amz-Signature=abc&Expires=": "contains a password or signature",
		"https://huggingface.co/org/repo/resolve/main/a.gguf?__sign=abc":   "contains a password or signature",
		"https://example.net/a.safetensors?id=abc":                         "Remove the question mark",
		"https://example.net/a.safetensors?dl=1;abc":                       "Remove the question mark",
		"grain.safetensors": "not a valid download link",
	} {
		if _, err := hub.Clean(link); cluster.CodeOf(err) != cluster.Invalid || !strings.Contains(fmt.Sprint(err), want) || strings.Contains(fmt.Sprint(err), "abc") {
			t.Errorf("Clean(%s): %v; want %q", link, err, want)
		}
	}
}

func pick(r *rand.Rand, from ...string) string { return from[r.IntN(len(from))] }

func TestEverySpellingOfAFileGivesOneLink(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		revision := pick(r, "main", "v1.0", "refs/pr/12", "feature/x")
		file := pick(r, "", "split files/", "blob/", "resolve/main/") + pick(r, "grain", "a+b", "100%", "été (2)", "what?", "#1") + ".safetensors"
		escaped, spelled := (&url.URL{Path: file}).EscapedPath(), url.PathEscape(revision)
		want := "https://huggingface.co/org/re.po/resolve/" + spelled + "/" + escaped
		if revision == "refs/pr/12" {
			spelled = pick(r, spelled, revision)
		}
		link := pick(r, "https://", "http://", "") + pick(r, "huggingface.co", "hf.co", "www.huggingface.co", "HuggingFace.co") + "/org/re.po/" +
			pick(r, "blob/"+spelled+"/"+escaped+"?", "resolve/"+spelled+"/"+escaped+"?", "tree/"+spelled+"?show_file_info="+url.QueryEscape(file)+"&") +
			pick(r, "", "download=true", "utm_source=a&utm_medium=b", "fbclid=1", "not-for-all-audiences=true", "token=hf_1") + pick(r, "", "#top", " \n")
		if got, err := hub.Clean(link); got != want || hub.IsPage(got) || !hub.Lasts(got) {
			t.Fatalf("Clean(%q) = %q, %v; want the file %q", link, got, err, want)
		}
	}
}

func TestCleaningIsStableAndKeepsNoSecret(t *testing.T) {
	const secret = "hunter2"
	r, accepted := rand.New(rand.NewPCG(3, 4)), 0
	for range 10000 {
		link := pick(r, "https://", "https://", "http://", "", "ftp://", "https://me:"+secret+"@") +
			pick(r, "huggingface.co", "hf.co", "civitai.com", "civitai.green", "example.net", "example.net:8080", "[2001:db8::1]", "huggingface.co.example.net", "")
		for range r.IntN(7) {
			link += "/" + pick(r, "org", "repo", "models", "5", "blob", "tree", "resolve", "main", "refs/pr/1", "api/download/models/7", "datasets", "a.gguf", "..", "", "%2F", "%zz", "a b", "é")
		}
		for i := range r.IntN(4) {
			link += "?&&"[i:i+1] + pick(r, "type=Model", "modelVersionId=7", "show_file_info=a.gguf", "utm_id=1", "=", "%", pick(r, "token=", "Token=", "api_key=", "sig=", "x=", "", "fp=1;key=")+secret)
		}
		link += pick(r, "", "", "#"+secret)
		got, err := hub.Clean(link)
		if strings.Contains(fmt.Sprint(got, err), secret) || err != nil && (got != "" || cluster.CodeOf(err) != cluster.Invalid) {
			t.Fatalf("Clean(%q) = %q, %v", link, got, err)
		}
		if err != nil {
			continue
		}
		accepted++
		if again, err := hub.Clean(got); again != got {
			t.Fatalf("%q becomes %q, and then %q, %v", link, got, again, err)
		}
		if strings.Contains(link, "example.net") != strings.Contains(got, "example.net") {
			t.Fatalf("%q has moved to another host: %q", link, got)
		}
	}
	if accepted < 1000 {
		t.Errorf("only %d links were accepted", accepted)
	}
}
