package preload

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
)

type files map[string]string

func (f files) read(name string) ([]byte, bool) {
	body, ok := f[name]
	return []byte(body), ok
}

func (f files) analyze() *Startup {
	return Analyze([]byte(f["index.html"]), slices.Sorted(maps.Keys(f)), f.read)
}

func frontend() files {
	return files{
		"index.html":               `<html><head><script type="module" src="./assets/index-00000000.js"></script></head><body></body></html>`,
		"assets/index-00000000.js": "import(`./main-11111111.js`)",
		"assets/main-11111111.js": `import{a}from"./vendor-a-22222222.js";import"./i18n-33333333.js";import("./GraphView-44444444.js");` +
			`import("./Dialog-55555555.js");import("./load3d-66666666.js");import("./releaseStore-77777777.js");get("/node_replacements")`,
		"assets/vendor-a-22222222.js":     `import("./core-88888888.js")`,
		"assets/i18n-33333333.js":         `import("./main-french00.js");import("./main-german00.js")`,
		"assets/GraphView-44444444.js":    `import"./main-11111111.js"`,
		"assets/load3d-66666666.js":       `import"./three-99999999.js"`,
		"assets/three-99999999.js":        strings.Repeat(" ", maxSmall),
		"assets/releaseStore-77777777.js": "", "assets/Dialog-55555555.js": "", "assets/core-88888888.js": "", "assets/main-french00.js": "", "assets/main-german00.js": "",
		"assets/main-aaaaaaaa.css":   `url(../fonts/normal.woff2) url(../fonts/italic.woff2) url(./missing.woff2)`,
		"assets/Dialog-bbbbbbbb.css": "", "fonts/normal.woff2": "", "fonts/italic.woff2": "", "scripts/app.js": "",
	}
}

func hints(page []byte) (out []string) {
	for _, m := range regexp.MustCompile(`<link [^>]* href="([^"]*)">`).FindAllSubmatch(page, -1) {
		out = append(out, string(m[1]))
	}
	return out
}

func TestPageHintsOnlyWhatStartUpLoads(t *testing.T) {
	f := frontend()
	page := f.analyze().Page(nil, f.read)
	want := []string{
		"./fonts/normal.woff2", "./assets/main-aaaaaaaa.css", "./assets/main-11111111.js", "./assets/vendor-a-22222222.js",
		"./assets/i18n-33333333.js", "./assets/GraphView-44444444.js", "./assets/releaseStore-77777777.js",
	}
	if got := hints(page); !slices.Equal(got, want) {
		t.Errorf("hints = %q, want %q", got, want)
	}
	for route, want := range map[string]int{"api/object_info": 1, "api/node_replacements": 1, "api/global_subgraphs": 0, "dir=workflows": 1} {
		if got := strings.Count(string(page), route); got != want {
			t.Errorf("%s is planned %d times, want %d", route, got, want)
		}
	}
	if rest := regexp.MustCompile(`(?s)<template>.*?</script>`).ReplaceAllString(string(page), ""); rest != f["index.html"] {
		t.Errorf("the page itself changed: %s", rest)
	}
}

func TestUnfamiliarPageIsUnchanged(t *testing.T) {
	for _, index := range []string{"", "<head></head>", `<script src="./assets/index-00000000.js"></script>`} {
		f := frontend()
		f["index.html"] = index
		if got := string(f.analyze().Page([]string{"/scripts/app.js"}, f.read)); got != index {
			t.Errorf("%q became %q", index, got)
		}
	}
}

func TestExtensionsAreHintedWithTheirImports(t *testing.T) {
	f := frontend()
	f["extensions/My Pack/a.js"] = `import { app } from '../../scripts/app.js'; import "/scripts/app.js"; import "./gone.js"; import "./a.js";
		import "//other.example/b.js"; import "https://other.example/b.js"; import("./lazy.js"); export * from "../../kit/b.js"`
	f["extensions/My Pack/lazy.js"], f["kit/b.js"], f["other.example/b.js"], f[`extensions/p/"><b>.js`] = "", "", "", ""
	page := f.analyze().Page([]string{"/extensions/My%20Pack/a.js", `/extensions/p/"><b>.js`}, f.read)
	got := slices.DeleteFunc(hints(page), func(s string) bool { return strings.Contains(s, "assets/") || strings.Contains(s, "fonts/") })
	want := []string{"./extensions/My%20Pack/a.js", "./extensions/p/&#34;&gt;&lt;b&gt;.js", "./scripts/app.js", "/scripts/app.js", "./kit/b.js"}
	if !slices.Equal(got, want) {
		t.Errorf("hints = %q, want %q", got, want)
	}
}

func TestWalkIsBounded(t *testing.T) {
	n := 0
	endless := Reader(func(string) ([]byte, bool) { return fmt.Appendf(nil, `import "./%d.js"`, n), true })
	endless.walk([]string{"a.js"}, nil, func(string, []byte, []string) { n++ })
	if n != maxModules {
		t.Errorf("visited %d modules, want %d", n, maxModules)
	}
}

func TestImportsAreFoundAmongNoise(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	noise := []string{".js", `"`, "'", "`", "(", "import", "from", "./", " ", "\n", "x", "\xff"}
	forms := []string{"import%s", "import {a} from %s", "export*from%s", "import(%s)", "import( %s )", "load(%s)", "Array.from(%s)"}
	for range 2000 {
		var source strings.Builder
		for range random.IntN(20) {
			source.WriteString(noise[random.IntN(len(noise))])
		}
		imports([]byte(source.String())) // must not panic
		form, quote := random.IntN(len(forms)), noise[1+random.IntN(3)]
		source.WriteString(";" + fmt.Sprintf(forms[form], quote+"../wanted.js"+quote))
		static, dynamic := imports([]byte(source.String()))
		if slices.Contains(static, "../wanted.js") != (form < 3) || slices.Contains(dynamic, "../wanted.js") != (form == 3 || form == 4) {
			t.Fatalf("%q: static %q, dynamic %q", source.String(), static, dynamic)
		}
	}
}

func TestPrefetchScript(t *testing.T) {
	node, err := exec.LookPath("node")
	if err != nil {
		t.Skip("node is not installed")
	}
	if out, err := exec.CommandContext(t.Context(), node, "testdata/prefetch.test.mjs").CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
