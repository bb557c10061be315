package comfyui

import (
	"cmp"
	"context"
	_ "embed" // the two scripts below
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ahelme/comfyume/roles/gpu/sandbox"
)

var (
	//go:embed gpucheck.py
	gpuCheckSource []byte
	//go:embed gpucheck_triton.py
	tritonCheckSource []byte
)

const (
	gpuCheckNode = "comfyume_gpu_check.py"
	tritonScript = "comfyume_triton" // With .py, ComfyUI would load it as a node.
	// standaloneLimit covers importing PyTorch and the script's own limit.
	standaloneLimit = 3 * time.Minute
	startupLines    = 20
)

// GPUCheck is the result of the computation that ComfyUI must pass while it starts. Only a Process
// with Workspaces runs it. It is pending while neither Passed nor Failed is set.
type GPUCheck struct {
	Passed bool
	// Failed is conclusive: the GPU keeps failing, or ComfyUI keeps exiting and has never been ready.
	Failed bool
	// GPUAtFault reports that the check also failed without ComfyUI and its node packs after the
	// latest start. It is set before Failed is.
	GPUAtFault bool

	Device, Warning string
	Cause, Fix      string
	Lines           []string // from a start that failed, so never from a job

	// FastKernels is "on" or "off" if ComfyUI said whether it uses its optimised kernels on a CUDA GPU.
	FastKernels string
}

// checkOutput collects what one process prints until it is ready for jobs.
type checkOutput struct {
	mu                       sync.Mutex
	started                  bool
	device, warning, failure string
	fastKernels              string
	lines                    []string
}

// kernelsLine matches what ComfyUI's comfy/quant_ops.py logs about its optimised CUDA kernels. It
// disables them unless PyTorch was built for CUDA 13 or later.
var kernelsLine = regexp.MustCompile(`Found comfy_kitchen backend cuda: \{'available': (True|False), 'disabled': (True|False)|Failed to import comfy_kitchen`)

var checkLine = regexp.MustCompile(`^\[comfyume\] GPU check (started|passed|warning|failed): ?(.*)`)

func (o *checkOutput) add(text string) {
	if text == "" {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.lines = append(o.lines[max(0, len(o.lines)-startupLines+1):], text)
	if found := kernelsLine.FindStringSubmatch(text); found != nil {
		if o.fastKernels = "off"; found[1] == "True" && found[2] == "False" {
			o.fastKernels = "on"
		}
	}
	switch found := checkLine.FindStringSubmatch(text); {
	case found == nil:
	case found[1] == "started":
		o.started = true
	case found[1] == "passed":
		o.device = found[2]
	case found[1] == "warning":
		o.warning = strings.TrimSpace(o.warning + " " + found[2])
	default:
		o.failure = found[2]
	}
}

// gpuChecker is a Process's record of its starts. Run's goroutine owns it, and lends it to watch.
type gpuChecker struct {
	output    *checkOutput   // of the latest start
	command   sandbox.Config // of the latest start; empty if it did not get that far
	ready     bool           // the latest start succeeded
	everReady bool
	tritonIn  string    // the Python with which Triton has been tried
	warning   string    // of that try
	exits     int       // failed starts in a row
	gpuFaults int       // those of them, in a row, for which the GPU was at fault
	since     time.Time // of the first of them
}

// installGPUCheck puts the custom node beside the workspace's hook, and adds it to a layout.
func (p *Process) installGPUCheck(l *layout) error {
	for name, source := range map[string][]byte{gpuCheckNode: gpuCheckSource, tritonScript: tritonCheckSource} {
		file := filepath.Join(p.host.HookDir(), name)
		if err := errors.Join(os.WriteFile(file, source, 0o600), os.Chmod(file, 0o644)); err != nil {
			return fmt.Errorf("could not set up the GPU check: %w", err)
		}
	}
	l.nodes = append(l.nodes, gpuCheckNode)
	if p.cfg.PackDir == "" && p.checker.tritonIn != p.cfg.Python { // It takes seconds, so a restart skips it.
		l.env = append(l.env, "COMFYUME_CHECK_TRITON=1")
	}
	return nil
}

// recordReady publishes the check of a ComfyUI that has started.
func (p *Process) recordReady() {
	c := &p.checker
	c.ready, c.everReady, c.exits, c.gpuFaults = true, true, 0, 0
	if p.host == nil {
		return
	}
	c.output.mu.Lock()
	check := GPUCheck{Passed: c.output.device != "", Device: c.output.device, Warning: c.output.warning}
	if strings.Contains(check.Device, ", CUDA ") {
		check.FastKernels = c.output.fastKernels
	}
	c.output.mu.Unlock()
	if c.tritonIn == p.cfg.Python {
		check.Warning = cmp.Or(check.Warning, c.warning)
	}
	c.tritonIn, c.warning = p.cfg.Python, check.Warning
	p.note(func(s *State) { s.GPUCheck = check })
}

// reviewFailedStart finds out whether the GPU is why ComfyUI exited before it was ready, and
// publishes the result. It returns the best explanation of the exit.
func (p *Process) reviewFailedStart(ctx context.Context, exit error) error {
	c := &p.checker
	if c.ready || p.host == nil {
		return exit
	}
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	p.setEnd(end)
	defer p.setEnd(nil)
	p.note(func(s *State) { s.PID = 0 })
	if c.exits++; c.exits == 1 {
		c.since = time.Now()
	}
	if c.output.failure != "" {
		exit = fmt.Errorf("ComfyUI failed the GPU check: %s", shorten(c.output.failure))
	}
	fault, atFault := p.diagnoseGPU(ctx)
	if err := context.Cause(ctx); err != nil {
		return err
	}
	check, lasted := GPUCheck{GPUAtFault: atFault, Lines: slices.Clone(c.output.lines)}, time.Since(c.since)
	if atFault {
		c.gpuFaults++
		// A GPU that hangs takes minutes for each try, so it gets no second start.
		check.Failed = c.gpuFaults > 1 && (!fault.transient || lasted >= p.cfg.Pace.Settle) || lasted >= 4*p.cfg.Pace.Settle/3
		check.Cause, check.Fix = fault.cause, fault.fix
		exit = errors.New(fault.cause + " " + fault.fix)
	} else {
		c.gpuFaults = 0
		check.Failed = !c.everReady && c.exits > 2 && lasted >= p.cfg.Pace.Settle/3
		check.Cause, check.Fix = startFailure+" ("+exit.Error()+").", "Check its log. If this began with an update, roll back."
	}
	p.note(func(s *State) {
		// A GPU that has passed stays so while something else keeps ComfyUI from restarting.
		if check.Failed = check.Failed || s.GPUCheck.Failed; atFault || !s.GPUCheck.Passed {
			s.GPUCheck = check
		}
	})
	return exit
}

func (p *Process) setEnd(end context.CancelCauseFunc) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.end = end
}

