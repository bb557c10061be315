package manual

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"strings"
)

// Text returns a page as plain text, or "" if there is none. The topic may be its file's name, and
// "topics" lists the pages.
func Text(topic string) string {
	list, group := "To read a page of the manual: comfyume-agent help recovery.md\n", ""
	wanted, _, _ := strings.Cut(cmp.Or(mergedPages[topicOf(topic)], topicOf(topic)), "#")
	for _, page := range contents() {
		if page.Topic == wanted {
			return plain(page.markdown)
		}
		if page.Group != group {
			group = page.Group
			list += "\n" + group + "\n"
		}
		list += fmt.Sprintf("  %-26s%s\n", path.Base(page.file), page.Title)
	}
	if topic != "topics" {
		return ""
	}
	return list
}

// LostServerSteps returns the steps for replacing a lost server as plain text.
func LostServerSteps() string {
	const heading = "Replace a lost server\n"
	page, _ := read("guide/recovery.md", "")
	_, rest, _ := strings.Cut(page.markdown, "\n## "+heading)
	steps, _, _ := strings.Cut(rest, "\n## ")
	return plain(heading + strings.ReplaceAll(steps, "](#", "](recovery.md#"))
}

// plain removes bold type, names the page that each link leads to, and wraps all but code and tables.
func plain(markdown string) string {
	listMarker := regexp.MustCompile(`^ *(\d+\. |- )?`)
	var out strings.Builder
	fenced := false
	for line := range strings.Lines(markdown) {
		fenced = fenced != strings.HasPrefix(line, "```")
		if fenced || strings.HasPrefix(line, "    ") {
			out.WriteString(line)
			continue
		}
		line = markdownLink.ReplaceAllStringFunc(strings.ReplaceAll(line, "**", ""), plainLink)
		indent := strings.Repeat(" ", len(listMarker.FindString(line)))
		for len(line) > width && line[0] != '|' {
			end := strings.LastIndexByte(line[:width], ' ')
			if end <= len(indent) {
				break
			}
			out.WriteString(line[:end] + "\n")
			line = indent + line[end+1:]
		}
		out.WriteString(line)
	}
	return out.String()
}

// width leaves room for a comment marker in 80 columns.
const width = 79

func plainLink(link string) string {
	m := markdownLink.FindStringSubmatch(link)
	image, text, target := m[1] != "", m[2], m[3]
	switch {
	case image:
		return "[Image: " + text + "]"
	case target == "":
		return text
	}
	return text + " (see " + strings.TrimLeft(target, "./") + ")"
}
