package workflow_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// promptGraph returns the video with a node as its prompt, and some values for that node to read.
func promptGraph(node string, more ...nodes) nodes {
	graph := twoPassVideo()
	maps.Copy(graph, nodes{
		"text": node, "words": `PrimitiveStringMultiline "value":"a tram at night"`, "int": `PrimitiveInt "value":35`,
		"float": `PrimitiveFloat "value":2`, "bool": `PrimitiveBoolean "value":true`, "llm": `TextGenerate "prompt":"an instruction"`,
	})
	for _, ns := range more {
		maps.Copy(graph, ns)
	}
	return graph
}

// The expected values are the results of ComfyUI 0.33's nodes.
func TestTextNodesMatchComfyUI(t *testing.T) {
	for _, c := range []struct{ node, want string }{
		{`StringFormat "f_string":"{a}, shot on 35mm", "values.a":@words.0`, "a tram at night, shot on 35mm"},
		{`StringFormat "f_string":"{{{a}mm}} f/{b} {c} {a:04d} {b:.2f}", "values.a":@int.0, "values.b":@float.0, "values.c":@bool.0`, "{35mm} f/2.0 True 0035 2.00"},
		{`StringTrim "string":"\u001c\u00a0 rain \n", "mode":"Both"`, "rain"},
		{`StringTrim "string":" rain ", "mode":"Left"`, "rain "},
		{`StringTrim "string":" rain ", "mode":"Right"`, " rain"},
		{`CaseConverter "string":"Straße", "mode":"UPPERCASE"`, "STRASSE"},
		{`CaseConverter "string":"CAFÉ", "mode":"lowercase"`, "café"},
		{`CaseConverter "string":"élan VITAL", "mode":"Capitalize"`, "Élan vital"},
		{`CaseConverter "string":"it's 35mm FILM", "mode":"Title Case"`, "It'S 35Mm Film"},
		{`StringSubstring "string":"é😀 tram!", "start":1, "end":-1`, "😀 tram"},
		{`StringSubstring "string":"tram", "start":-9, "end":99`, "tram"},
		{`StringSubstring "string":"tram", "start":3, "end":1`, ""},
		{`StringLength "string":"é😀"`, "2"},
		{`StringContains "string":@words.0, "substring":"TRAM", "case_sensitive":false`, "True"},
		{`StringCompare "string_a":@words.0, "string_b":"NIGHT", "mode":"Ends With", "case_sensitive":true`, "False"},
		{`JsonExtractString "json_string":"{\"shot\":\"a tram\"}", "key":"shot"`, "a tram"},
		{`JsonExtractString "json_string":"{\"shot\":\"a tram\"}", "key":"Shot"`, ""},
		{`RegexMatch "string":@words.0, "regex_pattern":"\\bTRAM\\b", "case_insensitive":true, "multiline":false, "dotall":false`, "True"},
		{`RegexReplace "string":"she wears {Outfit}", "regex_pattern":"{outfit}", "replace":"a $1 coat"`, "she wears a $1 coat"},
		{`RegexReplace "string":"a tram a bus", "regex_pattern":"a (\\w+)", "replace":"\\1s", "count":1`, "trams a bus"},
		{`RegexExtract "string":"one\ntwo\nthree", "regex_pattern":"^(?:[^\\n]*\\n){1}([^\\n]*)(?:\\n|$)", "mode":"First Group", "case_insensitive":false, "multiline":false, "dotall":false, "group_index":1`, "two"},
		{`RegexExtract "string":"24 or 35", "regex_pattern":"\\d+", "mode":"All Matches", "case_insensitive":true, "multiline":false, "dotall":false, "group_index":1`, "24\n35"},
	} {
		g := promptGraph(`PreviewAny "source":@node.0`, nodes{"node": c.node}).graph(t, nil)
		text, _ := g.Node("positive")
		if got, known := g.Constants()(&text.Inputs[0]); got != c.want || !known {
			t.Errorf("%s = %q (known: %t), want %q", c.node, got, known, c.want)
		}
		if f := g.Facts("save"); f.Prompt != strings.TrimSpace(c.want) || f.AsTyped != nil {
			t.Errorf("%s has the prompt %q, as typed %v", c.node, f.Prompt, f.AsTyped)
		}
	}
}

