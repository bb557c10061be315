package newtake

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

// findOptionalFiles needs the source's fields, and its workflow, which must convert exactly. If the prompt loads
// another file than the workflow does, it has none.
func (src *source) findOptionalFiles(flow []byte) {
	src.optional = templates.OptionalFiles(flow, src.graph, src.info, src.outputs)
	if slices.ContainsFunc(src.optional, func(o templates.OptionalFile) bool {
		f, _ := src.fieldFor(fileInput(o.Loader))
		return o.Filled && !f.control
	}) {
		src.optional = nil
	}
}

// followTemplateForm removes the optional files that the form of a take's template doesn't allow.
func (s *Service) followTemplateForm(src *source) {
	if len(src.optional) > 0 && s.Catalog != nil {
		form, _ := s.Catalog.Templates.Now().Form(src.template+".json", src.info) // Without a template, all are allowed.
		src.optional = form.Permitted(src.optional)
	}
}

// addOptionalFiles lists the files that a source has as fields, and the others as offers.
func (s *Service) addOptionalFiles(user cluster.User, src *source, out *form) {
	for _, o := range src.optional {
		f := s.optionalField(user, src, o)
		if s.lacksFile(user, f, f.Value) {
			f.Value, f.Optional = "", false
		}
		if o.Filled {
			out.Fields = append(out.Fields, f)
		} else {
			out.Offers = append(out.Offers, f)
		}
	}
}

func fileInput(l saved.Loader) workflow.InputID {
	return workflow.InputID{Node: l.ID, Input: saved.LoaderNodes[l.Type].Widget}
}

// isOptionalFile reports whether a field's loader can be removed.
func (src *source) isOptionalFile(f field) bool {
	return slices.ContainsFunc(src.optional, func(o templates.OptionalFile) bool { return o.Filled && f.feeds(fileInput(o.Loader)) })
}

// optionalField returns an optional file's field. An empty one is identified by its socket. A sample that the user
// doesn't have is left out, but any other missing file must be replaced.
func (s *Service) optionalField(user cluster.User, src *source, o templates.OptionalFile) field {
	f := field{Field: templates.Field{Node: o.Loader.Sockets[0].Node, Widget: o.Loader.Sockets[0].Name, Kind: o.Kind}}
	if o.Filled {
		f, _ = src.fieldFor(fileInput(o.Loader))
	}
	label := o.Label()
	switch {
	case o.Number == 0:
		label = cmp.Or(o.Name, label)
	case f.Label != "" && !strings.EqualFold(strings.TrimRight(f.Label, " 0123456789"), string(o.Kind)):
		label += ": " + f.Label
	case o.Name != "":
		label += ": " + o.Name
	}
	f.Label, f.Role, f.Number, f.Optional = label, o.Role, o.Number, true
	if s.lacksFile(user, f, f.Value) && s.hasOnlySamples(user, src) {
		f.Value = ""
	}
	return f
}

// hasOnlySamples reports whether a source is a template, or a saved workflow that names none of the user's files.
func (s *Service) hasOnlySamples(user cluster.User, src *source) bool {
	isOwn := func(f field) bool { return f.Kind.IsFile() && f.Value != "" && !s.lacksFile(user, f, f.Value) }
	return !src.isTake() && (!src.saved || !slices.ContainsFunc(src.allFields(), isOwn))
}

// withoutOptionalFiles returns the values that setOptionalFiles doesn't handle.
func (src *source) withoutOptionalFiles(values []Value) []Value {
	return slices.DeleteFunc(slices.Clone(values), func(v Value) bool { return src.optionalIndex(v.Node, v.Widget) >= 0 })
}

// optionalIndex returns the index of the optional file that has this loader or socket, or -1.
func (src *source) optionalIndex(node, widget string) int {
	return slices.IndexFunc(src.optional, func(o templates.OptionalFile) bool {
		return o.Filled && fileInput(o.Loader) == workflow.InputID{Node: node, Input: widget} || o.Loader.Sockets[0] == saved.Socket{Node: node, Name: widget}
	})
}

