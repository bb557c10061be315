package saved

import (
	"encoding/json"
	"math"
	"strconv"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/internal/savedfile"
)

func numberOf(value json.RawMessage) (n float64, ok bool) {
	n, err := strconv.ParseFloat(string(value), 64)
	return n, err == nil && !math.IsNaN(n) && !math.IsInf(n, 0)
}

// restoreNumbers corrects the number fields that got another field's text, because the node was saved with other
// widgets than its definition has. They take their default.
func (m *maker) restoreNumbers(p placement) {
	inputs := m.out[p.id].Inputs
	for _, w := range newMaker(document{&savedfile.Document{}}, m.info).read(p.node).widgets { // the conversion has paid for this
		text, isText := rawjson.Text(inputs[w.name])
		// Partial definitions, such as workflow.SamplingClasses, have no options and no real types.
		needsNumber := w.spec.Config != nil && (w.spec.Type == "INT" || w.spec.Type == "FLOAT")
		if _, isNumber := numberOf([]byte(text)); !needsNumber || !isText || isNumber {
			continue
		}
		if inputs[w.name] = w.spec.Default; w.spec.Default == nil {
			delete(inputs, w.name)
		}
	}
}

// pageNumber writes a number with the digits that a page sends. An integer above 2^53 loses its last digits.
func pageNumber(n float64) json.RawMessage {
	if n == 0 {
		return json.RawMessage("0") // not -0
	}
	return strconv.AppendFloat(nil, n, 'f', -1, 64)
}

func limit(bound *json.Number, otherwise float64) float64 {
	if bound == nil {
		return otherwise
	}
	n, _ := bound.Float64() // too large a number gives infinity
	return n
}

// nearestStep returns the value that an integer widget takes when n is entered.
func nearestStep(spec workflow.InputSpec, n float64) float64 {
	step := optionsOf(spec).Step
	if step <= 1 {
		return math.Round(n)
	}
	offset := math.Mod(limit(spec.Min, 0), step)
	return math.Floor((n-offset)/step+0.5)*step + offset
}

// keepsNumber reports whether a widget keeps n unchanged when it is entered.
func keepsNumber(spec workflow.InputSpec, n float64) bool {
	o := optionsOf(spec)
	if o.WidgetType != "FLOAT" {
		return o.WidgetType != "INT" || nearestStep(spec, n) == n
	}
	if o.Step <= 0 {
		o.Step = 0.5
	}
	decimals := max(0, -int(math.Floor(math.Log10(o.Step))))
	if decimals == 0 && o.Round == 0 {
		return true
	}
	rounded := n
	if o.Round > 0 {
		rounded = math.Round(n/o.Round) * o.Round
	}
	rounded, _ = numberOf(strconv.AppendFloat(nil, rounded, 'f', decimals, 64))
	return rounded == n && n >= limit(spec.Min, 0) && n <= limit(spec.Max, 2048)
}
