package newtake

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

// maxListed is the length of the default list under More settings.
const maxListed = 8

// usefulSettings are those that a filmmaker may want, most wanted first. Each pattern matches a field's label in
// lower case, and class narrows it to some node types.
var usefulSettings = []struct {
	label       string
	name, class *regexp.Regexp
}{
	{"Negative prompt", regexp.MustCompile(`^negative prompt( \d+)?$`), nil},
	{"Enhance the prompt", regexp.MustCompile(`prompt.*enhance|enhance.*prompt`), regexp.MustCompile(`Bool`)},
	{"Turbo mode", regexp.MustCompile(`turbo|lightning`), regexp.MustCompile(`Bool`)},
	{"Steps", regexp.MustCompile(`^steps$`), nil},
	{"Prompt strength (CFG)", regexp.MustCompile(`^(cfg|guidance)$`), nil},
	{"Start image strength", regexp.MustCompile(`^strength$`), regexp.MustCompile(`(?i)Im(g|age)ToVideo`)},
	{"Guide image strength", regexp.MustCompile(`^strength$`), regexp.MustCompile(`(?i)AddGuide`)},
	{"Amount of change", regexp.MustCompile(`^denoise$`), nil},
	{"LoRA", regexp.MustCompile(`^lora( name)?$`), nil},
	{"LoRA strength", regexp.MustCompile(`^strength( model)?$`), regexp.MustCompile(`(?i)lora`)},
	{"Upscale factor", regexp.MustCompile(`^(scale by|scale|multiplier)$`), regexp.MustCompile(`(?i)upscale|SeedVR`)},
}

// markListed numbers and labels the fields that are shown under More settings. own is the instructor's list, or nil.
func (src *source) markListed(own *classroom.TemplateForm) {
	if own != nil && src.markOwn(own.Fields) {
		return
	}
	depths, position := map[string]int{}, 0
	for _, useful := range usefulSettings {
		var matches []*field
		for i := range src.others {
			f := &src.others[i]
			n, _ := src.graph.Node(f.Targets[0].Node)
			if f.Listed == 0 && !src.unreliable(inputID(f.Targets[0])) && useful.name.MatchString(strings.ToLower(f.Label)) &&
				(useful.class == nil || useful.class.MatchString(n.ClassType)) && !src.isIdleCFG(f) {
				matches = append(matches, f)
			}
		}
		slices.SortStableFunc(matches, func(a, b *field) int {
			return src.depth(a.Targets[0].Node, depths) - src.depth(b.Targets[0].Node, depths)
		})
		if useful.label == "Start image strength" && src.shareOneImage(matches) {
			matches = matches[:1] // The first pass decides how closely the video follows the image.
		}
		if position+len(matches) > maxListed {
			continue
		}
		for i, f := range matches {
			position++
			if f.Listed, f.ListedLabel = position, useful.label; len(matches) > 1 {
				f.ListedLabel = fmt.Sprintf("%s %d", useful.label, i+1)
			}
		}
	}
}

// shareOneImage reports whether the fields' nodes all apply the same image, as the passes of one video do.
func (src *source) shareOneImage(fields []*field) bool {
	sources := map[string]bool{}
	for _, f := range fields {
		n, _ := src.graph.Node(f.Targets[0].Node)
		image, _ := n.Input("image")
		if image.Link == nil {
			return false
		}
		sources[image.Link.Node] = true
	}
	return len(sources) == 1
}

// isIdleCFG reports whether a field is a CFG that is best left alone: a distilled model's CFG of 1, or one between
// a prompt and itself, which costs time and changes nothing.
func (src *source) isIdleCFG(f *field) bool {
	if value, _ := number([]byte(f.Value)); value == 1 && strings.EqualFold(f.Label, "cfg") {
		return true
	}
	return !slices.ContainsFunc(f.Targets, func(t saved.Target) bool { return t.Input != "cfg" || !src.hasOnePrompt(t.Node) })
}

// hasOnePrompt follows a node's positive and negative inputs back through the nodes that pass both on.
func (src *source) hasOnePrompt(id string) bool {
	for range src.graph.Nodes { // in case of a cycle
		n, ok := src.graph.Node(id)
		if !ok {
			break
		}
		positive, _ := n.Input("positive")
		negative, _ := n.Input("negative")
		if positive.Link == nil || negative.Link == nil || positive.Link.Node != negative.Link.Node {
			break
		}
		if positive.Link.Slot == negative.Link.Slot {
			return true
		}
		id = positive.Link.Node
	}
	return false
}

// markOwn reports false if the template has been replaced by one that has none of these fields.
func (src *source) markOwn(chosen []classroom.FormField) bool {
	found := len(chosen) == 0
	others := make([]templates.Field, len(src.others))
	for i, f := range src.others {
		others[i] = f.Field
	}
	for position, c := range chosen {
		if at := templates.FindChosen(others, chosen, c, templates.Field.SettingKey); at >= 0 {
			src.others[at].Listed, src.others[at].ListedLabel, found = position+1, c.Label, true
		}
	}
	return found
}

// depth is the length of the longest chain of nodes before one, which orders the passes of a workflow.
func (src *source) depth(id string, known map[string]int) int {
	n, ok := src.graph.Node(id)
	if d, done := known[id]; done || !ok {
		return d
	}
	known[id] = 0 // in case of a cycle
	longest := 0
	for _, in := range n.Inputs {
		if in.Link != nil {
			longest = max(longest, 1+src.depth(in.Link.Node, known))
		}
	}
	known[id] = longest
	return longest
}

// MoreSettings returns the fields under More settings in a template's form, and those that could be added.
// It returns none if the Film page can't queue the template.
func (s *Service) MoreSettings(name string) (listed, others []templates.Field) {
	src, err := s.namedTemplate(name)
	if err != nil {
		return nil, nil
	}
	src.completeFields()
	src.markListed(classroom.FindListing(s.Catalog.Listings(), name).Settings)
	slices.SortStableFunc(src.others, func(a, b field) int { return a.Listed - b.Listed })
	for _, f := range src.others {
		if f.Listed > 0 {
			f.Label = f.ListedLabel
			listed = append(listed, f.Field)
		} else if !f.Kind.IsFile() { // These are always shown.
			others = append(others, f.Field)
		}
	}
	return listed, others
}
