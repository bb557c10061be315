package rawjson

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/written"
)

// ErrTooLarge is met by foreign input over the size or depth that this package
// is willing to walk.
var ErrTooLarge = errors.New("input is too large or nested too deeply")

// ErrMalformed is met by foreign input that is not of the expected shape.
var ErrMalformed = errors.New("malformed input")

// Malformed returns an error that matches ErrMalformed and has only the given text, for showing to a user.
func Malformed(format string, args ...any) error { return malformedError(fmt.Sprintf(format, args...)) }

type malformedError string

func (e malformedError) Error() string { return string(e) }

func (malformedError) Unwrap() error { return ErrMalformed }

// Limits on foreign JSON. A workflow with pictures pasted into it (krita sends
// them in the prompt) reaches tens of MB; depth beyond a few dozen is an attack.
const (
	MaxDepth = 128
	MaxBytes = 256 << 20
)

// Field is one member of a JSON object: its decoded key and its value as it
// stood in the input.
type Field struct {
	Key   string
	Value json.RawMessage
}

// Object is a JSON object whose members keep their order.
type Object []Field

// Lookup finds the value of key. When a key stands twice the last one counts,
// as it does for Python and for browsers.
func (o Object) Lookup(key string) (json.RawMessage, bool) {
	for _, f := range slices.Backward(o) {
		if f.Key == key {
			return f.Value, true
		}
	}
	return nil, false
}

// Text is the value of key when it is a string, "" otherwise.
func (o Object) Text(key string) string {
	v, _ := o.Lookup(key)
	s, _ := Text(v)
	return s
}

// Set replaces the value of key or appends it.
func (o *Object) Set(key string, value json.RawMessage) {
	for i := range *o {
		if (*o)[i].Key == key {
			(*o)[i].Value = value
			return
		}
	}
	*o = append(*o, Field{Key: key, Value: value})
}

// Delete removes every member called key.
func (o *Object) Delete(key string) {
	*o = slices.DeleteFunc(*o, func(f Field) bool { return f.Key == key })
}

// MarshalJSON writes the members in order. A nil Object is {}.
func (o Object) MarshalJSON() ([]byte, error) { return o.Bytes(), nil }

// Bytes writes the members without looking at their values again: documents of
// many MB pass through here, and the standard encoder would compact each level.
func (o Object) Bytes() json.RawMessage {
	size := 2
	for _, f := range o {
		size += len(f.Key) + len(f.Value) + 8
	}
	b := append(make([]byte, 0, size), '{')
	for i, f := range o {
		if i > 0 {
			b = append(b, ',')
		}
		b = append(append(b, Quote(f.Key)...), ':')
		if len(f.Value) == 0 {
			b = append(b, "null"...)
		}
		b = append(b, f.Value...)
	}
	return append(b, '}')
}

// List writes an array of values that are JSON already.
func List(values []json.RawMessage) json.RawMessage {
	b := []byte{'['}
	for i, v := range values {
		if i > 0 {
			b = append(b, ',')
		}
		b = append(b, v...)
	}
	return append(b, ']')
}

// UnmarshalJSON reads an object; null becomes an empty one.
func (o *Object) UnmarshalJSON(raw []byte) error {
	if IsNull(raw) {
		*o = nil
		return nil
	}
	parsed, err := ParseObject(slices.Clone(raw))
	if err != nil {
		return err
	}
	*o = parsed
	return nil
}

// ParseObject reads raw as an object without touching its values, which alias raw.
func ParseObject(raw json.RawMessage) (Object, error) {
	if err := Check(raw); err != nil {
		return nil, err
	}
	spans, ok := ObjectSpans(raw, 0)
	if !ok {
		return nil, Malformed("expected a JSON object")
	}
	out := make(Object, len(spans))
	for i, s := range spans {
		out[i] = Field{Key: s.Key, Value: json.RawMessage(raw[s.Start:s.End:s.End])}
	}
	return out, nil
}