// diagnoseGPU runs the check without ComfyUI, first confined like ComfyUI and, if that fails, without
// Landlock. No job has used the process's folders since they were created for this start.
func (p *Process) diagnoseGPU(ctx context.Context) (fault gpuFault, atFault bool) {
	command := p.checker.command
	if command.Args == nil || p.checker.output.device != "" {
		return gpuFault{}, false
	}
	confined := p.runStandalone(ctx, command, "running the GPU check without ComfyUI")
	if confined.failure == "" { // It passed, or this Python cannot import PyTorch, which says nothing about the GPU.
		return gpuFault{}, false
	}
	fault = explainGPUError(confined.failure)
	if command.Access == nil {
		return fault, true
	}
	command.Access = nil
	switch unconfined := p.runStandalone(ctx, command, "running the GPU check without Landlock"); {
	case unconfined.device != "":
		fault = gpuFault{
			cause: "The GPU works without Landlock, but not with it (" + shorten(confined.failure) + ").",
			fix:   "Restart the agent with --comfyui-landlock=false.", transient: fault.transient,
		}
	case unconfined.failure != "":
		fault = explainGPUError(unconfined.failure)
		fault.cause = strings.TrimSuffix(fault.cause, ".") + ", with or without Landlock."
	}
	return fault, true
}

func (p *Process) runStandalone(ctx context.Context, command sandbox.Config, title string) *checkOutput {
	output, printed := &checkOutput{}, []string{"[comfyume] " + title}
	lines := &splitter{line: output.add}
	command.Out, command.Args = lines, []string{p.cfg.Python, "-u", filepath.Join(p.host.HookDir(), gpuCheckNode)}
	command.Env = append(slices.Clone(command.Env), "COMFYUME_CHECK_TRITON=")
	if slices.Contains(p.cfg.Args, "--cpu") {
		command.Args = append(command.Args, "--cpu")
	}
	ctx, cancel := context.WithTimeout(ctx, standaloneLimit)
	defer cancel()
	program, err := sandbox.Start(command)
	if err == nil {
		defer context.AfterFunc(ctx, program.Kill)()
		err = program.Wait()
	}
	lines.flush()
	if !output.started {
		return output // Its lines would only hide ComfyUI's own.
	}
	if output.device == "" && output.failure == "" {
		output.add(fmt.Sprintf("[comfyume] GPU check failed: the process ended without a result (%v)", err))
	}
	for _, line := range append(printed, output.lines[max(0, len(output.lines)-4):]...) {
		p.say(strings.TrimPrefix(line, "[comfyume] "))
		p.checker.output.add(line)
	}
	return output
}
