package newtake

import (
	"cmp"
	"encoding/json"
	"math"
	"math/big"
	"slices"
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

// fileNouns name the kinds of file in messages.
var fileNouns = map[templates.FieldKind]string{templates.KindImage: "an image", templates.KindVideo: "a video", templates.KindAudio: "an audio file"}

// jobCount returns the number of jobs that a request asks for.
func (r *Request) jobCount() (int, error) {
	count := cmp.Or(r.Count, len(r.Vary.Values), 1)
	switch {
	case count < 1 || count > maxCount:
		return 0, invalid("You can queue 1 to %d takes at a time.", maxCount)
	case (len(r.Vary.Values) > 0 || r.Vary.Widget != "") && len(r.Vary.Values) != count:
		return 0, invalid("Enter one value for each variation.")
	}
	return count, nil
}

// editsFor returns the edits of job i in a batch.
func (s *Service) editsFor(user cluster.User, src *source, r *Request, batch string, i int) ([]edit, error) {
	values, varies := r.Values, len(r.Vary.Values) > 0
	if varies {
		values = append(slices.Clone(values), Value{r.Vary.Node, r.Vary.Widget, r.Vary.Values[i]})
	}
	edits, err := src.settingEdits(values, r.FrameRate)
	if err != nil {
		return nil, err
	}
	for _, f := range src.allFields() {
		value := f.Value
		if at := slices.IndexFunc(edits, func(e edit) bool { return f.feeds(e.id()) }); at >= 0 {
			value = rawjson.Scalar(edits[at].to)
		}
		if s.lacksFile(user, f, value) {
			return nil, invalid("Choose %s for %s from your uploads or takes.", fileNouns[f.Kind], f.Label)
		}
		if id := inputID(f.Switch); f.Optional && !slices.ContainsFunc(edits, func(e edit) bool { return e.id() == id }) {
			edits = slices.Insert(edits, 0, edit{setting{Node: id.Node, Input: id.Input, Name: f.Label, Value: literal(src.graph, id)}, rawjson.Encode(value != "")})
		}
	}

	groups := src.seedGroups()
	isSeed := func(e edit) bool {
		return slices.ContainsFunc(groups, func(g seedGroup) bool { return slices.Contains(g.inputs, e.id()) })
	}
	typedSeed := slices.ContainsFunc(edits, isSeed)
	variesSeed := varies && isSeed(edits[len(edits)-1])
	draw := i
	switch {
	case variesSeed:
		return edits, nil
	case !varies && i > 0:
	case r.NewSeeds, !src.isTake() && !typedSeed:
		draw = 0 // values of one setting are compared with one seed
	default:
		return edits, nil
	}
	if len(groups) == 0 && i > 0 && !varies {
		return nil, invalid("This workflow has no seed, so every take would be the same. Vary a setting instead.")
	}
	return append(slices.DeleteFunc(edits, isSeed), src.newSeeds(groups, batch, draw)...), nil
}

// settingEdits returns the edits for a frame rate, unless it is 0, and then those for the values in their order.
func (src *source) settingEdits(values []Value, frameRate int) ([]edit, error) {
	edits, err := src.parseValues(values)
	if err != nil || frameRate == 0 {
		return edits, err
	}
	rates, err := src.rateEdits(frameRate)
	return append(rates, edits...), err
}

// parseValues turns values into edits. A later value of a field replaces an earlier one.
func (src *source) parseValues(values []Value) (edits []edit, err error) {
	if len(values) > maxSettings {
		return nil, invalid("You can change up to %d settings at a time.", maxSettings)
	}
	for _, v := range values {
		f, ok := src.find(v.Node, v.Widget)
		if !ok {
			return nil, invalid("This workflow has no %.60q setting that the Film page can change. Reload the page, or open the workflow in ComfyUI.", v.Widget)
		}
		id := inputID(f.Targets[0])
		e := edit{setting{Node: id.Node, Input: id.Input, Name: f.Label}, literal(src.graph, id)}
		e.Value = e.to
		if v.Value != f.Value {
			if e.to, err = src.parseValue(f, v.Value); err != nil {
				return nil, err
			}
		}
		edits = append(slices.DeleteFunc(edits, func(earlier edit) bool { return earlier.id() == id }), e)
	}
	return edits, nil
}

// parseValue returns the JSON of a value that was entered in a field.
func (src *source) parseValue(f field, text string) (json.RawMessage, error) {
	trimmed := strings.TrimSpace(text)
	switch f.Kind {
	case templates.KindInteger:
		n, ok := new(big.Int).SetString(cluster.Clip(trimmed, 40), 10)
		if !ok {
			return nil, invalid("Enter a whole number for %s.", f.Label)
		}
		return json.RawMessage(n.String()), cmp.Or(checkRange(f, n.String()), checkExact(f, n))
	case templates.KindNumber:
		n, err := strconv.ParseFloat(trimmed, 64)
		if err != nil || math.IsNaN(n) || math.IsInf(n, 0) {
			return nil, invalid("Enter a number for %s.", f.Label)
		}
		raw := rawjson.Encode(n)
		return raw, checkRange(f, string(raw))
	case templates.KindBoolean:
		if trimmed != "true" && trimmed != "false" {
			return nil, invalid("%s must be true or false.", f.Label)
		}
		return json.RawMessage(trimmed), nil
	case templates.KindChoice:
		for _, option := range src.spec(inputID(f.Targets[0])).Options {
			if rawjson.Scalar(option) == text {
				return option, nil
			}
		}
		return nil, invalid("%.60q is not one of the choices for %s.", text, f.Label)
	}
	return rawjson.Quote(text), nil
}

// checkExact refuses an integer that ComfyUI's page would round, as it does most above 2^53. A take with
// that number would not open as it was made.
func checkExact(f field, n *big.Int) error {
	if nearest, _ := n.Float64(); strconv.FormatFloat(nearest, 'f', -1, 64) != n.String() {
		return invalid("ComfyUI would round %s. Enter a number with up to 15 digits for %s.", n, f.Label)
	}
	return nil
}

// checkRange compares exactly, because a float64 can't hold the limits of a seed.
func checkRange(f field, number string) error {
	compare := func(limit string) int {
		a, _, errA := big.ParseFloat(number, 10, 256, big.ToNearestEven)
		b, _, errB := big.ParseFloat(limit, 10, 256, big.ToNearestEven)
		if errA != nil || errB != nil { // there is no limit
			return 0
		}
		return a.Cmp(b)
	}
	switch {
	case compare(f.Min) < 0:
		return invalid("%s must be at least %s.", f.Label, f.Min)
	case compare(f.Max) > 0:
		return invalid("%s must be at most %s.", f.Label, f.Max)
	}
	return nil
}
