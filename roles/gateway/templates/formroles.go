package templates

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// FieldRole identifies a field's purpose, such as the prompt or seed. It is "" for any other setting.
type FieldRole string

// The roles.
const (
	RolePrompt      FieldRole = "prompt"
	RoleStartImage  FieldRole = "start_image"
	RoleEndImage    FieldRole = "end_image"
	RoleImage       FieldRole = "image"        // any other image, such as a reference
	RoleImageSwitch FieldRole = "image_switch" // turns an optional image on
	RoleFootage     FieldRole = "footage"
	RoleAudio       FieldRole = "audio"
	RoleWidth       FieldRole = "width"
	RoleHeight      FieldRole = "height"
	RoleSize        FieldRole = "size" // an aspect ratio, or a resolution in one value
	RoleFrames      FieldRole = "frames"
	RoleSeconds     FieldRole = "seconds"
	RoleSeed        FieldRole = "seed"
	RoleNegative    FieldRole = "negative_prompt"
)

// derivedRoles are the roles in a derived form, in its order.
var derivedRoles = []FieldRole{
	RolePrompt, RoleStartImage, RoleEndImage, RoleImage, RoleImageSwitch, RoleFootage, RoleAudio, RoleWidth, RoleHeight, RoleSize, RoleFrames, RoleSeconds, RoleSeed,
}

// roleLabels are the labels that differ from their role's name.
var roleLabels = map[FieldRole]string{RoleFrames: "Length (frames)", RoleSeconds: "Length (seconds)", RoleSize: "", RoleImageSwitch: ""}

// untracedRoles recognise a size or length that can't be traced to the result, such as a paid service's or that of audio.
var untracedRoles = map[FieldRole]*regexp.Regexp{
	RoleSeconds: regexp.MustCompile(`^(duration|seconds)( \(?(s|seconds)\)?)?$`),
	RoleFrames:  regexp.MustCompile(`^(length|(num|video) frames|frame count|frames number)$`),
	RoleWidth:   regexp.MustCompile(`^width$`),
	RoleHeight:  regexp.MustCompile(`^height$`),
	RoleSize:    regexp.MustCompile(`^(aspect ratio|ratio|resolution|megapixels)$`),
}

var (
	seedName   = regexp.MustCompile(`^(noise )?seed$`)
	copyNumber = regexp.MustCompile(`_\d+$`)
)

// words turns a name such as "resize_type.frame_count_1" into "frame count".
func words(name string) string {
	name = copyNumber.ReplaceAllString(name[strings.LastIndexByte(name, '.')+1:], "")
	return strings.ToLower(strings.Join(strings.Fields(strings.ReplaceAll(name, "_", " ")), " "))
}

// names returns what the workflow calls a field, the most specific first. A primitive node's
// "value" is named by the node's title and by the inputs that it feeds.
func (g *formGraph) names(f Field) []string {
	names := []string{f.control.Label, f.Widget}
	if f.Widget == "value" {
		names = append(names, f.control.Title)
	}
	for _, t := range f.Targets {
		if names = append(names, t.Input); t.Input == "value" {
			for _, consumer := range g.consumers[t.Node] {
				names = append(names, consumer.Input)
			}
		}
	}
	for i := range names {
		names[i] = words(names[i])
	}
	return slices.DeleteFunc(names, func(name string) bool { return name == "" || name == "value" })
}

func (g *formGraph) named(f Field, pattern *regexp.Regexp) bool {
	return slices.ContainsFunc(g.names(f), pattern.MatchString)
}

// affects reports whether another value in a field changes one of the facts recorded for a take.
func (g *formGraph) affects(f Field, fact func(workflow.Facts) any) bool {
	other := rawjson.Quote(f.Value + " changed")
	if f.Kind != KindText {
		other = rawjson.Encode(int64(min(max(f.number(), 0), 1e6))*2 + 64)
	}
	for _, output := range g.outputs {
		if g.probes--; g.probes < 0 {
			break
		}
		before, restore := fact(g.Facts(output)), g.set(f, other)
		after := fact(g.Facts(output))
		if restore(); before != after {
			return true
		}
	}
	return false
}

// set changes a field's value in the graph until restore is called.
func (g *formGraph) set(f Field, value json.RawMessage) (restore func()) {
	was := map[*workflow.Input]json.RawMessage{}
	for _, t := range f.Targets {
		n, ok := g.Node(t.Node)
		for i := 0; ok && i < len(n.Inputs); i++ {
			if in := &n.Inputs[i]; in.Name == t.Input {
				was[in], in.Raw = in.Raw, value
			}
		}
	}
	return func() {
		for in, raw := range was {
			in.Raw = raw
		}
	}
}

