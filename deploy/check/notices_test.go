package main

import (
	"os"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"
)

func TestNoticesCoverShippedModules(t *testing.T) {
	t.Setenv("GOFLAGS", "") // as in a plain go test
	text, err := thirdPartyNotices("../..")
	if err != nil {
		t.Fatal(err)
	}
	for part, want := range map[string]bool{
		"= Go: LICENSE": true, "= tailscale.com v": true, "Mozilla Public License": true, "lib/LICENSE.aom": true,
		"lib/LICENSE.libheif": true, "lib/LICENSE.libde265": true, noticesPreamble: true, "= github.com/chromedp": false,
	} {
		if strings.Contains(text, part) != want {
			t.Errorf("the notices contain %q: %t", part, !want)
		}
	}
}

func TestModuleWithoutALicenceIsRefused(t *testing.T) {
	if _, err := moduleNotices("example", fstest.MapFS{"license.go": {}, "testdata/LICENSE": {}}); err == nil {
		t.Error("it was accepted")
	}
}

func TestLGPLNoticeNamesTheSourcesOfTheModuleInUse(t *testing.T) {
	// Listing the package downloads its module, which a build without tags doesn't need.
	listed, err := output("go", "list", "-tags=nodynamic", "-f", "{{with .Module}}{{.Path}}@{{.Version}} {{.Dir}}{{end}}", "github.com/gen2brain/heic")
	if err != nil {
		t.Fatal(err)
	}
	module, dir, _ := strings.Cut(strings.TrimSpace(listed), " ")
	if !strings.Contains(noticesPreamble, module+" ") {
		t.Fatalf("the notice doesn't name %s: read its build recipe, and update noticesPreamble", module)
	}
	recipe, err := os.ReadFile(dir + "/lib/Makefile")
	if err != nil {
		t.Fatal(err)
	}
	clones := regexp.MustCompile(`git clone -b \$\((\w+)\) .* (https://\S+)`).FindAllStringSubmatch(string(recipe), -1)
	if len(clones) != 2 {
		t.Fatalf("the recipe clones %q, want two libraries", clones)
	}
	for _, clone := range clones {
		tag := regexp.MustCompile(clone[1] + ` = (\S+)`).FindStringSubmatch(string(recipe))
		if tag == nil || !strings.Contains(noticesPreamble, clone[2]+" "+tag[1]+"\n") {
			t.Errorf("the notice doesn't name %s at %q", clone[2], tag)
		}
	}
}
