package workflow

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
)

// maxComputedText bounds the total size of the strings that one tracer decodes or builds: a chain
// of concatenations doubles its text at every node.
const maxComputedText = 8 << 20

type constantKind int

const (
	kindUnknown constantKind = iota // only known at run time
	kindNumber
	kindString
	kindBool
)

// constant is a value that is known without running the graph. Numbers stay text because seeds have
// 64 bits.
type constant struct {
	kind constantKind
	text string
}

func numberConstant(n float64) constant {
	if math.IsNaN(n) || math.Abs(n) >= 1<<53 { // beyond this a float64 loses digits that Python keeps
		return constant{}
	}
	return constant{kindNumber, strconv.FormatFloat(n, 'f', -1, 64)}
}

func (c constant) number() (float64, bool) {
	if c.kind != kindNumber {
		return 0, false
	}
	n, err := strconv.ParseFloat(c.text, 64)
	return n, err == nil
}

// count returns c as a positive whole number, or 0 if it is not one.
func (c constant) count() int64 {
	n, ok := c.number()
	if !ok || n < 1 || n > math.MaxInt32 || n != math.Trunc(n) {
		return 0
	}
	return int64(n)
}

// decimal returns a number in its shortest form, so that 4.0 equals 4, or "" if c is not a number.
func (c constant) decimal() string {
	n, ok := c.number()
	if !ok {
		return ""
	}
	return strconv.FormatFloat(n, 'g', 12, 64)
}

func (t *tracer) literal(raw json.RawMessage) constant {
	switch first := rawjson.Begins(raw); {
	case first == '"':
		if !t.reserveText(len(raw)) {
			return constant{}
		}
		text, _ := rawjson.Text(raw)
		return constant{kindString, text}
	case len(raw) > 40:
		return constant{}
	case first == 't' || first == 'f':
		return constant{kindBool, strings.TrimSpace(string(raw))}
	case first == '-' || first >= '0' && first <= '9':
		return constant{kindNumber, strings.TrimSpace(string(raw))}
	}
	return constant{}
}

func (t *tracer) reserveText(size int) bool {
	if size > t.textBytes {
		return false
	}
	t.textBytes -= size
	return true
}

// Constants returns a function that evaluates an input to its text, following links through
// primitives and ComfyUI's string nodes. The function reports false for any other value, but still
// returns the text of a known number.
func (g *Graph) Constants() func(*Input) (string, bool) {
	t := newTracer(g)
	return func(in *Input) (string, bool) {
		c := t.constant(in)
		return c.text, c.kind == kindString
	}
}

// constantAt evaluates the first of the named inputs that n has.
func (t *tracer) constantAt(n *Node, names ...string) constant {
	return t.constant(t.input(n, names...))
}

// numberAt is like constantAt, and returns 0 for anything but a number.
func (t *tracer) numberAt(n *Node, names ...string) float64 {
	value, _ := t.constantAt(n, names...).number()
	return value
}

// constant evaluates an input, which may be nil.
func (t *tracer) constant(in *Input) constant {
	if in == nil || !t.spend(1) {
		return constant{}
	}
	if in.Link == nil {
		if t.read != nil {
			t.read[in] = true
		}
		if raw, ok := t.changed[in]; ok {
			return t.literal(raw)
		}
		return t.literal(in.Raw)
	}
	if c, done := t.constants[*in.Link]; done {
		return c
	}
	t.constants[*in.Link] = constant{} // a cycle evaluates to unknown
	n, ok := t.graph.Node(in.Link.Node)
	if !ok {
		return constant{}
	}
	c := t.evaluate(n, in.Link.Slot)
	t.constants[*in.Link] = c
	return c
}

// primitiveClass matches nodes that output their only input unchanged, including those of node packs.
var primitiveClass = regexp.MustCompile(`(?i)^primitive|constant|literal|multiline$|^seed( ?node| \(rgthree\)| generator)?$|^(easy )?(int|float|string|seed)$`)

// forwarded returns the input that a primitive or a switch outputs unchanged, or nil.
func (t *tracer) forwarded(n *Node) *Input {
	if len(n.Inputs) == 1 && primitiveClass.MatchString(n.ClassType) {
		return &n.Inputs[0]
	}
	return t.branch(n)
}

// evaluate computes an output of one of ComfyUI's side-effect-free utility nodes.
func (t *tracer) evaluate(n *Node, slot int) constant {
	switch n.ClassType {
	case "ComfyMathExpression":
		return t.evaluateMath(n, slot)
	case "WanCameraEmbedding":
		if names := []string{"width", "height", "length"}; slot >= 1 && slot <= len(names) {
			return t.constantAt(n, names[slot-1])
		}
		return constant{}
	case "CustomCombo":
		if slot == 1 {
			return t.constantAt(n, "index")
		}
	case "GetImageSize":
		return t.dimensionsAt(n, "image").output(slot)
	case "GetVideoComponents":
		if video := t.upstream(n, "video"); slot == 2 && video != nil && video.ClassType == "CreateVideo" {
			return t.constantAt(video, "fps")
		}
	case "ImageResizeKJv2":
		return t.dimensions(n, false).output(slot - 1)
	case "ResolutionSelector":
		var shape dimensions
		if _, err := fmt.Sscanf(t.constantAt(n, "aspect_ratio").text, "%f:%f", &shape.width, &shape.height); err != nil {
			return constant{}
		}
		return shape.withArea(t.numberAt(n, "megapixels"), cmp.Or(t.numberAt(n, "multiple"), 8)).output(slot)
	}
	if slot != 0 {
		return constant{}
	}
	if in := t.forwarded(n); in != nil {
		return t.constant(in)
	}
	if n.ClassType != "ComfyNotNode" {
		return t.evaluateText(n)
	}
	if c := t.constantAt(n, "value"); c.kind == kindBool {
		return constant{kindBool, strconv.FormatBool(c.text != "true")}
	}
	return constant{}
}

// strings evaluates the named inputs, all of which must be strings.
func (t *tracer) strings(n *Node, names ...string) ([]string, bool) {
	out := make([]string, len(names))
	for i, name := range names {
		c := t.constantAt(n, name)
		if c.kind != kindString {
			return nil, false
		}
		out[i] = c.text
	}
	return out, true
}

// evaluateMath computes a Math Expression node, whose outputs are a float, an integer and a boolean.
func (t *tracer) evaluateMath(n *Node, slot int) constant {
	source, ok := t.strings(n, "expression")
	if !ok {
		return constant{}
	}
	result, ok := evaluateExpression(source[0], func(name string) (float64, bool) {
		return t.constantAt(n, "values."+name).number()
	})
	switch {
	case !ok:
		return constant{}
	case slot == 0:
		return numberConstant(result)
	case slot == 1:
		return numberConstant(math.Trunc(result))
	case slot == 2:
		return constant{kindBool, strconv.FormatBool(result != 0)}
	}
	return constant{}
}
