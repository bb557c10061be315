package desk

import (
	"path"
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
			if _, cache := files().Find(m[1]); cache != static.Immutable {
				t.Errorf("%s names %s, which is missing or lacks the digest", name, m[1])
			}
		}
		if p.title == "" {
			t.Errorf("%s has no title", name)
		}
	}
	for _, name := range []string{"film", "help"} {
		all := ui.Modules("desk/js/pages/" + name + ".js")
		if len(all) < 5 {
			t.Errorf("%s has %d modules", name, len(all))
		}
		for _, at := range all {
			body, _ := ui.File(at)
			for _, m := range names.FindAllStringSubmatch(string(body), -1) {
				next := path.Join(path.Dir(at), m[2])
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

// A gateway serves 100 requests of a connection at a time, so more would cost a round trip.
func TestPagesLoadInOneRoundTrip(t *testing.T) {
	for name := range pages {
		body := string(write(name))
		if links, sheets := strings.Count(body, "<link "), strings.Count(body, `rel="stylesheet"`); links > 100 || sheets != 1 {
			t.Errorf("%s has %d links, of which %d are stylesheets", name, links, sheets)
		}
	}
}
