package problems

import (
	"strings"
	"testing"
)

func TestAPacksMissingRouteIsNotMistakenForAMissingFile(t *testing.T) {
	err := PackRoute("Film-Grain")
	if cure, text := cureOf(404, err), problemText(err, 404); cure != "" || !strings.Contains(text, "Film-Grain") {
		t.Errorf("the instructor reads %q and is advised %q", text, cure)
	}
}
