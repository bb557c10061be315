package manual

import (
	"html"
	"io/fs"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/deploy"
	"github.com/ahelme/comfyume/ui"
)

func open(t *testing.T, e *edition, query string) (body, mediaType string) {
	t.Helper()
	values, err := url.ParseQuery(query)
	if err != nil {
		t.Fatal(err)
	}
	raw, mediaType := e.open(values, nil)
	return string(raw), mediaType
}

func captures(pattern, text string) (found []string) {
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		found = append(found, html.UnescapeString(m[1]))
	}
	return found
}

func isPage(body string) bool { return strings.Contains(body, `aria-current="page"`) }

// crawl follows every link and image from the home page and from search results, as a browser would.
func crawl(t *testing.T, e *edition) (pages map[string]string) {
	t.Helper()
	pages = map[string]string{}
	for _, start := range []string{"", "q=take"} {
		pages[start], _ = open(t, e, start)
	}
	links := 0
	for todo := []string{"", "q=take"}; len(todo) > 0; todo = todo[1:] {
		from := todo[0]
		for _, href := range captures(`href="([^"]*)"`, pages[from]) {
			if strings.HasPrefix(href, "https://") || strings.HasPrefix(href, "http://") {
				continue
			}
			links++
			address, inHelp := strings.CutPrefix(href, e.Address+"?")
			query, id, hasID := strings.Cut(address, "#")
			if _, seen := pages[query]; !seen {
				pages[query], _ = open(t, e, query)
				todo = append(todo, query)
			}
			if !inHelp || !isPage(pages[query]) || hasID && !strings.Contains(pages[query], ` id="`+id+`"`) {
				t.Errorf("%q has a dead link to %s", from, href)
			}
		}
		for _, src := range captures(`<img src="([^"]*)"`, pages[from]) {
			if _, mediaType := open(t, e, strings.TrimPrefix(src, "help?")); !strings.HasPrefix(mediaType, "image/") {
				t.Errorf("%q lacks the image %s", from, src)
			}
		}
		if strings.Contains(pages[from], "Doc Created") {
			t.Errorf("%q shows the header lines", from)
		}
	}
	t.Logf("%d pages, %d links, %d images", len(e.Pages), links, len(e.images))
	return pages
}

func TestEveryLinkAndImageResolvesForEachAudience(t *testing.T) {
	for _, c := range []struct {
		edition       *edition
		shown, hidden []string
	}{
		{participantEdition(), []string{"participant", "cut", "sharing", "export"}, []string{"readme", "recovery", "during-class", "changelog", "architecture"}},
		{staffEdition(), []string{"participant", "troubleshooting", "recovery", "commands", "changelog"}, []string{"architecture", "develop", "testing"}},
	} {
		pages := crawl(t, c.edition)
		for _, topic := range c.shown {
			if pages["topic="+topic] == "" {
				t.Errorf("%s doesn't lead to %s", c.edition.Address, topic)
			}
		}
		for _, topic := range c.hidden {
			if body, _ := open(t, c.edition, "topic="+topic); isPage(body) || Text(topic) == "" {
				t.Errorf("%s shows %s, or there is no such page", c.edition.Address, topic)
			}
		}
	}
	for _, name := range []string{"dashboard.jpg", "../recovery.md", "guide/recovery.md", ""} {
		if body, _ := open(t, participantEdition(), "image="+name); body != "" {
			t.Errorf("a participant gets the file %q", name)
		}
	}
}

