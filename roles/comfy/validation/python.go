package validation

import (
	"encoding/json"
	"fmt"
	"math"
	"math/big"
	"regexp"
	"strconv"
	"strings"
	"unicode"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
)

// number is one of Python's: whole however long, or real.
type number struct {
	whole *big.Int // nil for a real one
	real  float64
}

// maxDigits of a whole number: Python reads no more of them from a text.
const maxDigits = 4300

var (
	wholeText = regexp.MustCompile(`^[+-]?[0-9]+(_[0-9]+)*$`)
	realText  = regexp.MustCompile(`(?i)^[+-]?([0-9]+(_[0-9]+)*\.?([0-9]+(_[0-9]+)*)?|\.[0-9]+(_[0-9]+)*)(e[+-]?[0-9]+(_[0-9]+)*)?$|^[+-]?(inf|infinity|nan)$`)
)

func readWhole(s string) (number, bool) {
	if len(s) > maxDigits || !wholeText.MatchString(s) {
		return number{}, false
	}
	n, ok := new(big.Int).SetString(strings.ReplaceAll(strings.TrimPrefix(s, "+"), "_", ""), 10)
	return number{whole: n}, ok
}

func readReal(s string) (number, bool) {
	if !realText.MatchString(s) {
		return number{}, false
	}
	f, _ := strconv.ParseFloat(strings.ReplaceAll(s, "_", ""), 64) // out of range is infinite
	return number{real: f}, true
}

// readNumber reads a JSON number, or a truth value, which is 0 or 1.
func readNumber(raw json.RawMessage) (number, bool) {
	switch s := string(raw); s {
	case "true":
		return number{whole: big.NewInt(1)}, true
	case "false":
		return number{whole: new(big.Int)}, true
	default:
		if n, ok := readWhole(s); ok {
			return n, true
		}
		return readReal(s)
	}
}

// toInt is int(); the error is in Python's words.
func toInt(raw json.RawMessage) (number, error) {
	if s, ok := rawjson.Text(raw); ok {
		if n, ok := readWhole(strings.TrimSpace(s)); ok {
			return n, nil
		}
		return number{}, fmt.Errorf("invalid literal for int() with base 10: %s", clip(represent(raw)))
	}
	n, ok := readNumber(raw)
	switch {
	case !ok:
		return number{}, fmt.Errorf("int() argument must be a string, a bytes-like object or a real number, not '%s'", typeOf(raw))
	case n.whole != nil:
		return n, nil
	case math.IsNaN(n.real):
		return number{}, fmt.Errorf("cannot convert float NaN to integer")
	case math.IsInf(n.real, 0):
		return number{}, fmt.Errorf("cannot convert float infinity to integer")
	}
	whole, _ := big.NewFloat(n.real).Int(nil)
	return number{whole: whole}, nil
}

// toFloat is float(), likewise.
func toFloat(raw json.RawMessage) (number, error) {
	if s, ok := rawjson.Text(raw); ok {
		if n, ok := readReal(strings.TrimSpace(s)); ok {
			return n, nil
		}
		return number{}, fmt.Errorf("could not convert string to float: %s", clip(represent(raw)))
	}
	n, ok := readNumber(raw)
	if !ok {
		return number{}, fmt.Errorf("float() argument must be a string or a real number, not '%s'", typeOf(raw))
	}
	if n.whole != nil {
		f, _ := new(big.Float).SetInt(n.whole).Float64()
		if math.IsInf(f, 0) {
			return number{}, fmt.Errorf("int too large to convert to float")
		}
		return number{real: f}, nil
	}
	return n, nil
}

// less is a < b, exactly; what is no number is less than nothing.
func (a number) less(b number) bool {
	if a.whole == nil && math.IsNaN(a.real) || b.whole == nil && math.IsNaN(b.real) {
		return false
	}
	return a.exact().Cmp(b.exact()) < 0
}

func (a number) exact() *big.Float {
	if a.whole != nil {
		return new(big.Float).SetInt(a.whole)
	}
	return big.NewFloat(a.real)
}

func (a number) String() string {
	if a.whole != nil {
		return a.whole.String()
	}
	size := math.Abs(a.real)
	switch {
	case math.IsNaN(a.real):
		return "nan"
	case math.IsInf(a.real, 0):
		return strings.ToLower(strings.TrimPrefix(fmt.Sprint(a.real), "+"))
	case size != 0 && (size < 1e-4 || size >= 1e16):
		return strconv.FormatFloat(a.real, 'e', -1, 64)
	}
	s := strconv.FormatFloat(a.real, 'f', -1, 64)
	if !strings.Contains(s, ".") {
		s += ".0"
	}
	return s
}

// equal is ==, as far as choices in lists go.
func equal(a, b json.RawMessage) bool {
	x, isText := rawjson.Text(a)
	y, text := rawjson.Text(b)
	if isText || text {
		return isText && text && x == y
	}
	n, ok := readNumber(a)
	m, number := readNumber(b)
	if ok && number {
		return !n.less(m) && !m.less(n)
	}
	return represent(a) == represent(b)
}

func typeOf(raw json.RawMessage) string {
	switch rawjson.Begins(raw) {
	case '{':
		return "dict"
	case '[':
		return "list"
	case '"':
		return "str"
	case 'n', 0:
		return "NoneType"
	}
	return "number"
}

// represent is repr(): ComfyUI shows values and lists so.
func represent(raw json.RawMessage) string {
	if s, ok := rawjson.Text(raw); ok {
		return quoted(s)
	}
	if n, ok := readNumber(raw); ok {
		switch string(raw) {
		case "true":
			return "True"
		case "false":
			return "False"
		}
		return n.String()
	}
	if all, err := rawjson.ParseArray(raw); err == nil {
		return representAll(all)
	}
	if o, err := rawjson.ParseObject(raw); err == nil {
		parts := make([]string, len(o))
		for i, f := range o {
			parts[i] = quoted(f.Key) + ": " + represent(f.Value)
		}
		return "{" + strings.Join(parts, ", ") + "}"
	}
	return "None"
}

func representAll(all []json.RawMessage) string {
	parts := make([]string, len(all))
	for i, v := range all {
		parts[i] = represent(v)
	}
	return "[" + strings.Join(parts, ", ") + "]"
}

func quoted(s string) string {
	q := "'"
	if strings.Contains(s, "'") && !strings.Contains(s, `"`) {
		q = `"`
	}
	var b strings.Builder
	b.WriteString(q)
	for _, r := range s {
		switch {
		case r == '\\' || string(r) == q:
			b.WriteByte('\\')
			b.WriteRune(r)
		case unicode.IsPrint(r):
			b.WriteRune(r)
		default:
			c := strconv.QuoteRuneToASCII(r)
			b.WriteString(c[1 : len(c)-1])
		}
	}
	return b.String() + q
}

// shown is str().
func shown(raw json.RawMessage) string {
	if s, ok := rawjson.Text(raw); ok {
		return clip(s)
	}
	return clip(represent(raw))
}

// clip bounds a value inside a sentence: people paste pictures into nodes.
func clip(s string) string {
	if len(s) > maxShown {
		return strings.ToValidUTF8(s[:maxShown], "") + "..."
	}
	return s
}

const maxShown = 300