// assignRoles gives every field its role and label.
func (g *formGraph) assignRoles(size *workflow.SizeProbe) {
	g.assignPrompts()
	g.assignFiles(size.Frames)
	g.assignImageSwitches()
	g.assignSizes(size)
	g.assignUntraced(size.Size)
	g.assignSeeds()
	count := map[FieldRole]int{}
	for _, f := range g.fields {
		count[f.Role]++
	}
	seen := map[string]int{}
	for i := range g.fields {
		f := &g.fields[i]
		label, special := roleLabels[f.Role]
		if !special {
			label = words(string(f.Role))
		}
		switch title := strings.TrimSpace(f.control.Title); {
		case f.Kind.IsFile() && title != "" && (count[f.Role] > 1 || f.Role == RoleImage):
			label = strings.TrimPrefix(title, "Load ")
		case f.Label != "" && (f.Role == RoleImage || count[f.Role] > 1):
			label = f.Label
		case label == "":
			label = append(g.names(*f), "value")[0]
			if _, row := workflow.RowOf(f.Widget); row > 0 && f.control.Label == "" {
				label = fmt.Sprintf("%s %d", label, row)
			}
		}
		f.Label = capitalise(label)
		if f.Role == "" {
			continue
		}
		if seen[f.Label]++; seen[f.Label] > 1 {
			f.Label = fmt.Sprintf("%s %d", f.Label, seen[f.Label])
		}
	}
}

// assignImageSwitches makes a reference optional if it has a switch of its own, which is off exactly when it has no file.
func (g *formGraph) assignImageSwitches() {
	if !slices.ContainsFunc(g.fields, func(f Field) bool { return f.Role == RoleImage }) {
		return
	}
	before := g.Usage(g.outputs...).Nodes
	for i, toggle := range g.fields {
		if toggle.Kind != KindBoolean || !slices.Contains(g.names(toggle), "switch") || g.probes <= 0 {
			continue
		}
		g.probes--
		on := toggle.Value == "true"
		restore := g.set(toggle, rawjson.Encode(!on))
		after := g.Usage(g.outputs...).Nodes
		restore()
		switched := slices.DeleteFunc(slices.Clone(g.fields), func(f Field) bool { return before[f.Targets[0].Node] == after[f.Targets[0].Node] })
		if len(switched) != 1 {
			continue
		}
		if f := &g.fields[findField(g.fields, switched[0].Node, switched[0].Widget)]; f.Role == RoleImage && before[f.Targets[0].Node] == on && (f.Value != "") == on {
			f.Optional, f.Switch, g.fields[i].Role = true, toggle.Targets[0], RoleImageSwitch
		}
	}
}

// saves reports whether an output node saves this kind of media.
func (g *formGraph) saves(kind string) bool {
	return slices.ContainsFunc(g.outputs, func(id string) bool {
		n, ok := g.Node(id)
		return ok && SavedMedia(n.ClassType) == kind
	})
}

// unassigned returns the numbers and choices that have no role yet, and a matching name.
func (g *formGraph) unassigned(name *regexp.Regexp) (fields []*Field) {
	for i, f := range g.fields {
		if f.Role == "" && (f.Kind == KindChoice || f.Kind == KindInteger || f.Kind == KindNumber) && g.named(f, name) {
			fields = append(fields, &g.fields[i])
		}
	}
	return fields
}

// assignUntraced applies untracedRoles where only one node has such a setting.
func (g *formGraph) assignUntraced(traced workflow.Size) {
	sized := slices.ContainsFunc(g.fields, func(f Field) bool { return f.Role == RoleWidth || f.Role == RoleSize })
	timed := slices.ContainsFunc(g.fields, func(f Field) bool { return f.Role == RoleFrames || f.Role == RoleSeconds })
	settled := map[FieldRole]bool{
		RoleWidth: sized, RoleHeight: sized, RoleSize: sized, RoleFrames: timed || traced.Frames > 1,
		RoleSeconds: timed || !g.saves(MakesVideo) && !g.saves(MakesAudio),
	}
	for _, role := range []FieldRole{RoleSeconds, RoleFrames, RoleWidth, RoleHeight, RoleSize} {
		named := slices.DeleteFunc(g.unassigned(untracedRoles[role]), func(f *Field) bool { // -1 is "all frames", and a numeric ratio mixes two inputs.
			return settled[role] || f.Kind != KindChoice && (f.number() <= 0 || slices.Contains(g.names(*f), "ratio"))
		})
		if !slices.ContainsFunc(named, func(f *Field) bool { return f.Node != named[0].Node }) {
			for _, f := range named {
				f.Role = role
			}
		}
	}
}

// assignSeeds prefers the seed of the first pass, but any seed gives a new result.
func (g *formGraph) assignSeeds() {
	seeds, found := slices.DeleteFunc(g.unassigned(seedName), func(f *Field) bool { return f.inactive }), false
	for _, f := range seeds[:min(len(seeds), maxSeeds)] {
		if len(seeds) > 1 && g.affects(*f, func(facts workflow.Facts) any { return append(facts.Seeds, "")[0] }) {
			f.Role, found = RoleSeed, true
		}
	}
	if !found && len(seeds) > 0 {
		seeds[0].Role = RoleSeed
	}
}

// derived returns the fields of a template that has no form of its own. It leaves out those that have no effect,
// apart from files: ComfyUI refuses a job if one is missing, even on a branch that is switched off.
func (g *formGraph) derived() (fields []Field) {
	for _, role := range derivedRoles {
		for _, f := range g.fields {
			if f.Role == role && (!f.inactive || f.Kind.IsFile()) {
				fields = append(fields, f)
			}
		}
	}
	return fields
}
