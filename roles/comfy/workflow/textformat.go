package workflow

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
)

var (
	// formatField matches the supported fields of str.format: {a}, {a:03d} and {a:.2f}.
	formatField = regexp.MustCompile(`^\{([a-z])(?::(|(?:0?[1-9])?d|\.[0-9]f))?\}`)
	wholeNumber = regexp.MustCompile(`^(0|-?[1-9][0-9]*)$`)
)

// maxFormatField is the length of the longest match of formatField.
const maxFormatField = len("{a:03d}")

// format computes a Format Text node.
func (t *tracer) format(n *Node) (string, bool) {
	s, ok := t.operands(n, 1, "f_string")
	if !ok {
		return "", false
	}
	var out strings.Builder
	for rest, fields := s[0], 0; fields < maxFormatFields; fields++ {
		brace := strings.IndexAny(rest, "{}")
		if brace < 0 {
			return out.String() + rest, true
		}
		out.WriteString(rest[:brace])
		rest = rest[brace:]
		if len(rest) > 1 && rest[1] == rest[0] {
			out.WriteByte(rest[0])
			rest = rest[2:]
			continue
		}
		field := formatField.FindStringSubmatch(rest[:min(len(rest), maxFormatField)])
		if field == nil {
			break
		}
		value, ok := t.formatValue(t.input(n, "values."+field[1]), field[2])
		if !ok || !t.reserveText(len(value)) {
			break
		}
		out.WriteString(value)
		rest = rest[len(field[0]):]
	}
	return "", false
}

// maxFormatFields bounds the fields and escaped braces of one Format Text node.
const maxFormatFields = 1000

// formatValue returns Python's format(value, spec) for an input, which may be nil. Python writes 2
// and 2.0 differently, so a number is only known if its node determines its type.
func (t *tracer) formatValue(in *Input, spec string) (string, bool) {
	c := t.constant(in)
	if c.kind == kindUnknown {
		return "", false
	}
	class, slot := "", 0
	if from, output := t.source(in); from != nil {
		class, slot = from.ClassType, output
	}
	isFloat := class == "PrimitiveFloat" || class == "ComfyMathExpression" && slot == 0
	isInteger := class == "PrimitiveInt" || class == "StringLength" || class == "GetImageSize" ||
		slot == 1 && (class == "ComfyMathExpression" || class == "CustomCombo")
	number, isNumber := c.number()
	switch {
	case isNumber && (isFloat || isInteger && wholeNumber.MatchString(c.text)):
		return formatNumber(c.text, number, isFloat, spec)
	case isFloat || isInteger || spec != "":
		return "", false
	case c.kind == kindBool:
		return strings.ToUpper(c.text[:1]) + c.text[1:], true
	}
	return c.text, c.kind == kindString && class != "PrimitiveBoolean"
}

// formatNumber formats a number that is given both as its digits and as a float.
func formatNumber(digits string, number float64, isFloat bool, spec string) (string, bool) {
	size := math.Abs(number)
	switch {
	case size == 0 && math.Signbit(number): // Python's integers have no negative zero
		return "", false
	case strings.HasSuffix(spec, "f"):
		return fmt.Sprintf("%"+spec, number), true
	case isFloat:
		text := strconv.FormatFloat(number, 'f', -1, 64)
		if !strings.Contains(text, ".") {
			text += ".0"
		}
		return text, spec == "" && (size == 0 || size >= 1e-4 && size < 1e16) // beyond these, Python writes an exponent
	case spec == "":
		return digits, true
	}
	whole, err := strconv.ParseInt(digits, 10, 64)
	return fmt.Sprintf("%"+spec, whole), err == nil
}
