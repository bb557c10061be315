package staging

import (
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/files"
)

func randomPath(r *rand.Rand) string {
	names := []string{"a", "shot 1", "input", "output", "é漢", "v1.2", "(x)+", "take_7", "$HOME", "^"}
	parts := make([]string, 1+r.IntN(3))
	for i := range parts {
		parts[i] = names[r.IntN(len(names))]
	}
	return strings.Join(parts, "/")
}

func TestEverySpellingResolvesToTheFile(t *testing.T) {
	r := rand.New(rand.NewPCG(28, 1))
	for range 2000 {
		area, name := []string{"input", "output", "temp"}[r.IntN(3)], randomPath(r)+".mp4"
		want := area + "/" + name
		spellings := []string{want, "./" + want, workspaceRoot + "/" + want, name + " [" + area + "]", "../" + want, area + "//x/../" + name}
		if area == "input" {
			spellings = append(spellings, name, "./"+name, workspaceRoot+"/"+name)
		}
		value := spellings[r.IntN(len(spellings))]
		if r.IntN(2) == 0 {
			value = strings.ReplaceAll(value, "/", `\`)
		}
		value = fmt.Sprintf([]string{"%s", `"%s"`, "'%s'", ` "%s" `, "%s\r"}[r.IntN(5)], value)
		if got := Paths(value); !slices.Contains(got, want) {
			t.Fatalf("Paths(%q) = %q, want %q among them", value, got, want)
		}
		if got := Paths(name, area); !slices.Contains(got, want) {
			t.Fatalf("Paths(%q, %q) = %q, want %q among them", name, area, got, want)
		}
	}
}

func TestPathsStayInsideTheWorkspace(t *testing.T) {
	r := rand.New(rand.NewPCG(28, 2))
	tokens := []string{"..", ".", "/", "/", `\`, "input", "output", "models", workspaceRoot, `"`, " [temp]", "*", "%04d", "[z-a]", "[", "\xff", "a", " "}
	resolved := 0
	for range 20000 {
		var value string
		for range r.IntN(8) {
			value += tokens[r.IntN(len(tokens))]
		}
		for _, p := range Paths(value, "output") {
			resolved++
			top, _, _ := strings.Cut(p, "/")
			if p != path.Clean(p) || !files.Area(top).Valid() {
				t.Fatalf("Paths(%q) includes %q", value, p)
			}
			if pattern, prefix := compilePattern(p); pattern != nil && !strings.HasPrefix(p, prefix) {
				t.Fatalf("the pattern %q has the prefix %q", p, prefix)
			}
		}
	}
	if resolved == 0 {
		t.Fatal("no generated string resolved to a path")
	}
}

func TestPatternsMatchOnlyTheirFrames(t *testing.T) {
	r := rand.New(rand.NewPCG(28, 3))
	for range 1000 {
		stem := "input/" + randomPath(r)
		wild := []string{"%04d", "%d", "####", "#", "*", "????", "[0-9]*", "[!a]*"}[r.IntN(8)]
		frame := fmt.Sprintf("%04d", r.IntN(10000))
		pattern, prefix := compilePattern(stem + wild + ".exr")
		if pattern == nil || prefix != stem || !pattern.MatchString(stem+frame+".exr") {
			t.Fatalf("%s%s.exr (%v, prefix %q) does not match frame %s", stem, wild, pattern, prefix, frame)
		}
		for _, other := range []string{stem + frame + ".exr.bak", stem + frame + "xexr", stem + "1/" + frame + ".exr"} {
			if pattern.MatchString(other) {
				t.Fatalf("%s%s.exr matches %q", stem, wild, other)
			}
		}
	}
}
