package templatespeed

import (
	"cmp"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

var (
	precisionWord = regexp.MustCompile(`^((fp|bf|int|nvfp|mxfp)\d+(mixed)?|e\dm\d(fn)?|scaled|convrot|mixed)$`)
	// editionWord matches the words that tell a model from its distilled edition.
	editionWord = regexp.MustCompile(`^(base|dev|full|sft|distill(ed)?|turbo|schnell|fast|lightning)$`)
	speedLoRA   = regexp.MustCompile(`(?i)distill|turbo|lightning|lightx2v|causvid|\d[-_ ]?steps?`)
	// taskClass matches the nodes that make a model do something other than generate from a prompt.
	taskClass = regexp.MustCompile(`(?i)paint|mask|reference|control|AddGuide|ToVideo|VAEEncode|upscale|edit|layered|ModelPatch|StyleModel|unCLIP|lora`)
)

// profile describes what a workflow does, and how much sampling that takes.
type profile struct {
	workflow.Sampling
	family    string // the models' names without their edition and precision
	weights   string // the models' editions, and the LoRAs that reduce their steps
	precision string
	task      string // the results, input files, other LoRAs and task-specific nodes
}

func savesMedia(nodeType string) bool { return templates.SavedMedia(nodeType) != "" }

// profileOf reads a saved workflow. The result is zero if its sampling is unknown.
func profileOf(raw []byte) profile {
	g, outputs := templates.SamplingGraph(raw)
	if len(outputs) == 0 {
		return profile{}
	}
	p := profile{Sampling: g.Sampling(outputs...)}
	if p.Steps == 0 {
		return profile{}
	}
	for _, model := range p.Models {
		family, edition, precision := splitModelName(model)
		p.family, p.weights, p.precision = p.family+family+";", p.weights+edition+";", p.precision+precision+";"
	}

	used, text := g.Usage(outputs...).Nodes, g.Constants()
	var files []string
	features, accelerators := map[string]bool{}, map[string]bool{}
	for _, n := range g.Nodes {
		in, isLoRA := n.Input("lora_name")
		switch {
		case !used[n.ID]:
		case isLoRA:
			if name, _ := text(&in); speedLoRA.MatchString(name) {
				accelerators[name] = true
			} else {
				features[name] = true
			}
		case templates.LoadedMedia(n.ClassType) != "":
			files = append(files, "loads "+templates.LoadedMedia(n.ClassType))
		case savesMedia(n.ClassType):
			features["saves "+templates.SavedMedia(n.ClassType)] = true
		case taskClass.MatchString(n.ClassType):
			features[n.ClassType] = true
		}
	}
	slices.Sort(files)
	p.task = strings.Join(append(files, slices.Sorted(maps.Keys(features))...), ";")
	p.weights += strings.Join(slices.Sorted(maps.Keys(accelerators)), ";")
	return p
}

// splitModelName divides "ltx-2-19b-dev-fp8.safetensors" into "ltx 2 19b", "dev" and "fp8".
func splitModelName(file string) (family, edition, precision string) {
	name := strings.ToLower(strings.TrimSuffix(path.Base(file), path.Ext(file)))
	var families, editions, precisions []string
	for _, word := range strings.FieldsFunc(name, func(r rune) bool { return r == '-' || r == '_' || r == ' ' }) {
		switch {
		case precisionWord.MatchString(word):
			precisions = append(precisions, word)
		case editionWord.MatchString(word):
			editions = append(editions, word)
		default:
			families = append(families, word)
		}
	}
	return cmp.Or(strings.Join(families, " "), name), strings.Join(editions, " "), strings.Join(precisions, " ")
}

// maybeSlow reports whether it is worth looking for a faster counterpart.
func (p profile) maybeSlow() bool { return p.Passes >= templates.MinSlowPasses && p.family != "" }

// isCounterpart reports whether fast does the same task with a distilled edition of the same models,
// in at most half the passes. Lowering the steps of the same weights only lowers the quality.
func (p profile) isCounterpart(fast profile) bool {
	return p.maybeSlow() && fast.family == p.family && fast.task == p.task && fast.weights != p.weights &&
		fast.Passes == fast.Steps && 2*fast.Passes <= p.Passes
}

// fasterVariant returns a copy of a workflow with the branch or switch turned on that makes it p's counterpart, or nil.
func (p profile) fasterVariant(raw []byte) ([]byte, profile) {
	for variant := range saved.Variants(raw, savesMedia) {
		if fast := profileOf(variant); p.isCounterpart(fast) {
			return variant, fast
		}
	}
	return nil, profile{}
}
