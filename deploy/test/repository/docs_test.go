package repository_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// documents are all .md files of the repository, by path.
func documents(t *testing.T) map[string]string {
	t.Helper()
	out := map[string]string{}
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && (d.Name() == ".git" || d.Name() == ".cache" || d.Name() == "bin" || d.Name() == "dist") {
			return filepath.SkipDir
		}
		if strings.HasSuffix(path, ".md") {
			raw, err := os.ReadFile(path)
			out[path] = string(raw)
			return err
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if len(out) < 2 {
		t.Fatalf("found only %d documents", len(out))
	}
	return out
}

func TestDocumentsBeginWithTheirHeader(t *testing.T) {
	// Two trailing spaces make Markdown render each header line on its own line.
	head := regexp.MustCompile(`\A\*\*Project Name:\*\* ComfyuME {2}
\*\*Project Desc:\*\* ComfyUI Multi-User Workshop Platform {2}
\*\*Project Started:\*\* 2026-01-02 {2}
\*\*Repository:\*\* github\.com/ahelme/comfyume {2}
\*\*Domain:\*\* comfy\.ahelme\.net {2}
\*\*Doc Created:\*\* \d{4}-\d\d-\d\d {2}
\*\*Doc Updated:\*\* \d{4}-\d\d-\d\d
`)
	boast := regexp.MustCompile(`(?i)production[- ]ready|blazing|seamless|state[- ]of[- ]the[- ]art|\bsuccessfully\b`)
	for path, text := range documents(t) {
		if !head.MatchString(text) {
			t.Errorf("%s does not begin with the seven header lines", path)
		}
		if m := boast.FindString(text); m != "" {
			t.Errorf("%s boasts: %q", path, m)
		}
	}
}

func TestDocumentsNameRealMakeTargets(t *testing.T) {
	raw, err := os.ReadFile(root + "/Makefile")
	if err != nil {
		t.Fatal(err)
	}
	target := regexp.MustCompile("(?m)(?:^    |`)make ([a-z-]+)")
	for path, text := range documents(t) {
		for _, m := range target.FindAllStringSubmatch(text, -1) {
			if !regexp.MustCompile(`(?m)^` + m[1] + `:`).Match(raw) {
				t.Errorf("%s names make %s, which the Makefile does not have", path, m[1])
			}
		}
	}
}

// TestDocumentsNameRealFiles: a source that a document names, from the repository's root or
// from the document's own folder, is there. What has to be touched to add something moves
// with the code.
func TestDocumentsNameRealFiles(t *testing.T) {
	source := regexp.MustCompile("`([a-z][a-zA-Z0-9_/-]*/[a-zA-Z0-9_-]+\\.(?:go|js))`")
	named := 0
	for path, text := range documents(t) {
		for _, m := range source.FindAllStringSubmatch(text, -1) {
			named++
			_, fromRoot := os.Stat(filepath.Join(root, m[1]))
			_, fromHere := os.Stat(filepath.Join(filepath.Dir(path), m[1]))
			if fromRoot != nil && fromHere != nil {
				t.Errorf("%s names %s, which is not there", path, m[1])
			}
		}
	}
	if named < 10 {
		t.Errorf("only %d sources are named", named)
	}
}
