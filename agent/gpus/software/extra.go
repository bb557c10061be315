package software

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/roles/gpu/comfyui"
	"github.com/ahelme/comfyume/roles/gpu/install"
)

// Extra is a further ComfyUI beside a worker's own: a version on trial, or an environment.
type Extra struct {
	Base        install.Base
	Trial       string
	Environment operations.Environment
	Packs       string // its folder of them

	testOnly bool // stop as soon as it has started, before it is given jobs
}

// Passing begins the names of their working folders, which go with them.
const Passing = "beside-"

// Sweep removes what begins with a name.
func Sweep(dir, name string) {
	all, _ := filepath.Glob(filepath.Join(dir, name+"*"))
	for _, path := range all {
		_ = os.RemoveAll(path) // else at the next start
	}
}

// errTestStarted ends a ComfyUI that was only started to see whether it would.
var errTestStarted = errors.New("the test start succeeded")

// Judge returns an error when a ComfyUI that is starting should be stopped: it is missing a pack, or
// it keeps exiting. One exit may be bad luck, so it takes two, unless an import timed out.
func (x *Extra) Judge(s comfyui.State, printed func() string) error {
	if check := s.GPUCheck; check.GPUAtFault && check.Failed {
		return &install.Failure{Lines: []string{check.Cause, check.Fix}} // No pack is blamed.
	} else if check.GPUAtFault {
		return nil // It may clear.
	}
	switch s.Phase {
	case comfyui.Ready:
		return x.judgeImports(s, printed)
	case comfyui.Again, comfyui.Looping:
		return x.judgeExit(s, printed())
	}
	return nil
}

func (x *Extra) judgeImports(s comfyui.State, printed func() string) error {
	failure := &startFailure{}
	output := lastRun(printed())
	imports := install.ParseImportLog(output)
	for _, pack := range x.Environment.Packs {
		if !slices.Contains(s.Lacks, pack.Name) {
			continue
		}
		lines := imports.Traceback(pack.Name, operations.MaxFaultLines)
		if len(lines) == 0 {
			lines = []string{"ComfyUI could not import this node pack."}
		}
		failure.lines = lines
		failure.suspects = append(failure.suspects, operations.Fault{Pack: pack.Name, Lines: lines})
	}
	switch {
	case len(failure.suspects) > 0 && strings.Contains(output, diskFull):
		return &install.Failure{Lines: failure.lines}
	case len(failure.suspects) > 0:
		return failure
	case x.testOnly:
		return errTestStarted
	}
	return nil
}

const diskFull = "No space left on device"

func (x *Extra) judgeExit(s comfyui.State, output string) error {
	if end := strings.LastIndex(output, s.Problem); end >= 0 { // the next run may have begun already
		output = output[:end+len(s.Problem)]
	}
	output = lastRun(output)
	imports := install.ParseImportLog(output)
	if s.Phase == comfyui.Again && s.Starts < 2 && !imports.TimedOut {
		return nil
	}
	machineAtFault := s.Starts == 0 || s.OutOfMemory || strings.Contains(output, diskFull)
	if x.Environment.Name == "" || machineAtFault {
		return &install.Failure{Lines: install.Last(output)}
	}
	failure := &startFailure{lines: install.Last(output)}
	for _, pack := range x.Environment.Packs {
		var lines []string
		switch {
		case pack.Name == imports.Interrupted:
			reason := "ComfyUI stopped while importing this node pack. " + s.Problem
			if imports.TimedOut {
				reason = "Importing this node pack took too long."
			}
			lines = append([]string{reason}, imports.Traceback(pack.Name, operations.MaxFaultLines-1)...)
		case slices.Contains(imports.Failed, pack.Name):
			lines = imports.Traceback(pack.Name, operations.MaxFaultLines)
		default:
			continue
		}
		failure.suspects = append(failure.suspects, operations.Fault{Pack: pack.Name, Lines: lines})
	}
	return failure
}

// lastRun drops the output of a process's earlier runs.
func lastRun(output string) string {
	return output[max(0, strings.LastIndex(output, "[comfyume] starting ")):]
}
