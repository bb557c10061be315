package repository_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	markdownLink    = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	markdownHeading = regexp.MustCompile(`(?m)^#+ (.*)$`)
	notInAnchor     = regexp.MustCompile(`[^\pL\pN _-]`)
)

// hasAnchor reports whether a heading of the document has this anchor, by GitHub's rules.
func hasAnchor(document, anchor string) bool {
	for _, heading := range markdownHeading.FindAllStringSubmatch(document, -1) {
		if strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(heading[1]), ""), " ", "-") == anchor {
			return true
		}
	}
	return false
}

func TestDocumentLinksResolve(t *testing.T) {
	all := documents(t)
	for path, text := range all {
		for _, link := range markdownLink.FindAllStringSubmatch(text, -1) {
			if strings.Contains(link[1], "://") {
				continue
			}
			file, anchor, _ := strings.Cut(link[1], "#")
			target := path
			if file != "" {
				target = filepath.Join(filepath.Dir(path), file)
			}
			if _, err := os.Stat(target); err != nil {
				t.Errorf("%s links to %s, which does not exist", path, link[1])
			} else if anchor != "" && !hasAnchor(all[target], anchor) {
				t.Errorf("%s links to %s, but that page has no such heading", path, link[1])
			}
		}
	}
}

func TestManualIndexListsEveryPage(t *testing.T) {
	all := documents(t)
	index := all[root+"/deploy/guide/README.md"]
	for path := range all {
		page, inManual := strings.CutPrefix(path, root+"/deploy/guide/")
		if inManual && page != "README.md" && !strings.Contains(index, "]("+page+")") {
			t.Errorf("the manual's index does not link to %s", page)
		}
	}
}
