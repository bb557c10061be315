package repository_test

import (
	"go/version"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func readText(t *testing.T, path string) string {
	t.Helper()
	raw, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(raw)
}

func TestGoVersionIsDeclaredOnce(t *testing.T) {
	images := regexp.MustCompile(`golang:(1\.\d+\.\d+)-`).FindAllStringSubmatch(readText(t, root+"/Dockerfile"), -1)
	if len(images) != 1 {
		t.Fatalf("the Dockerfile declares %q, want one exact version", images)
	}
	declared := images[0][1]

	readers := []string{root + "/deploy/install.sh", root + "/.github/actions/setup-go/action.yml"}
	for _, path := range readers {
		cmd := exec.Command("sh", "-c", regexp.MustCompile(`sed -n '.*' Dockerfile`).FindString(readText(t, path)))
		cmd.Dir = root
		if got, err := cmd.Output(); err != nil || strings.TrimPrefix(string(got), "version=") != declared+"\n" {
			t.Errorf("%s reads %q from the Dockerfile, want %s: %v", path, got, declared, err)
		}
	}
	workflows, err := filepath.Glob(root + "/.github/workflows/*.yml")
	if err != nil || len(workflows) == 0 {
		t.Fatalf("found no workflows: %v", err)
	}
	for _, path := range workflows {
		if text := readText(t, path); strings.Contains(text, "go-version") || !strings.Contains(text, "uses: ./.github/actions/setup-go") {
			t.Errorf("%s must set up Go with .github/actions/setup-go", path)
		}
	}

	for _, dir := range []string{"", "/deploy/lint", "/deploy/s3test"} {
		text := readText(t, root+dir+"/go.mod")
		minimum := regexp.MustCompile(`(?m)^go (\S+)`).FindStringSubmatch(text)[1]
		if version.Compare("go"+minimum, "go"+declared) > 0 {
			t.Errorf(".%s/go.mod needs Go %s, but the Dockerfile declares %s", dir, minimum, declared)
		}
		if strings.Contains(text, "\ntoolchain ") {
			t.Errorf(".%s/go.mod names a toolchain, which an older Go would download", dir)
		}
	}
}

// The module path is also the address of v1's repository, which doesn't contain this code.
func TestNothingIsDownloadedFromTheModulePath(t *testing.T) {
	texts := documents(t)
	texts["install.sh"] = readText(t, root+"/deploy/install.sh")
	download := regexp.MustCompile(`(https://|go (install|get|run) )github\.com/ahelme/comfyume\b`)
	for path, text := range texts {
		if found := download.FindString(text); found != "" {
			t.Errorf("%s refers to %s", path, found)
		}
	}
}

func TestReadmeCopiesTheSourceAsTheTestedPageDoes(t *testing.T) {
	command := regexp.MustCompile(`    tar .*\\\n.*\n`).FindString(readText(t, root+"/deploy/guide/first-deployment.md"))
	if command == "" || !strings.Contains(readText(t, root+"/README.md"), command) {
		t.Errorf("the README lacks First deployment's command %q", command)
	}
}