func TestEveryPageIsListedUnderItsOwnTopic(t *testing.T) {
	files := map[string]string{}
	for _, page := range contents() {
		files[page.Topic] = page.file
	}
	err := fs.WalkDir(deploy.Manual, ".", func(file string, _ fs.DirEntry, err error) error {
		if path.Ext(file) == ".md" && files[topicOf(file)] != file {
			t.Errorf("%s is not in the index, or shares its name with another page", file)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestEveryHelpButtonAndProblemOpensItsSection(t *testing.T) {
	script := func(name string) string {
		body, _ := ui.File(name)
		return string(body)
	}
	dashboard := slices.DeleteFunc(captures(`\{ key: "(\w+)"`, script("assets/js/pages.js")), func(key string) bool { return key == "help" })
	desk := captures(`\["\w+", "\w+", "(\w+)"\]`, script("desk/js/parts/frame.js"))
	if len(dashboard) < 10 || len(desk) < 4 {
		t.Fatalf("found only the pages %v and %v", dashboard, desk)
	}
	unmapped := 0
	for _, kind := range condition.All() {
		if sectionFor(kind.Code, true) != strings.ReplaceAll(kind.Code, "-", " ") {
			dashboard = append(dashboard, kind.Code)
			continue
		}
		unmapped++
		if body, _ := open(t, staffEdition(), "for="+kind.Code); !strings.Contains(body, "Search results") {
			t.Errorf("topics.go has no section for %s, and a search finds none", kind.Code)
		}
	}
	t.Logf("%d of %d problems open a search", unmapped, len(condition.All()))
	releasedAnchors := []string{"first", "privacy", "red", "waiting", "saved", "apps", "programs"}
	for e, names := range map[*edition][]string{
		staffEdition():       dashboard,
		participantEdition(): slices.Concat(desk, []string{"files", "access", "comfyui"}, releasedAnchors),
	} {
		for _, name := range names {
			target := sectionFor(name, e.Staff)
			body, _ := open(t, e, "for="+name)
			id := captures(`data-section="([^"]*)"`, body)[0]
			if !isPage(body) || strings.Contains(target, "#") && !strings.Contains(body, ` id="`+id+`"`) {
				t.Errorf("topics.go sends %s to %s, which %s lacks", name, target, e.Address)
			}
		}
	}
}

func TestInstructorsHelpOpensOnRunningACourse(t *testing.T) {
	for _, query := range []string{"", "for=class", "for=checklist"} {
		if body, _ := open(t, staffEdition(), query); !strings.Contains(body, ">Running a course</h1>") || strings.Contains(body, "topic=formats") {
			t.Errorf("%q opens another page, or lists a developers' page", query)
		}
	}
}

func TestReleasedAddressesOfMovedPagesStillOpen(t *testing.T) {
	for topic, heading := range map[string]string{
		"after-class": "Shut down rented machines", "connections": "Check connections",
		"overnight-renders": "Overnight renders", "formats": "State folder",
		"archives": "What is removed", "own-comfyui": "Attach to a running ComfyUI", "results": "Companion files",
	} {
		if body, _ := open(t, staffEdition(), "topic="+topic); !isPage(body) || !strings.Contains(body, ">"+heading+"</h") {
			t.Errorf("topic=%s doesn't open a page with %q", topic, heading)
		}
		if !strings.Contains(Text(topic+".md"), "# "+heading+"\n") {
			t.Errorf("help %s.md doesn't print %q", topic, heading)
		}
	}
	if body, _ := open(t, participantEdition(), "topic=results"); !strings.Contains(body, ">Companion files</h") {
		t.Error("topic=results doesn't open for participants")
	}
}

func TestQuestionIsEscaped(t *testing.T) {
	body, _ := open(t, participantEdition(), "q="+url.QueryEscape(`"><xyzzy>`))
	if strings.Contains(body, "<xyzzy") || !strings.Contains(body, "No results") {
		t.Errorf("got %s", body)
	}
}

func TestPlainTextKeepsCommandsAndNamesLinks(t *testing.T) {
	command := "       sh " + strings.Repeat("long **word** ", 10) + "\n"
	got := plain("1. **Copy** the [kit](../backup.md#set-up) " + strings.Repeat("word ", 12) + "end.\n\n" + command)
	want := "1. Copy the kit (see backup.md)" + strings.Repeat(" word", 9) + "\n   word word word end.\n\n" + command
	if got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
