package newtake

import (
	"testing"

	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

func TestOnlyAConsistentRelationIsLearned(t *testing.T) {
	size := func(side, frames int64) workflow.Size {
		return workflow.Size{Width: 2 * side, Height: side, Frames: frames}
	}
	for name, c := range map[string]struct {
		seen []observation
		want workflow.Size
	}{
		"nothing seen":              {},
		"upscaled and interpolated": {[]observation{{size(50, 9), size(200, 17)}}, size(400, 65)},
		"contradicted":              {[]observation{{size(50, 9), size(200, 9)}, {size(60, 17), size(200, 9)}}, size(0, 0)},
		"the same settings":         {[]observation{{size(100, 9), size(96, 9)}}, size(96, 33)},
	} {
		if got := learn(size(100, 33), c.seen); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}