// ParseArray reads raw as an array without touching its values, which alias raw.
func ParseArray(raw json.RawMessage) ([]json.RawMessage, error) {
	if err := Check(raw); err != nil {
		return nil, err
	}
	spans, ok := ArraySpans(raw, 0)
	if !ok {
		return nil, Malformed("expected a list")
	}
	out := make([]json.RawMessage, len(spans))
	for i, s := range spans {
		out[i] = json.RawMessage(raw[s.Start:s.End:s.End])
	}
	return out, nil
}

// Check accepts exactly one JSON value within the limits. The span walkers
// below rely on it and do not check grammar again.
func Check(raw []byte) error {
	if len(raw) > MaxBytes {
		return fmt.Errorf("JSON of %d bytes: %w", len(raw), ErrTooLarge)
	}
	if levels, _, _ := Size(raw); levels > MaxDepth {
		return fmt.Errorf("JSON nesting exceeds %d levels: %w", MaxDepth, ErrTooLarge)
	}
	if err := written.CheckJSON(raw); err != nil {
		return malformedError(cluster.MessageOf(err))
	}
	return nil
}

// Size measures a document without taking it apart: how deep it is nested, how many
// members its objects have, and how many commas part values. It needs no valid input.
func Size(raw []byte) (levels, members, commas int) {
	level, inString := 0, false
	for i := 0; i < len(raw); i++ {
		switch c := raw[i]; {
		case inString && c == '\\':
			i++
		case c == '"':
			inString = !inString
		case inString:
		case c == '{' || c == '[':
			level++
			levels = max(levels, level)
		case c == '}' || c == ']':
			level--
		case c == ':':
			members++
		case c == ',':
			commas++
		}
	}
	return levels, members, commas
}

// Quote writes s as a JSON string without HTML escaping: ids and names shall
// look on the wire as they look to people.
func Quote(s string) json.RawMessage {
	if plainString([]byte(s)) {
		return json.RawMessage(`"` + s + `"`)
	}
	return Encode(s)
}

// Encode marshals a value of our own making, which cannot fail, without HTML
// escaping.
func Encode(v any) json.RawMessage {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		return json.RawMessage("null")
	}
	return bytes.TrimRight(b.Bytes(), "\n")
}

// unquote decodes a JSON string; anything else gives "".
func unquote(raw []byte) string {
	if n := len(raw); n >= 2 && raw[0] == '"' && plainString(raw[1:n-1]) {
		return string(raw[1 : n-1])
	}
	var s string
	if json.Unmarshal(raw, &s) != nil {
		return ""
	}
	return s
}

// plainString reports that inner needs no decoding: printable ASCII, no escape.
func plainString(inner []byte) bool {
	for _, c := range inner {
		if c == '\\' || c == '"' || c < 0x20 || c >= 0x80 {
			return false
		}
	}
	return true
}

// Begins is the first sign of a document: '{', '[', '"', a digit. It is 0 for none.
func Begins(raw []byte) byte {
	if i := skipSpace(raw, 0); i < len(raw) {
		return raw[i]
	}
	return 0
}

// Text decodes raw when it is a JSON string.
func Text(raw json.RawMessage) (string, bool) {
	raw = bytes.TrimSpace(raw)
	if len(raw) == 0 || raw[0] != '"' {
		return "", false
	}
	var s string
	if err := json.Unmarshal(raw, &s); err != nil {
		return "", false
	}
	return s, true
}

// IsNull reports whether raw is null, or nothing at all.
func IsNull(raw []byte) bool {
	raw = bytes.TrimSpace(raw)
	return len(raw) == 0 || string(raw) == "null"
}

// Scalar reads a string, or a number or word as it is written.
func Scalar(raw json.RawMessage) string {
	if s, ok := Text(raw); ok {
		return s
	}
	if IsNull(raw) || raw[0] == '{' || raw[0] == '[' {
		return ""
	}
	return string(raw)
}

// OrEmpty is {} for nothing.
func OrEmpty(raw json.RawMessage) json.RawMessage {
	if len(raw) == 0 {
		return json.RawMessage("{}")
	}
	return raw
}

// NotNil is an empty list for none: pages look into it.
func NotNil(s []string) []string {
	if s == nil {
		return []string{}
	}
	return s
}
