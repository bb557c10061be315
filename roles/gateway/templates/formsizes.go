package templates

import (
	"cmp"
	"math"
	"slices"
	"strconv"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// Inputs returns the inputs of the prompt that receive the field's value.
func (f Field) Inputs() (ids []workflow.InputID) {
	for _, t := range f.Targets {
		ids = append(ids, workflow.InputID{Node: t.Node, Input: t.Input})
	}
	return ids
}

// number returns the field's value, or 0 if it isn't a number.
func (f Field) number() float64 {
	n, _ := strconv.ParseFloat(f.Value, 64)
	return n
}

// assignSizes gives the fields that change the result's size or length their roles.
func (g *formGraph) assignSizes(p *workflow.SizeProbe) {
	found := map[FieldRole][]*Field{}
	for i := range g.fields {
		switch f := &g.fields[i]; {
		case f.Kind == KindChoice && f.number() == 0 && len(f.Choices) > 1:
			s := p.With(rawjson.Quote(f.Choices[(slices.Index(f.Choices, f.Value)+1)%len(f.Choices)]), f.Inputs()...)
			if (s.Width-p.Width)*(s.Height-p.Height) < 0 { // another shape
				f.Role = RoleSize
			}
		case f.Kind != KindText && f.number() > 0:
			role := cmp.Or(sizeRole(p, f, f.number()*2), sizeRole(p, f, math.Ceil(f.number()/2))) // It may be at a limit.
			found[role] = append(found[role], f)
		}
	}
	if all := found[RoleSeconds]; all != nil { // The others are the rate that it is multiplied by.
		slices.MinFunc(all, func(a, b *Field) int { return cmp.Compare(a.number(), b.number()) }).Role = RoleSeconds
		delete(found, RoleFrames)
	}
	if all := found[RoleSize]; all != nil && found[RoleWidth] == nil { // An area or a side is preferred to a scale factor.
		slices.MaxFunc(all, func(a, b *Field) int { return cmp.Or(b.PixelPower-a.PixelPower, cmp.Compare(a.number(), b.number())) }).Role = RoleSize
	}
	for _, role := range []FieldRole{RoleWidth, RoleHeight, RoleFrames} {
		for _, f := range found[role] {
			f.Role = role
		}
	}
}

// sizeRole tries another value in a numeric field, and sets its PixelPower if it scales both sides.
func sizeRole(p *workflow.SizeProbe, f *Field, value float64) FieldRole {
	s := p.With(strconv.AppendFloat(nil, value, 'f', -1, 64), f.Inputs()...)
	power := func(before, after int64) float64 {
		if before == 0 || after == 0 || before == after {
			return 0
		}
		return math.Log(float64(after)/float64(before)) / math.Log(value/f.number())
	}
	const least = 0.3 // A smaller change is rounding.
	width, height := power(p.Width, s.Width), power(p.Height, s.Height)
	switch framesPerUnit := float64(s.Frames-p.Frames) / (value - f.number()); {
	case width > least && height > least:
		f.PixelPower = int(math.Round(width + height))
		return RoleSize
	case width > least && height == 0:
		return RoleWidth
	case height > least && width == 0:
		return RoleHeight
	case power(p.Frames, s.Frames) <= least || s.FPS != p.FPS:
	case framesPerUnit < 2:
		return RoleFrames
	case framesPerUnit > 7 && framesPerUnit < 65:
		return RoleSeconds
	}
	return ""
}

func (f Field) setsSize() bool {
	return f.Role == RoleWidth || f.Role == RoleHeight || f.Role == RoleSize
}

// findSizeSwitch returns the value that gives a workflow a size of its own, if it combines several images and its form has
// no size. A workflow with one image retouches it, as background removal does, so its result keeps that image's shape.
func (g *formGraph) findSizeSwitch(shown []Field) []saved.Value {
	images := slices.DeleteFunc(slices.Clone(shown), func(f Field) bool { return f.Role != RoleImage || f.inactive })
	if len(images) < 2 || slices.ContainsFunc(shown, Field.setsSize) {
		return nil
	}
	for _, toggle := range g.fields {
		if toggle.Kind != KindBoolean || g.probes <= 0 {
			continue
		}
		g.probes--
		flipped := rawjson.Encode(toggle.Value != "true")
		restore := g.set(toggle, flipped)
		active := g.Usage(g.outputs...).Nodes
		restore()
		switched := slices.DeleteFunc(slices.Clone(g.fields), func(f Field) bool {
			return f.inactive != slices.ContainsFunc(f.Targets, func(t saved.Target) bool { return active[t.Node] })
		})
		if slices.ContainsFunc(switched, Field.setsSize) && !slices.ContainsFunc(switched, func(f Field) bool { return !f.inactive || f.Kind.IsFile() }) {
			return []saved.Value{{Node: toggle.Node, Widget: toggle.Widget, Value: string(flipped)}}
		}
	}
	return nil
}

// WithOwnSize returns a template and its form, after turning on a size that the Film page can set. A form that
// somebody chose is left as it is.
func WithOwnSize(flow []byte, form Form, info *workflow.ObjectInfo) ([]byte, Form) {
	if form.Source != FormDerived || form.sizeSwitch == nil {
		return flow, form
	}
	if sized, err := saved.WithValues(flow, info, form.sizeSwitch); err == nil {
		if form, err := FormOf(sized, info); err == nil {
			return sized, form
		}
	}
	return flow, form
}
