package files_test

import (
	"fmt"
	"testing"

	"github.com/ahelme/comfyume/cluster/files"
)

func TestSequenceIsReusedWholeOrNotAtAll(t *testing.T) {
	frames := func(contents string) (out []files.NewOutput) {
		for i, c := range contents {
			out = append(out, files.NewOutput{Item: fmt.Sprint("9/images/", i), Area: files.Output, Name: fmt.Sprintf("a_%05d.exr", i+1), Ref: ref(string(c)), Size: 1})
		}
		return out
	}
	tab := &table{Table: files.New()}
	tab.must(t, &files.PutOutputs{User: "ann", Prompt: "first", Outputs: frames("abc")})
	if reused := tab.Again("ann", "second", frames("abc"), 0); len(reused) != 3 {
		t.Errorf("an unchanged sequence reuses %v", reused)
	}
	if reused := tab.Again("ann", "second", frames("abd"), 0); len(reused) != 0 {
		t.Errorf("a changed sequence reuses %v", reused)
	}
	tab.must(t, &files.PutOutputs{User: "ann", Prompt: "second", Outputs: frames("abd")})
	if reused := tab.Again("ann", "second", frames("a"), 0); len(reused) != 0 {
		t.Errorf("the poster of its first frame would go to %v", reused)
	}
}
