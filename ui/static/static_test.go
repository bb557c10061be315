package static_test

import (
	"bytes"
	"compress/gzip"
	"io"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/ui/static"
)

func set(name, body string) *static.Set {
	return static.New(map[string][]byte{"js/app.js": []byte("app"), name: []byte(body)})
}

func TestDigestCoversNamesAndContents(t *testing.T) {
	dir := set("a.css", "one").Dir()
	if again := set("a.css", "one").Dir(); again != dir {
		t.Errorf("the same files are in %s and %s", dir, again)
	}
	if set("a.css", "two").Dir() == dir || set("b.css", "one").Dir() == dir {
		t.Error("a changed set kept its digest")
	}
}

func TestOnlyTheMatchingDigestIsImmutable(t *testing.T) {
	old, current := set("a.css", "one"), set("a.css", "two")
	for name, want := range map[string]string{
		current.Dir() + "a.css": static.Immutable,
		"a.css":                 static.Revalidate,
		old.Dir() + "a.css":     static.NoStore,
	} {
		if f, got := current.Find(name); f == nil || string(f.Body) != "two" || got != want {
			t.Errorf("%s: %v with %q, want %q", name, f, got, want)
		}
	}
}

func TestFindAcceptsNoOtherAddress(t *testing.T) {
	s := set("a.css", "one")
	parts := []string{s.Dir(), "v/0123456789abcdef/", "v/", "../", "/", "js/", "a.css", "app.js"}
	random := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		var b strings.Builder
		for range random.IntN(4) {
			b.WriteString(parts[random.IntN(len(parts))])
		}
		name, exists := b.String(), false
		for _, dir := range []string{"", parts[0], parts[1]} {
			exists = exists || name == dir+"a.css" || name == dir+"js/app.js"
		}
		f, cache := s.Find(name)
		if (f != nil) != exists || (cache == static.Immutable) != (exists && strings.HasPrefix(name, s.Dir())) {
			t.Fatalf("%q: %v with %q", name, f, cache)
		}
	}
}

func TestGzip(t *testing.T) {
	body := bytes.Repeat([]byte("text "), 100)
	z, err := gzip.NewReader(bytes.NewReader(static.NewFile("a.js", body).Gzip()))
	if err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(z); err != nil || !bytes.Equal(got, body) {
		t.Errorf("decompressed to %q: %v", got, err)
	}
	if static.NewFile("a.js", []byte("x")).Gzip() != nil {
		t.Error("a file that grows was compressed")
	}
	for header, want := range map[string]bool{"br, gzip": true, "GZIP;q=0.5": true, "gzip; q=0": false, "br": false, "": false} {
		if static.AcceptsGzip(header) != want {
			t.Errorf("AcceptsGzip(%q) is not %v", header, want)
		}
	}
}
