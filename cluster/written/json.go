package written

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/ahelme/comfyume/cluster"
)

// JSON returns the text of a JSON file. If it is not valid JSON, the error has the line, the
// column and the cause.
func JSON(raw []byte) ([]byte, error) {
	text, err := Text(raw)
	if err != nil {
		return nil, err
	}
	out := []byte(text)
	if err := CheckJSON(out); err != nil {
		return nil, err
	}
	return out, nil
}

// CheckJSON is the check of JSON for text that is already decoded.
func CheckJSON(text []byte) error {
	if json.Valid(text) {
		return nil
	}
	if len(bytes.TrimSpace(text)) == 0 {
		return cluster.Errorf(cluster.Invalid, "not valid JSON: it is empty")
	}
	// The extra byte is invalid everywhere, so incomplete text also fails at a position.
	at := len(text)
	syntax, ok := errors.AsType[*json.SyntaxError](json.Unmarshal(append(text[:at:at], 0), new(json.RawMessage)))
	if ok {
		at = min(max(int(syntax.Offset)-1, 0), at)
	}
	at, cause := syntaxCause(text, at)
	before := lineEndings.Replace(string(text[:at]))
	column := utf8.RuneCountInString(before[strings.LastIndexByte(before, '\n')+1:]) + 1
	return cluster.Errorf(cluster.Invalid, "not valid JSON at line %d, column %d: %s", strings.Count(before, "\n")+1, column, cause)
}

// JSONError rewords an error from decoding text with encoding/json.
func JSONError(text []byte, err error) error {
	if invalid := CheckJSON(text); invalid != nil {
		return invalid
	}
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		if wrong.Field == "" {
			return cluster.Errorf(cluster.Invalid, "expected %s", jsonType(wrong.Type))
		}
		return cluster.Errorf(cluster.Invalid, "the field %q must be %s", cluster.Plain(wrong.Field, 100), jsonType(wrong.Type))
	}
	return cluster.Errorf(cluster.Invalid, "%s", cluster.Plain(strings.TrimPrefix(err.Error(), "json: "), 300))
}

func jsonType(t reflect.Type) string {
	switch kind := t.Kind(); {
	case kind == reflect.Bool:
		return "true or false"
	case kind == reflect.String:
		return "a string"
	case kind >= reflect.Int && kind <= reflect.Uint64:
		return "a whole number within its range"
	case kind == reflect.Float32 || kind == reflect.Float64:
		return "a number"
	case kind == reflect.Slice || kind == reflect.Array:
		return "a list"
	}
	return "a JSON object"
}

const jsonSpace = " \t\r\n"

// syntaxCause explains why text stops being JSON at an offset, and returns the offset to correct.
func syntaxCause(text []byte, at int) (int, string) {
	if at == len(text) {
		return len(bytes.TrimRight(text, jsonSpace)), "the text ends too early, so it is incomplete or a closing bracket or quote is missing"
	}
	r, _ := utf8.DecodeRune(text[at:])
	open, inString := nesting(text[:at])
	before := bytes.TrimRight(text[:at], jsonSpace)
	var last byte
	if len(before) > 0 {
		last = before[len(before)-1]
	}
	word := len(bytes.TrimRightFunc(text[:at], unicode.IsLetter))
	switch {
	case inString && (r == '\n' || r == '\r'):
		return at, `a closing quote is missing, or a line break inside a string must be written as \n`
	case inString && r < ' ':
		return at, `a tab or control character inside a string must be escaped, such as \t`
	case inString:
		return max(bytes.LastIndexByte(text[:at], '\\'), 0), `a backslash inside a string must be doubled (\\)`
	case r == '/' || r == '#':
		return at, "comments are not allowed"
	case strings.ContainsRune("'‘’“”„", r):
		return at, `strings need straight double quotes (")`
	case r == '<' && last == 0:
		return at, "this is a web page or XML. If it came from a link, download the raw file instead"
	case last != 0 && len(open) == 0 && json.Valid(before):
		return at, "there is extra text after the end of the JSON"
	case last == ',' && (r == '}' || r == ']'):
		return len(before) - 1, "remove the comma before the closing bracket"
	case r >= utf8.RuneSelf && !unicode.IsPrint(r), r < ' ' && !unicode.IsSpace(r):
		return at, fmt.Sprintf("remove the invisible character %U", r)
	case (r == '{' || r == '[') && len(open) >= maxDepth:
		return at, "it is nested too deeply"
	}
	if len(open) > 0 {
		switch inObject := open[len(open)-1] == '{'; {
		case accepts(text[:at], ":"):
			return at, "a colon is missing after the name"
		case inObject && (last == '{' || last == ','):
			return at, "expected a name in double quotes"
		case accepts(text[:at], ",") && (r == '}' || r == ']'):
			return at, "this closing bracket does not match the opening one"
		case accepts(text[:at], ",") && (r == '"' || r == '{' || r == '[' || len(before) < at):
			return at, "a comma is missing before this"
		}
	}
	if unicode.IsLetter(r) || word < at {
		return word, "expected a number, true, false, null or text in double quotes"
	}
	return at, fmt.Sprintf("unexpected character %q", r)
}

// maxDepth is how deeply encoding/json lets values nest.
const maxDepth = 10000

// accepts reports whether JSON that begins with prefix may continue with next.
func accepts(prefix []byte, next string) bool {
	text := append(prefix[:len(prefix):len(prefix)], next+"\x00"...)
	syntax, ok := errors.AsType[*json.SyntaxError](json.Unmarshal(text, new(json.RawMessage)))
	return ok && int(syntax.Offset) == len(text)
}

// nesting returns the brackets that are open at the end of a valid prefix of JSON, and whether
// it ends inside a string.
func nesting(prefix []byte) (open []byte, inString bool) {
	for i := 0; i < len(prefix); i++ {
		switch c := prefix[i]; {
		case c == '"':
			inString = !inString
		case inString && c == '\\':
			i++
		case inString:
		case c == '{' || c == '[':
			open = append(open, c)
		case (c == '}' || c == ']') && len(open) > 0:
			open = open[:len(open)-1]
		}
	}
	return open, inString
}
