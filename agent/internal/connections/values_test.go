package connections

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/state"
)

func TestPastedValuesEqualCleanOnes(t *testing.T) {
	random := rand.New(rand.NewPCG(52, 3))
	pick := func(options ...string) string { return options[random.IntN(len(options))] }
	space := func() string { return pick("", "", " ", "\t", "\n", "\r\n", "\u00a0", " \u200b ") }
	quote := func(s string) string {
		return fmt.Sprintf(pick("%s", `"%s"`, "'%s'", "“%s”", "‘%s’", "`%s`", `" %s "`, `%s"`), s)
	}
	for range 5000 {
		var token strings.Builder
		for range 8 + random.IntN(40) {
			token.WriteString(pick("A", "Z", "Q", "7", "_", "a", "/", "+", "-"))
		}
		want := pick(token.String(), token.String()+"=", token.String()+"==", "ABCDEFG=", "https://example.test/a?KEY=b", "/mnt/Film school/ann's backups")
		cut := random.IntN(len(want))
		pasted := want[:cut] + pick("", "\u200b", "\u200d", "\u2060", "\ufeff", "\u00ad") + want[cut:]
		pasted = pick("", "KEY=", "HF_TOKEN=", "export R2_SECRET_ACCESS_KEY=", "export token=", "VERDA_CLIENT_ID = ") + quote(pasted)
		pasted = pick("", "\ufeff") + space() + quote(pasted) + space()
		if got := Clean(pasted); got != want || Clean(want) != want {
			t.Fatalf("Clean(%q) = %q, want %q", pasted, got, want)
		}
	}
}

func storageKind() Kind {
	bucket := map[string]string{"place": "bucket"}
	return Kind{Name: "storage", Title: "Storage", Fields: []Field{
		{Name: "place", Label: "Place", Choices: []Choice{{Value: "folder"}, {Value: "bucket"}}},
		{Name: "path", Label: "Path", When: map[string]string{"place": "folder"}},
		{Name: "address", Label: "Address", Address: true, When: bucket},
		{Name: "key", Label: "Key", Secret: true, When: bucket},
		{Name: "hook", Label: "Hook", Secret: true, Address: true, Optional: true, When: bucket},
		{Name: "note", Label: "Note", Optional: true},
	}}
}

func TestStoredSecretsAreOnlyReusedForTheSameAddress(t *testing.T) {
	k := storageKind()
	stored := Values{"place": "bucket", "address": "https://a.test", "key": "old-key", "hook": "https://a.test/hook"}
	for name, c := range map[string]struct {
		entered, want Values
		refusal       string
	}{
		"blank keeps":          {entered: Values{"place": "bucket", "address": " https://a.test ", "key": `""`}, want: stored},
		"new address":          {entered: Values{"place": "bucket", "address": "https://b.test"}, refusal: "enter “Key” again"},
		"new secret address":   {entered: Values{"place": "bucket", "address": "https://a.test", "hook": "https://b.test"}, refusal: "enter “Key” again"},
		"optional is dropped":  {entered: Values{"place": "bucket", "address": "https://b.test", "key": "new"}, want: Values{"place": "bucket", "address": "https://b.test", "key": "new"}},
		"hidden is dropped":    {entered: Values{"place": "folder", "path": "/b", "key": "new", "other": "x"}, want: Values{"place": "folder", "path": "/b"}},
		"missing":              {entered: Values{"place": "folder"}, refusal: "“Path” is required"},
		"unknown choice":       {entered: Values{"place": "tape"}, refusal: "options for “Place”"},
		"too long":             {entered: Values{"place": "folder", "path": strings.Repeat("a", maxValue+1)}, refusal: "too long"},
		"two lines":            {entered: Values{"place": "folder", "path": "a\nb"}, refusal: "single line"},
		"password in the open": {entered: Values{"place": "bucket", "address": "https://ann:pw@a.test", "key": "k"}, refusal: "not encrypted"},
	} {
		got, err := k.resolve(c.entered, stored)
		if !maps.Equal(got, c.want) || (err == nil) != (c.refusal == "") || !strings.Contains(fmt.Sprint(err), c.refusal) {
			t.Errorf("%s: got %v, %v; want %v, %q", name, got, err, c.want, c.refusal)
		}
	}
}

func TestScrubHidesEscapedSecrets(t *testing.T) {
	k, key := storageKind(), `p@ss "word"/1`
	v := Values{"address": "https://a.test", "key": key, "hook": "https://b.test/T1/topic?auth=abc"}
	got := k.scrub(fmt.Sprintf("%s %s %q %s; POST /T1/topic auth=abc at https://a.test", key, url.QueryEscape(key), key, v["hook"]), v)
	if want := `[hidden] [hidden] "[hidden]" [hidden]; POST /[hidden] [hidden] at https://a.test`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestSecretsAreBoundToTheirConnectionAndAddress(t *testing.T) {
	k, ring := storageKind(), &keyring{path: filepath.Join(t.TempDir(), KeyFile)}
	want := Values{"address": "https://a.test", "key": "planted-secret", "undeclared": "planted-too"}
	row, err := ring.seal(&k, want)
	if err != nil || strings.Contains(fmt.Sprintf("%v %s", row.Public, row.Sealed), "planted") {
		t.Fatalf("sealed as %+v: %v", row, err)
	}
	if got, err := ring.open(row); err != nil || !maps.Equal(got, want) {
		t.Errorf("opened as %v: %v", got, err)
	}
	for name, change := range map[string]func(*state.Connection){
		"name": func(c *state.Connection) { c.Name = "other" },
		"address": func(c *state.Connection) {
			c.Public = []state.ConnectionValue{{Field: "address", Value: "https://b.test"}}
		},
		"key ID":  func(c *state.Connection) { c.KeyID = "unknown" },
		"length":  func(c *state.Connection) { c.Sealed = c.Sealed[:5] },
		"content": func(c *state.Connection) { c.Sealed = slices.Clone(c.Sealed); c.Sealed[15] ^= 1 },
	} {
		changed := row
		change(&changed)
		if got, err := ring.open(changed); err == nil || got["key"] != "" {
			t.Errorf("with another %s: %v, %v", name, got, err)
		}
	}
}

func TestKeyFileIsPrivateAndSurvivesDamage(t *testing.T) {
	dir := t.TempDir()
	ring := &keyring{path: filepath.Join(dir, KeyFile)}
	id, err := ring.current()
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(ring.path, []byte("abcd\n\x00not a key"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := ImportKeys(dir, bytes.Repeat([]byte("ab"), keySize)); err != nil {
		t.Fatal(err)
	}
	if added, err := ring.merge(nil); !added || err != nil {
		t.Fatalf("loading an imported key: %t, %v", added, err)
	}
	restarted := &keyring{path: ring.path}
	if _, err := restarted.merge(nil); err != nil || len(restarted.keys) != 2 || restarted.get(id) == nil {
		t.Errorf("%d keys after a restart: %v", len(restarted.keys), err)
	}
	if info, err := os.Stat(ring.path); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the file: %v, %v", info, err)
	}
}
