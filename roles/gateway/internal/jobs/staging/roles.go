package staging

import (
	"regexp"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// role classifies how a node uses a string input. ComfyUI does not describe this, so it is
// inferred from names and types.
type role int

const (
	roleText    role = iota // a prompt or a fixed choice: only an exact file name counts
	roleUnknown             // a node pack's string: a folder or pattern counts if it is small
	roleEither              // a path that may be read or written: like roleUnknown, but only uploads count
	roleRead                // a path that is read: a file, folder or pattern
	roleWrite               // a path that is written: earlier results stay out of its way
)

var (
	loaderClass = regexp.MustCompile(`(?i)load|read|import`)
	saverClass  = regexp.MustCompile(`(?i)save|write|export`)
	outputInput = regexp.MustCompile(`(?i)(^|[^a-z])(out|output|save|export|dest|destination|prefix)([^a-z]|$)`)
	mediaInput  = regexp.MustCompile(`(?i)^(video|image|audio)s?(_?\d+)?$`)
)

// roleOf classifies an input. class is nil while no GPU has described it.
func roleOf(class *workflow.Class, n *workflow.Node, input string) role {
	takes := class.Takes(n.ClassType, input)
	spec, declared := class.Input(input)
	isString := !declared || spec.Type == "STRING" || spec.Type == "*"
	loads := loaderClass.MatchString(n.ClassType)
	switch {
	case takes >= workflow.Writes:
		return roleWrite
	case takes == workflow.File, takes == workflow.Folder, takes == workflow.Dataset:
		return roleRead
	case class != nil && class.Core(), !isString && spec.Type != workflow.TypeCombo:
		return roleText
	case !loads && (saverClass.MatchString(n.ClassType) || outputInput.MatchString(input)):
		return roleWrite
	case !loads && class != nil && class.OutputNode:
		return roleInOutputNode(class, input)
	case workflow.IsPathName(input), declared && isString && mediaInput.MatchString(input):
		return roleRead
	case isString && !isMultiline(spec):
		return roleUnknown
	}
	return roleText
}

// roleInOutputNode classifies an input of an output node whose name says neither "load" nor "save".
// If another input says where the node writes, its remaining paths are read.
func roleInOutputNode(class *workflow.Class, input string) role {
	isDestination := func(in workflow.InputSpec) bool {
		return outputInput.MatchString(in.Name) && workflow.IsPathName(in.Name) && !strings.Contains(strings.ToLower(in.Name), "name")
	}
	switch {
	case !workflow.IsPathName(input):
		return roleText
	case slices.ContainsFunc(class.Inputs, isDestination):
		return roleRead
	}
	return roleEither
}

func isMultiline(spec workflow.InputSpec) bool {
	config, err := rawjson.ParseObject(spec.Config)
	if err != nil {
		return false
	}
	value, _ := config.Lookup("multiline")
	return string(value) == "true"
}

// appends reports whether a saver is set to add to an existing file.
func appends(n *workflow.Node) bool {
	return slices.ContainsFunc(n.Inputs, func(in workflow.Input) bool {
		text, _ := rawjson.Text(in.Raw)
		return strings.EqualFold(text, "append") || strings.Contains(in.Name, "append") && string(in.Raw) == "true"
	})
}
