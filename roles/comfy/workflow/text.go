package workflow

import (
	"encoding/json"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/cases"
	"golang.org/x/text/language"
)

// caseCost is the share of maxComputedText that converting the case of one byte uses.
const caseCost = 16

// evaluateText computes the output of one of ComfyUI's text nodes. The result is unknown wherever
// it could differ from Python's.
func (t *tracer) evaluateText(n *Node) constant {
	switch n.ClassType {
	case "PreviewAny":
		return textConstant(t.formatValue(t.input(n, "source"), ""))
	case "CustomCombo":
		if s, ok := t.strings(n, "choice"); ok {
			return constant{kindString, s[0]}
		}
	case "SaveText":
		if s, ok := t.strings(n, "text"); ok {
			return constant{kindString, s[0]}
		}
	case "StringConcatenate":
		if s, ok := t.operands(n, 1, "string_a", "delimiter", "string_b"); ok {
			return constant{kindString, strings.Join(s, "")}
		}
	case "StringReplace":
		s, ok := t.strings(n, "string", "find", "replace")
		if ok && t.reserveText(len(s[0])) && t.reserveText(strings.Count(s[0], s[1])*len(s[2])) {
			return constant{kindString, strings.ReplaceAll(s[0], s[1], s[2])}
		}
	case "StringFormat":
		return textConstant(t.format(n))
	case "StringTrim":
		if s, ok := t.operands(n, 1, "string", "mode"); ok {
			return textConstant(trim(s[0], s[1]))
		}
	case "CaseConverter":
		if s, ok := t.operands(n, caseCost, "string", "mode"); ok {
			return textConstant(convertCase(s[0], s[1]))
		}
	case "StringSubstring":
		return textConstant(t.substring(n))
	case "StringLength":
		if s, ok := t.operands(n, 1, "string"); ok {
			return numberConstant(float64(utf8.RuneCountInString(s[0])))
		}
	case "StringContains":
		return t.compareText(n, "string", "substring", strings.Contains)
	case "StringCompare":
		return t.compareText(n, "string_a", "string_b", comparisons[t.constantAt(n, "mode").short()])
	case "JsonExtractString":
		if s, ok := t.operands(n, 4, "json_string", "key"); ok {
			return textConstant(jsonString(s[0], s[1]))
		}
	case "RegexMatch":
		if m, ok := t.search(n, 1); ok {
			return constant{kindBool, strconv.FormatBool(len(m.spans) > 0)}
		}
	case "RegexExtract":
		return textConstant(t.regexExtract(n))
	case "RegexReplace":
		return textConstant(t.regexReplace(n))
	}
	return constant{}
}

func textConstant(text string, known bool) constant {
	if !known {
		return constant{}
	}
	return constant{kindString, text}
}

// short returns the text of an option such as a mode, or "" if it is too long to be one.
func (c constant) short() string {
	if len(c.text) > maxNameBytes {
		return ""
	}
	return c.text
}

// operands evaluates string inputs that a node reads in full, and reserves cost for each of their bytes.
func (t *tracer) operands(n *Node, cost int, names ...string) ([]string, bool) {
	s, ok := t.strings(n, names...)
	size := 0
	for _, text := range s {
		size += len(text)
	}
	return s, ok && t.reserveText(cost*size)
}

// integer evaluates an input to a whole number.
func (t *tracer) integer(n *Node, name string) (int, bool) {
	c := t.constantAt(n, name)
	if c.kind != kindNumber {
		return 0, false
	}
	i, err := strconv.Atoi(c.text)
	return i, err == nil
}

// flag evaluates a boolean input, which has the value fallback if the node lacks it.
func (t *tracer) flag(n *Node, name string, fallback bool) (value, known bool) {
	in := t.input(n, name)
	if in == nil {
		return fallback, true
	}
	c := t.constant(in)
	return c.text == "true", c.kind == kindBool
}

// isPythonSpace matches str.isspace, which includes four separators that Unicode does not.
func isPythonSpace(r rune) bool { return unicode.IsSpace(r) || r >= 0x1c && r <= 0x1f }

func trim(text, mode string) (string, bool) {
	switch mode {
	case "Both":
		return strings.TrimFunc(text, isPythonSpace), true
	case "Left":
		return strings.TrimLeftFunc(text, isPythonSpace), true
	case "Right":
		return strings.TrimRightFunc(text, isPythonSpace), true
	}
	return "", false
}

// convertCase follows str.upper, lower, capitalize and title. It declines to lower a capital sigma,
// whose form depends on its neighbours.
func convertCase(text, mode string) (string, bool) {
	lower, title := cases.Lower(language.Und), cases.Title(language.Und)
	switch {
	case mode == "UPPERCASE":
		return cases.Upper(language.Und).String(text), true
	case strings.ContainsRune(text, 'Σ'):
		return "", false
	case mode == "lowercase":
		return lower.String(text), true
	case mode == "Capitalize":
		_, first := utf8.DecodeRuneInString(text)
		return title.String(text[:first]) + lower.String(text[first:]), true
	case mode != "Title Case":
		return "", false
	}
	var out strings.Builder
	caser := title
	for _, r := range text {
		if unicode.Is(unicode.Lm, r) && unicode.Is(unicode.Other_Lowercase, r) {
			return "", false // whether these have a case depends on Python's version
		}
		out.WriteString(caser.String(string(r)))
		caser = title
		if unicode.In(r, unicode.Ll, unicode.Lu, unicode.Lt, unicode.Other_Lowercase, unicode.Other_Uppercase) {
			caser = lower
		}
	}
	return out.String(), true
}

// substring slices by code point. A negative position counts from the end.
func (t *tracer) substring(n *Node) (string, bool) {
	s, ok := t.operands(n, 4, "string")
	start, hasStart := t.integer(n, "start")
	end, hasEnd := t.integer(n, "end")
	if !ok || !hasStart || !hasEnd {
		return "", false
	}
	runes := []rune(s[0])
	clamp := func(i int) int {
		if i < 0 {
			i += len(runes)
		}
		return min(max(i, 0), len(runes))
	}
	return string(runes[clamp(start):max(clamp(start), clamp(end))]), true
}

// comparisons are the modes of Compare Text.
var comparisons = map[string]func(a, b string) bool{
	"Equal":       func(a, b string) bool { return a == b },
	"Starts With": strings.HasPrefix,
	"Ends With":   strings.HasSuffix,
}

// compareText applies compare, which may be nil, to two inputs of a node.
func (t *tracer) compareText(n *Node, first, second string, compare func(a, b string) bool) constant {
	s, ok := t.operands(n, caseCost, first, second)
	sensitive, known := t.flag(n, "case_sensitive", true)
	if !ok || !known || compare == nil {
		return constant{}
	}
	for i := 0; i < len(s) && !sensitive; i++ {
		if s[i], ok = convertCase(s[i], "lowercase"); !ok {
			return constant{}
		}
	}
	return constant{kindBool, strconv.FormatBool(compare(s[0], s[1]))}
}

// jsonString returns a string member of a JSON object, or "" for a missing one. ComfyUI's releases
// disagree about text that is not exactly one object.
func jsonString(document, key string) (string, bool) {
	var members map[string]json.RawMessage
	if json.Unmarshal([]byte(document), &members) != nil || members == nil {
		return "", false
	}
	var value string
	if raw, found := members[key]; found && json.Unmarshal(raw, &value) != nil {
		return "", false
	}
	return value, true
}
