package templates

import (
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

var (
	noteLink = regexp.MustCompile("https?://[^\\s<>()\\[\\]\"'`]+")
	noteFile = regexp.MustCompile(`\w[\w.+-]*\.\w+`)
)

// notedLinks maps the model files that notes name to the link that follows each name on its line,
// as in "[a.safetensors](LINK)" or "a.safetensors: LINK". The first link of a file counts.
func notedLinks(notes []string) map[string]string {
	links := map[string]string{}
	for line := range strings.Lines(strings.Join(notes, "\n")) {
		from := 0
		for _, at := range noteLink.FindAllStringIndex(line, -1) {
			for _, name := range noteFile.FindAllString(line[from:at[0]], -1) {
				if workflow.IsModel(name) && links[name] == "" {
					links[name] = strings.TrimRight(line[at[0]:at[1]], ".,;:*")
				}
			}
			from = at[1]
		}
	}
	return links
}

// NotedLinks calls f for each required or optional model that its template declares no link for,
// but that one of the template's notes links to. The link may lead to any kind of web page.
func (t *Set) NotedLinks(f func(m Model, link string)) {
	for _, name := range t.Names {
		n := t.ByName[name].needs
		for _, m := range slices.Concat(n.models, n.optional) {
			if link := n.noted[path.Base(m.Name)]; link != "" && n.link(m) == "" {
				f(m.canonical(), link)
			}
		}
	}
}

// fp8File returns the FP8 version of a required model, if a note links to one.
func (n needs) fp8File() string {
	for _, name := range slices.Sorted(maps.Keys(n.noted)) {
		for _, m := range n.models {
			file := path.Base(m.Name)
			suffix, sameModel := strings.CutPrefix(name, strings.TrimSuffix(strings.TrimSuffix(file, path.Ext(file)), "_bf16"))
			if sameModel && strings.HasPrefix(strings.ToLower(strings.TrimLeft(suffix, "-_.")), "fp8") {
				return name
			}
		}
	}
	return ""
}
