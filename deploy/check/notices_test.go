package main

import (
	"strings"
	"testing"
	"testing/fstest"
)

func TestNoticesCoverShippedModules(t *testing.T) {
	text, err := thirdPartyNotices("../..")
	if err != nil {
		t.Fatal(err)
	}
	for part, want := range map[string]bool{
		"= Go: LICENSE": true, "= tailscale.com v": true, "Mozilla Public License": true, "lib/LICENSE.aom": true,
		"lib/LICENSE.libheif": true, "lib/LICENSE.libde265": true, "= github.com/chromedp": false,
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
