package install

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"
)

func TestGitRequirementForms(t *testing.T) {
	for line, want := range map[string]string{
		"git+https://github.com/a/b.git\r\n":                                "https://github.com/a/b.git||||",
		"-e git+https://github.com/a/b@v1.2#egg=b[gpu] # a comment":         "https://github.com/a/b|v1.2||[gpu]|",
		"b[x] @ git+https://github.com/a/b@fix/one#subdirectory=python/lib": "https://github.com/a/b|fix/one|python/lib|[x]|",
		"b@git+ssh://git@github.com/a/b ; sys_platform == 'linux'":          "ssh://git@github.com/a/b||||; sys_platform == 'linux'",
		"git+https://github.com/a/b@--upload-pack=x":                        "",
		"git+https://github.com/a/b#subdirectory=../..":                     "",
		"# git+https://github.com/a/b":                                      "",
		"b @ https://example.net/b.whl":                                     "",
		"gitpython":                                                         "",
	} {
		got := ""
		if r, ok := parseGitRequirement(line); ok {
			got = strings.Join([]string{r.Link, r.Ref, r.subdirectory, r.extras, r.marker}, "|")
		}
		if got != want {
			t.Errorf("%q: got %q, want %q", line, got, want)
		}
	}
}

func TestGitRequirementsAreSafeAndReadTheSameTwice(t *testing.T) {
	parts := []string{"/a", "@", "-", "#", " ", "subdirectory=", "../", "&", "egg=", "[x]", ";", "%2e", "%0a", "\n", "b"}
	accepted := 0
	for seed := range uint64(5000) {
		random, line := rand.New(rand.NewPCG(seed, 1)), "git+https://host/"
		for range random.IntN(8) {
			line += parts[random.IntN(len(parts))]
		}
		r, ok := parseGitRequirement(line)
		if !ok {
			continue
		}
		accepted++
		again, _ := parseGitRequirement(r.Line) // GPU machines parse the stored line.
		if again != r || strings.HasPrefix(r.Ref, "-") || !filepath.IsLocal("./"+r.subdirectory) || strings.Contains(r.Link+r.extras+r.marker, "\n") {
			t.Fatalf("seed %d: %q gives %+v, then %+v", seed, line, r, again)
		}
	}
	if accepted < 500 {
		t.Errorf("only %d lines were accepted", accepted)
	}
}

func TestOnlyInstalledPyTorchLibrariesAreFixed(t *testing.T) {
	for have, want := range map[string]string{
		"numpy==2":                      "[]",
		"torch==2.9.0 torchvision==0.2": "[torch torchaudio torchvision]",
		"pytorch-triton-rocm==3.5":      "[triton]",
		"tritonclient==2":               "[]",
	} {
		if got := fmt.Sprint(fixedLibraries(strings.Fields(have))); got != want {
			t.Errorf("%s: got %s, want %s", have, got, want)
		}
	}
	const want = "[[torchaudio<=2.16.0 --torch-backend=cu130] [torchaudio<=2.16.0 --torch-backend=cpu]]"
	if got := fmt.Sprint(torchaudioBuilds("2.16.0+cu130")); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