func TestUnknownResultsShowTheTypedWords(t *testing.T) {
	const typed = "a tram at night"
	for node, want := range map[string]string{
		`StringFormat "f_string":"{b!r} {a}", "values.b":"rain", "values.a":@words.0`:       "{b!r} {a}\n" + typed + "\nrain",
		`StringFormat "f_string":"{a} mm", "values.a":35`:                                   "{a} mm",
		`StringConcatenate "string_a":@words.0, "string_b":@llm.0, "delimiter":";"`:         typed,
		`StringTrim "string":@llm.0, "mode":"Both"`:                                         "",
		`CaseConverter "string":"ΟΔΟΣ", "mode":"lowercase"`:                                 "ΟΔΟΣ",
		`AddTextSuffix "suffix":"35mm", "texts":@words.0`:                                   typed + "\n35mm",
		`JsonExtractString "json_string":"see {\"a\":\"b\"}", "key":"a"`:                    `see {"a":"b"}`,
		`RegexExtract "string":@words.0, "regex_pattern":".+(?= at)", "mode":"First Match"`: typed,
		`RegexExtract "string":@words.0, "regex_pattern":"(a)t", "mode":"All Matches"`:      typed,
		`RegexReplace "string":"café", "regex_pattern":"\\w+", "replace":""`:                "café",
		`RegexReplace "string":"rain\n", "regex_pattern":"n$", "replace":""`:                "rain",
		`RegexReplace "string":"rain", "regex_pattern":"a*", "replace":"-"`:                 "rain\n-",
		`RegexReplace "string":"rain", "regex_pattern":"[B-𞥂]", "replace":""`:               "rain",
		`RegexReplace "string":"rain", "regex_pattern":"a{,2}", "replace":""`:               "rain",
	} {
		f := promptGraph(node).graph(t, nil).Facts("save")
		if f.Prompt != want || f.PromptAsTyped() != (want != "") || f.Negative != "blurry" || len(f.AsTyped) > 1 {
			t.Errorf("%s has the prompt %q, as typed %v; want %q", node, f.Prompt, f.AsTyped, want)
		}
	}

	f := promptGraph(`TextGenerateLTX2Prompt "prompt":@cut.0`, nodes{
		"cut": `TruncateText "texts":@words.0, "max_length":6`, "negative": `CLIPTextEncode "text":@blur.0`, "blur": `TextToUppercase "texts":"blurry"`,
	}).graph(t, nil).Facts("save")
	if f.Prompt != typed || !f.Enhanced || f.Negative != "blurry" || !slices.Equal(f.AsTyped, []string{"prompt", "negative"}) {
		t.Errorf("an enhanced prompt and a negative prompt with unknown results: %+v", f)
	}
}

func TestTextNodesAreBounded(t *testing.T) {
	long := `PrimitiveString "value":"` + strings.Repeat("a", 100_000) + `"`
	for name, graph := range map[string]nodes{
		"formats":      largeGraph(60, `PrimitiveString "value":"ha"`, `StringFormat "f_string":"{a}{a}{a}", "values.a":@P.0`),
		"padding":      largeGraph(60, long, `StringFormat "f_string":"{a:999999999999}", "values.a":@P.0`),
		"replacements": largeGraph(60, `PrimitiveString "value":"ha"`, `RegexReplace "string":@P.0, "regex_pattern":"(.+)", "replace":"\\1\\1\\1"`),
		"rescans":      largeGraph(60, long, `RegexReplace "string":@P.0, "regex_pattern":"a*b|a", "replace":"a"`),
		"cases":        largeGraph(60, long, `CaseConverter "string":@P.0, "mode":"Title Case"`),
	} {
		graph["text"] = `PrimitiveString "value":@chain60.0`
		if f := graph.graph(t, nil).Facts("save"); f.Prompt != "" && !f.PromptAsTyped() || len(f.Prompt) > 1<<20 || f.Seed() != "777" {
			t.Errorf("%s: a prompt of %d bytes, as typed %v, seed %q", name, len(f.Prompt), f.AsTyped, f.Seed())
		}
	}
}

// Escaped text stands for itself in a format or a pattern, and unescaped text never causes a panic.
func TestRandomFormatsAndPatterns(t *testing.T) {
	for seed := range uint64(500) {
		r := rand.New(rand.NewPCG(seed, 38))
		alphabet, text := []rune(`aaé{}{}()[]\.*+?|^$:1d`), ""
		for range 1 + r.IntN(8) {
			text += string(alphabet[r.IntN(len(alphabet))])
		}
		evaluate := func(class string, inputs map[string]string) (string, bool) {
			raw, err := json.Marshal(inputs)
			if err != nil {
				t.Fatal(err)
			}
			g, err := workflow.ParseGraph(fmt.Appendf(nil, `{"1":{"class_type":%q,"inputs":%s}}`, class, raw))
			if err != nil {
				t.Fatal(err)
			}
			return g.Constants()(&workflow.Input{Link: &workflow.Link{Node: "1"}})
		}
		escaped := strings.NewReplacer("{", "{{", "}", "}}").Replace(text)
		if got, _ := evaluate("StringFormat", map[string]string{"f_string": escaped + "{a}", "values.a": text}); got != text+text {
			t.Errorf("seed %d: the format %q gives %q", seed, escaped, got)
		}
		if got, known := evaluate("RegexReplace", map[string]string{"string": "<" + text + ">", "regex_pattern": regexp.QuoteMeta(text), "replace": "x"}); known && got != "<x>" {
			t.Errorf("seed %d: replacing %q gives %q", seed, text, got)
		}
		evaluate("StringFormat", map[string]string{"f_string": text, "values.a": text})
		evaluate("RegexReplace", map[string]string{"string": text, "regex_pattern": text, "replace": text})
	}
}
