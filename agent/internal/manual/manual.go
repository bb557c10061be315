// Package manual turns the Markdown in deploy/guide into Help: HTML with navigation and a search for
// participants and staff, and plain text for the terminal and the recovery kit. The sections of
// deploy/guide/README.md decide the navigation, and who sees each page. Nothing is read until it is needed.
package manual

import (
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/deploy"
)

const (
	indexFile   = "guide/README.md"
	homeFile    = "guide/running-a-course.md" // where the dashboard's Help opens
	formatsFile = "guide/reference/formats.md"
)

// The groups that code refers to. All but the first are sections of the index.
const (
	overview     = "Overview"
	participants = "Participants"
	reference    = "Reference"
	developers   = "Developers"
)

// source is one page of Markdown.
type source struct {
	file     string // relative to deploy
	Topic    string // its name in addresses and on the command line
	Title    string
	Group    string
	markdown string // from the title on
}

// markdownLink captures the marker of an image, a link's text, its target and its anchor.
var markdownLink = regexp.MustCompile(`(!?)\[([^\[\]]*)\]\(([^)#\s]*)(#[^)\s]*)?\)`)

// read returns a page without the header lines above its title.
func read(file, group string) (source, bool) {
	raw, err := deploy.Manual.ReadFile(file)
	_, text, found := strings.Cut(strings.ReplaceAll(string(raw), "\r\n", "\n"), "\n# ")
	title, _, _ := strings.Cut(text, "\n")
	return source{file, topicOf(file), title, group, "# " + text}, err == nil && found
}

func topicOf(file string) string { return strings.ToLower(strings.TrimSuffix(path.Base(file), ".md")) }

// contents lists the home page, then every other page in the index's order. A page belongs to the
// first section that links to it.
func contents() []source {
	index, _ := read(indexFile, overview)
	sections := strings.Split(index.markdown, "\n## ")
	index.markdown = strings.Join(slices.DeleteFunc(slices.Clone(sections), func(s string) bool { return strings.HasPrefix(s, developers+"\n") }), "\n## ")
	home, _ := read(homeFile, overview)
	pages := []source{home, index}
	add := func(file, group string) {
		if page, ok := read(file, group); ok && !slices.ContainsFunc(pages, func(p source) bool { return p.file == file }) {
			pages = append(pages, page)
		}
	}
	for _, section := range append(sections[1:], overview+"\n"+sections[0]) {
		group, text, _ := strings.Cut(section, "\n")
		for _, link := range markdownLink.FindAllStringSubmatch(text, -1) {
			add(path.Join(path.Dir(indexFile), link[3]), group)
		}
	}
	add("changelog.md", overview)
	return slices.Concat(inGroup(pages, overview, true), inGroup(pages, overview, false))
}

// inGroup returns the pages that are in a group, or those that aren't.
func inGroup(pages []source, group string, member bool) []source {
	return slices.DeleteFunc(slices.Clone(pages), func(p source) bool { return (p.Group == group) != member })
}
