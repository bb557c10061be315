package saved_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

func TestPlaceholdersAreFilledInAsAPageDoes(t *testing.T) {
	g, err := workflow.ParseGraph([]byte(`{"1":{"class_type":"Load","_meta":{"title":"Plate"},"inputs":{"name":"a/b:c","size":64,"from":["2",0]}}}`))
	if err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]string{
		"%date:yyyy-MM-dd%/%date:hhmmss%": "2027-01-05/140309",
		"%date:yy yyy M d%":               "27 yyy 1 5",
		"%Load.size%_%Plate.name%":        "64_a_b_c",
		"%width% %Load.from% %No.size% %": "%width% %Load.from% %No.size% %",
	} {
		if got := saved.FillPlaceholders(text, g, time.Date(2027, 1, 5, 14, 3, 9, 0, time.UTC)); got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}

func TestExpandedTextIsSentAgainWithAnySeed(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 5000 {
		text := make([]byte, random.IntN(12))
		for i := range text {
			text[i] = `ab {}|\/*`[random.IntN(9)]
		}
		if stored, sent, ok := saved.ExpandText(string(text), []byte("one")); ok {
			if _, again, _ := saved.ExpandText(stored, []byte("another")); again != sent {
				t.Fatalf("%q is stored as %q and sent as %q, but then as %q", text, stored, sent, again)
			}
		}
	}
}
