package carry

import (
	"bytes"
	"encoding/json"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
)

func randomString(r *rand.Rand) string {
	parts := []string{"a.png", `"`, `\`, "{", "]", ":", ",", "é", "\n", "<"}
	var s strings.Builder
	for range r.IntN(4) {
		count := 1
		if r.IntN(20) == 0 { // around maxValue, and longer than the read buffer
			count = []int{maxValue - 1, maxValue, 9000, 17001}[r.IntN(4)]
		}
		s.WriteString(strings.Repeat(parts[r.IntN(len(parts))], count))
	}
	return s.String()
}

func randomValue(r *rand.Rand, depth int) any {
	switch kind := r.IntN(5); {
	case depth == 0 || kind == 0:
		return randomString(r)
	case kind == 1:
		return r.Uint64()
	case kind == 2:
		return []any{randomValue(r, depth-1), randomString(r), map[string]any{}, randomValue(r, depth-1)}
	}
	return map[string]any{randomString(r): randomValue(r, depth-1), "a.png": randomValue(r, depth-1)}
}

func TestStreamingRewriteAgreesWithRewritingInMemory(t *testing.T) {
	rename := func(s string) string {
		if len(s) > maxValue || len(s)%3 == 0 {
			return s
		}
		return s + `"_`
	}
	for seed := range uint64(80) {
		raw, err := json.MarshalIndent([]any{randomValue(rand.New(rand.NewPCG(seed, 0)), 4), "x"}, "", " ")
		if err != nil {
			t.Fatal(err)
		}
		want, err := rawjson.RewriteStrings(raw, func(s string) (string, error) { return rename(s), nil })
		if err != nil {
			t.Fatal(err)
		}
		var got bytes.Buffer
		err = copyStrings(&got, iotest.HalfReader(bytes.NewReader(raw)), func(value []byte) string {
			if now := rename(string(value)); now != string(value) {
				return now
			}
			return ""
		})
		if err != nil || !bytes.Equal(got.Bytes(), want) {
			t.Fatalf("seed %d: got %.300q, %v; want %.300q", seed, got.Bytes(), err, want)
		}
	}
}

func TestOnlyJSONDocumentsNameInputs(t *testing.T) {
	for document, want := range map[string][]string{
		"\ufeff" + `{"key":["a","\u0061",{"b":"c"}],"d":NaN}`: {"a", "c"},
		`{"cut":["a"`:                    nil,
		`{"cut":"a`:                      nil,
		`{"a":["b"}]`:                    nil,
		`some "text"`:                    nil,
		"":                               nil,
		strings.Repeat("[", 200) + `"a"`: nil,
	} {
		got, err := distinctStrings(strings.NewReader(document), func(string) bool { return true })
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("%.40q: got %q, %v; want %q", document, got, err, want)
		}
	}
}
