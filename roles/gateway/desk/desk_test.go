package desk

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/ui"
	"github.com/ahelme/comfyume/ui/static"
)

// What a page names is there, and what it imports is what the other module exports: a
// browser shows an empty page for one wrong word.
func TestPagesAreWhole(t *testing.T) {
	names := regexp.MustCompile(`(?ms)^(?:import|export) \{([^}]*)\} from "(\..+?)";`)
	exports := regexp.MustCompile(`(?m)^export (?:async )?(?:const|let|function|class)\*? ([\w$]+)|^export \{([^}]*)\}`)
	for name, p := range pages {
		for _, m := range regexp.MustCompile(`(?:href|src)="ui/([^"]+)"`).FindAllStringSubmatch(string(write(name)), -1) {
			if _, cache := ui.DeskFiles().Find(m[1]); cache != static.Immutable {
				t.Errorf("%s names %s, which is missing or lacks the digest", name, m[1])
			}
		}
		if p.title == "" {
			t.Errorf("%s has no title", name)
		}
	}
	for _, name := range []string{"film", "help"} {
		all := modules("desk/js/pages/" + name + ".js")
		if len(all) < 5 {
			t.Errorf("%s has %d modules", name, len(all))
		}
		for _, at := range all {
			body, _ := ui.File(at)
			for _, m := range names.FindAllStringSubmatch(string(body), -1) {
				next := beside(at, m[2])
				from, _ := ui.File(next)
				var has []string
				for _, e := range exports.FindAllStringSubmatch(string(from), -1) {
					has = append(has, e[1])
					for one := range strings.SplitSeq(e[2], ",") {
						_, as, renamed := strings.Cut(one, " as ")
						if !renamed {
							as = one
						}
						has = append(has, strings.TrimSpace(as))
					}
				}
				for one := range strings.SplitSeq(m[1], ",") {
					if one, _, _ = strings.Cut(strings.TrimSpace(one), " as "); one != "" && !slices.Contains(has, one) {
						t.Errorf("%s wants %s of %s, which has %v", at, one, next, has)
					}
				}
			}
		}
	}
}

// The formatter wraps long imports, and those modules must be preloaded too.
func TestWrappedImportsAreFound(t *testing.T) {
	found := imported.FindAllStringSubmatch("import { a } from \"./a.js\";\nimport {\n  b,\n} from \"./b.js\";\n", -1)
	if len(found) != 2 || found[1][1] != "./b.js" {
		t.Errorf("found %q", found)
	}
}