// setOptionalFiles gives the source exactly one loader for each optional file of a request, and points the request's
// values at them. Files move up to close gaps, because models number them by position.
func (s *Service) setOptionalFiles(user cluster.User, src *source, r *Request) error {
	names := make([]string, len(src.optional))
	for i, o := range src.optional {
		names[i] = s.optionalField(user, src, o).Value
	}
	for _, v := range r.Values {
		if at := src.optionalIndex(v.Node, v.Widget); at >= 0 {
			names[at] = v.Value
		}
	}
	varied := src.optionalIndex(r.Vary.Node, r.Vary.Widget)
	r.Values = src.withoutOptionalFiles(r.Values)
	var sources []int // the index in names that each optional file gets, or -1
	var loaders []saved.Loader
	next := 0
	for i, o := range src.optional {
		if i > 0 && o.Role != src.optional[i-1].Role {
			next = i
		}
		for next < len(names) && src.optional[next].Role == o.Role && names[next] == "" && next != varied {
			next++
		}
		from := -1
		if next < len(names) && src.optional[next].Role == o.Role {
			from, next = next, next+1
		}
		if o.Loader.Muted = from < 0; o.Filled == o.Loader.Muted {
			loaders = append(loaders, o.Loader)
		}
		sources = append(sources, from)
	}
	if err := src.setLoaders(loaders); err != nil {
		return err
	}
	for i, from := range sources {
		switch id := fileInput(src.optional[i].Loader); {
		case from < 0:
		case from == varied:
			r.Vary.Node, r.Vary.Widget = id.Node, id.Input
		default:
			r.Values = append(r.Values, Value{id.Node, id.Input, names[from]})
		}
	}
	return nil
}

// setLoaders adds, mutes or unmutes the loaders of optional files, in the source's workflow, prompt and fields.
func (src *source) setLoaders(loaders []saved.Loader) error {
	if len(loaders) == 0 {
		return nil
	}
	flow, err := saved.WithLoaders(comfy.Workflow(src.request.ExtraData), loaders)
	prompt, promptErr := rawjson.ParseObject(src.request.Prompt)
	if err = cmp.Or(err, promptErr); err != nil {
		return err
	}
	src.optional = slices.Clone(src.optional) // A template's are shared.
	for _, l := range loaders {
		o := &src.optional[src.optionalIndex(l.Sockets[0].Node, l.Sockets[0].Name)]
		o.Loader, o.Filled = l, !l.Muted
		id := fileInput(l)
		for _, t := range o.Targets {
			changeInputs(&prompt, t.Node, func(inputs *rawjson.Object) {
				if inputs.Delete(t.Input); o.Filled {
					inputs.Set(t.Input, rawjson.Encode([]any{l.ID, 0}))
				}
			})
		}
		if l.Muted {
			isLoader := func(f field) bool { return f.feeds(id) }
			src.fields, src.others = slices.DeleteFunc(src.fields, isLoader), slices.DeleteFunc(src.others, isLoader)
			prompt.Delete(l.ID)
			continue
		}
		prompt.Set(l.ID, rawjson.Encode(map[string]any{
			"class_type": saved.LoaderNodes[l.Type].Class, "inputs": map[string]string{id.Input: ""}, "_meta": map[string]string{"title": l.Title},
		}))
		f := templates.Field{Node: l.ID, Widget: id.Input, Label: o.Label(), Kind: o.Kind, Role: o.Role, Targets: []saved.Target{target(id)}}
		src.fields = append(src.fields, field{Field: f, control: true})
	}
	src.request.Prompt = prompt.Bytes()
	src.request.ExtraData = changeExtra(src.request.ExtraData, func(extra *rawjson.Object) { *extra = withWorkflow(*extra, flow) })
	src.graph, err = workflow.ParseGraph(src.request.Prompt)
	return err
}

// changeInputs edits the inputs of a node that a valid prompt has.
func changeInputs(prompt *rawjson.Object, id string, change func(*rawjson.Object)) {
	node, _ := prompt.Lookup(id)
	prompt.Set(id, changeExtra(node, func(members *rawjson.Object) {
		inputs, _ := members.Lookup("inputs")
		members.Set("inputs", changeExtra(inputs, change))
	}))
}
