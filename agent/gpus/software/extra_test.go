package software

import (
	"errors"
	"fmt"
	"testing"

	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/roles/gpu/comfyui"
)

func TestJudgeNamesTheSuspects(t *testing.T) {
	const (
		start   = "[comfyume] starting python main.py\n"
		loadA   = "[comfyume] node pack a: loading\n"
		loadedA = loadA + "[comfyume] node pack a: loaded\n"
		failedA = loadA + "[comfyume] node pack a: failed\nKeyError\n"
		loadB   = "[comfyume] node pack b: loading\n"
		exit    = "ComfyUI exited"
		crashed = "ComfyUI stopped while importing this node pack. " + exit
	)
	ended := func(starts int, problem string) comfyui.State {
		return comfyui.State{Phase: comfyui.Again, Starts: starts, Problem: problem}
	}
	for name, c := range map[string]struct {
		state        comfyui.State
		output, want string
	}{
		"still importing":   {comfyui.State{Phase: comfyui.Importing, Lacks: []string{"a"}}, failedA, "continue"},
		"import error":      {comfyui.State{Phase: comfyui.Ready, Lacks: []string{"a"}}, failedA + loadB, "[{a [KeyError]}]"},
		"not one of ours":   {comfyui.State{Phase: comfyui.Ready, Lacks: []string{"other"}}, "", "continue"},
		"first crash":       {ended(1, exit), loadA, "continue"},
		"second crash":      {ended(2, exit), loadA + "[comfyume] " + exit + "\n" + start + loadB, "[{a [" + crashed + "]}]"},
		"error, then crash": {ended(2, exit), failedA + loadB, "[{a [KeyError]} {b [" + crashed + "]}]"},
		"crash afterwards":  {ended(2, exit), loadedA, "[]"},
		"hang":              {ended(1, exit), loadA + "Timeout (0:08:00)!\n", "[{a [Importing this node pack took too long. Timeout (0:08:00)!]}]"},
		"out of memory":     {comfyui.State{Phase: comfyui.Again, Starts: 2, Problem: exit, OutOfMemory: true}, loadA, "the machine"},
		"disk full":         {comfyui.State{Phase: comfyui.Ready, Lacks: []string{"a"}}, failedA + diskFull, "the machine"},
	} {
		x := Extra{Environment: operations.Environment{Name: "common", Packs: pins("a b")}}
		err := x.Judge(c.state, func() string { return start + c.output })
		got := "continue"
		if failure, ok := errors.AsType[*startFailure](err); ok {
			got = fmt.Sprint(failure.suspects)
		} else if err != nil {
			got = "the machine"
		}
		if got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}
