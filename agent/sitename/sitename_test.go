package sitename_test

import (
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/sitename"
	"github.com/ahelme/comfyume/cluster"
)

// names of a site that has one of each kind.
var names = sitename.Names{
	Domain: func() string { return "comfy.example.net" }, More: []string{"studio.lan"}, Machine: "Mello", Tailnet: "comfyume-mello.tail1234.ts.net",
	Covers: func(name string) bool { return name == "film.example.org" },
}

func TestOwnNamesAreAnswered(t *testing.T) {
	for _, host := range []string{
		"", "127.0.0.1:8800", "192.168.1.20:8800", "[::1]:7180", "[fe80::1%25eth0]:80", "100.64.0.3", "203.0.113.9", "localhost:8800", "LOCALHOST",
		"comfy.example.net", "Comfy.Example.Net.:443", "studio.lan:8800", "mello", "mello.local:8800", "film.example.org",
		"comfyume-mello", "comfyume-mello.tail1234.ts.net", "comfy.example.net, 127.0.0.1",
	} {
		if err := names.Check("", host, ""); err != nil {
			t.Errorf("%q: %v", host, err)
		}
	}
}

// TestForeignNamesAreRefused has names that an attacker may own, and ways to hide
// one behind a name of ours.
func TestForeignNamesAreRefused(t *testing.T) {
	for _, hosts := range [][]string{
		{"evil.example"},
		{"evil.example:8800"},
		{"comfy.example.net.evil.example"},
		{"evil.comfy.example.net"},
		{"xcomfy.example.net"},
		{"127.0.0.1.evil.example"},
		{"localhost.evil.example"},
		{"evil.example", "comfy.example.net"},
		{"127.0.0.1", "evil.example"},
		{"127.0.0.1", "comfy.example.net, evil.example"},
		{"comfyume-mello.evil.example"},
		{"mello.evil.example"},
		{"evil"},
		{"local"},
		{".local"},
		{"ts.net"},
		{"127.0.0.1@evil.example"},
		{"evil.example\\127.0.0.1"},
		{"<script>"},
		{"*"},
	} {
		if err := names.Check("", hosts...); cluster.CodeOf(err) != cluster.Forbidden {
			t.Errorf("%q: %v", hosts, err)
		}
	}
	if err := (sitename.Names{}).Check("", "local"); err == nil {
		t.Error("a site without names answers to one")
	}
}

// TestRefusalHelps: it says what to open, the setting in it works as it stands
// there, and nothing is repeated that is no name.
func TestRefusalHelps(t *testing.T) {
	err := names.Check("https://comfy.example.net/", "studio.example.org:8800")
	for _, want := range []string{"studio.example.org.", "Open https://comfy.example.net/", "--web-names=studio.example.org "} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("%q is missing: %v", want, err)
		}
	}
	more := names
	more.More = []string{"studio.example.org"}
	if err := more.Check("", "studio.example.org:8800"); err != nil {
		t.Errorf("the advice does not work: %v", err)
	}
	if err := names.Check("", `x"><script>`); err == nil || strings.ContainsAny(err.Error(), `<>"`) {
		t.Errorf("%v", err)
	}
}
