package written_test

import (
	"encoding/json"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/written"
)

func TestInvalidJSONHasAPositionAndACause(t *testing.T) {
	for text, want := range map[string]string{
		" \n":                      "it is empty",
		"{\r\n\"é\": 1,\r\n}":      "line 2, column 7: remove the comma",
		"{\"a\": 1\n \"b\": 2}":    "line 2, column 2: a comma is missing",
		"{\"a\": [1, 2\n":          "line 1, column 12: the text ends too early",
		`{"a": "C:\Users"}`:        "column 10: a backslash",
		"{\"a\": \"b\n}":           "column 9: a closing quote is missing",
		"{\"a\": \"\t\"}":          "column 8: a tab",
		`{“a”: 1}`:                 "column 2: strings need straight double quotes",
		`{a: 1}`:                   "column 2: expected a name",
		`{"a" 1}`:                  "column 6: a colon is missing",
		`{"a": True}`:              "column 7: expected a number, true",
		`{"a": none}`:              "column 7: expected a number, true",
		`{"a": [1}`:                "column 9: this closing bracket",
		"// mine\n{}":              "line 1, column 1: comments",
		"{}\n{}":                   "line 2, column 1: there is extra text",
		"{\u00a0}":                 "column 2: remove the invisible character U+00A0",
		"<!DOCTYPE html>":          "a web page",
		strings.Repeat("[", 10001): "nested too deeply",
	} {
		if _, err := written.JSON([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40q: got %v, want %q", text, err, want)
		}
	}
}

func TestDamagedJSONIsAlwaysExplained(t *testing.T) {
	const whole = "{\n\"a\": [1.5e3, true, null],\n\"é\": {\"b\": \"x\\n\\u00e9\"}\n}"
	explained := regexp.MustCompile(`^not valid JSON at line [1-5], column \d+: \w`)
	random := rand.New(rand.NewPCG(32, 5))
	alphabet := []rune("{}[]\",:\\ \nx1-é")
	for range 3000 {
		text := []rune(whole)
		text[random.IntN(len(text))] = alphabet[random.IntN(len(alphabet))]
		raw := []byte(string(text[:len(text)-random.IntN(2)*random.IntN(20)]))
		if _, err := written.JSON(raw); json.Valid(raw) != (err == nil) || err != nil && !explained.MatchString(err.Error()) {
			t.Fatalf("%q: %v", raw, err)
		}
	}
}

func TestJSONErrorNamesTheField(t *testing.T) {
	var into struct {
		Users []string `json:"users"`
	}
	for text, want := range map[string]string{`{"users": "zoe"}`: `the field "users" must be a list`, `[]`: "expected a JSON object"} {
		if err := written.JSONError([]byte(text), json.Unmarshal([]byte(text), &into)); err.Error() != want {
			t.Errorf("%s: got %q, want %q", text, err, want)
		}
	}
}
