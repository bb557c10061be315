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

// Help shows participants only the pages in their section of the index.
func TestParticipantPagesStandAlone(t *testing.T) {
	all := documents(t)
	_, section, _ := strings.Cut(all[root+"/deploy/guide/README.md"], "\n## Participants\n")
	section, _, _ = strings.Cut(section, "\n## ")
	pages := map[string]bool{}
	for _, link := range markdownLink.FindAllStringSubmatch(section, -1) {
		pages[filepath.Join(root, "deploy/guide", link[1])] = true
	}
	if len(pages) == 0 {
		t.Fatal("the index lists no pages for participants")
	}
	forStaff := regexp.MustCompile("[ `]--[a-z]+|[ `]/(etc|var|opt|usr|proc|mnt|tmp)\\b|`make ")
	for path := range pages {
		if found := forStaff.FindString(all[path]); found != "" {
			t.Errorf("%s has a flag, server path or build command: %q", path, found)
		}
		for _, link := range markdownLink.FindAllStringSubmatch(all[path], -1) {
			file, _, _ := strings.Cut(link[1], "#")
			if strings.HasSuffix(file, ".md") && !pages[filepath.Join(filepath.Dir(path), file)] {
				t.Errorf("%s links to %s, which participants can't open", path, link[1])
			}
		}
	}
}
