package rentcheck

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/agent/operator/internal/orders"
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/gpu/comfyui"
)

const (
	// orderLimit is how long after the start the machine's row may still appear.
	orderLimit = minute
	// unreportedRounds is how many rounds a running machine is given to report a GPU check.
	unreportedRounds = 10
	// maxRefusals is how many refusals in a row fail a step.
	maxRefusals = 10
	// accountPoll keeps the check well within Verda's rate limit.
	accountPoll = 5 * second
	// termGap is the pause between rounds after which another server is assumed to have led.
	termGap = 2 * minute
)

// attempt holds this leader's in-memory state for the running step.
type attempt struct {
	revision         int64 // of the check
	began, lastRound int64
	misses           int     // rounds in a row without a GPU check, or with a refusal
	orderedAt        int64   // when a further machine was last ordered
	accountRead      int64   // when the account was last read
	account          outcome // what it showed then
}

// round holds what one round knows. A step returns an outcome without a Result while it is running.
type round struct {
	*Checker
	check   operations.RentCheck
	rental  status.RentedMachine // without a Name if nothing was ordered
	machine world.Machine        // zero until it has joined
	lines   []string             // the machine's output, which is kept if the step fails
}

type outcome = operations.CheckOutcome

func running(detail string) outcome { return outcome{Detail: detail} }
func passed(detail string) outcome  { return outcome{Result: operations.Passed, Detail: detail} }
func failed(detail string) outcome  { return outcome{Result: operations.Failed, Detail: detail} }

// Round advances the running check, if there is one.
func (c *Checker) Round(ctx context.Context) error {
	c.work.Lock()
	defer c.work.Unlock()
	before := c.Operations().Renting.Check
	step, since := before.Current()
	if step == "" {
		return nil
	}
	if now := world.Now(); c.attempt.revision != before.Revision || now-c.attempt.lastRound > termGap {
		c.attempt = attempt{revision: before.Revision, began: now}
	}
	defer func() { c.attempt.lastRound = world.Now() }()

	r := c.observe(before)
	out, err := r.advance(ctx, step, since)
	if out.Result == "" {
		c.progress.Store(&progress{before.Machine, step, out.Detail})
	}
	if out.Result == operations.Failed && step != operations.CheckDelete {
		r.check.Log = cmp.Or(r.rental.Log, strings.Join(r.lines, "\n"))
	}
	if out.Result != "" {
		err = errors.Join(err, r.conclude(ctx, out))
	} else if r.check.Run == before.Run && r.check.Price == before.Price {
		return err
	}
	return errors.Join(err, c.save(ctx, &r.check))
}

func (c *Checker) observe(check operations.RentCheck) *round {
	r := &round{Checker: c, check: check}
	r.rental.Rented, _ = c.Operations().Renting.Machine(check.Machine) // old rows are not shown
	for _, shown := range c.renting().Machines {
		if shown.Name == check.Machine {
			r.rental = shown
		}
	}
	for _, m := range c.Machines() {
		if m.Name == r.rental.Node && m.Seen >= r.machine.Seen {
			r.machine = m
		}
	}
	if r.rental.Instance != "" {
		r.check.Price, r.check.Type = r.rental.Price, r.rental.Type
	}
	return r
}

// member returns the machine's name in the workshop.
func (r *round) member() string { return cmp.Or(r.rental.Node, r.check.Machine) }

func (r *round) advance(ctx context.Context, step operations.RentCheckStep, since int64) (out outcome, err error) {
	if step == operations.CheckDelete {
		out, err = r.delete(ctx)
		if out.Result == "" && !r.rental.Stage.Active() && world.Now()-r.attempt.began > deleteLimit {
			return failed(out.Detail), err
		}
		return out, err
	}
	if r.rental.Reason == operations.ReleasedGPUCheck && (step == operations.CheckJoin || step == operations.CheckInstall && !comfyui.IsStartFailure(r.rental.Failure)) {
		return passed(""), nil // the machine was released before a round saw it reach its GPU check
	}
	if r.rental.Name != "" && !r.rental.Stage.Active() {
		return failed(cmp.Or(r.rental.Failure, r.rental.Words, "The machine was deleted.")), nil
	}
	deadline := r.check.Deadline
	if len(r.check.Earlier) > 0 {
		deadline = timeLimit(r.check)
	}
	switch step {
	case operations.CheckRent:
		out = r.rent(ctx)
	case operations.CheckJoin:
		out = r.join()
	case operations.CheckInstall:
		out = r.install()
	case operations.CheckGPU:
		out = r.gpu()
	case operations.CheckJob:
		out = r.job(ctx)
	case operations.CheckRender:
		deadline = min(since, r.check.Deadline) + renderLimit
		out, err = r.render(ctx)
	case operations.CheckRehearse:
		deadline = min(since, r.check.Deadline) + rehearsalLimit
		out = r.rehearse(ctx, since)
	}
	if out.Result == "" && world.Now() >= deadline {
		return failed("The time limit was reached. Last status: " + out.Detail), err
	}
	return out, err
}

func (r *round) rent(ctx context.Context) outcome {
	switch {
	case r.rental.Instance != "":
		return passed(strings.TrimSuffix(r.rental.Name+" in "+r.rental.Location, " in "))
	case r.rental.Name == "" && len(r.check.Earlier) > 0:
		return r.orderAgain(ctx)
	case r.rental.Name == "" && world.Now()-r.check.Began > orderLimit:
		return failed("The server stopped before it had ordered the machine.")
	}
	return running(cmp.Or(r.rental.Words, "Ordering the machine"))
}

func (r *round) join() outcome {
	if r.machine.Here {
		return passed("")
	}
	return running("Waiting for the machine to start")
}

func (r *round) install() outcome {
	if why := r.machine.Host.KeyExposed; why != "" {
		return failed("It can't run jobs safely, so rent machines instead. " + why)
	}
	if slices.ContainsFunc(r.machine.Report.GPUChecks, func(c operations.GPUCheck) bool { return comfyui.IsStartFailure(c.Cause) }) {
		return r.gpu() // It fails with the cause and the log.
	}
	computed := slices.ContainsFunc(r.machine.Report.GPUChecks, func(c operations.GPUCheck) bool { return c.State != operations.GPUCheckPending })
	if computed || len(r.machine.Ready()) > 0 {
		return passed("")
	}
	var p status.Plan
	r.Setup.Show(&p, status.Order{})
	for _, m := range p.Machines {
		if m.Node == r.machine.Name {
			r.lines = m.Lines
			return running(strings.Join(append([]string{m.Words}, m.Lines[max(0, len(m.Lines)-1):]...), ": "))
		}
	}
	return running("Waiting for ComfyUI to start")
}

// gpu passes only if every GPU of the machine has computed correctly.
func (r *round) gpu() outcome {
	if check, allFailed := r.machine.Report.FailedGPUCheck(); allFailed { // The capacity controller releases it, and blames its offer.
		return running(check.Cause)
	}
	checks := r.machine.Report.GPUChecks
	if len(checks) > 0 || len(r.machine.Ready()) == 0 {
		r.attempt.misses = 0
	} else if r.attempt.misses++; r.attempt.misses >= unreportedRounds {
		return outcome{Result: operations.Skipped, Detail: "The machine reported no GPU test, so its GPU may not work."}
	}
	out := running("Waiting for the GPU's test calculations")
	var devices []string
	for _, c := range checks {
		switch c.State {
		case operations.GPUCheckFailed:
			r.lines = c.Lines
			return failed(strings.TrimSpace(c.Cause + " " + c.Fix))
		case operations.GPUCheckPassed:
			devices, out.Warning = append(devices, c.Device), cmp.Or(out.Warning, c.Warning)
		}
	}
	if len(checks) > 0 && len(devices) == len(checks) {
		out.Result, out.Detail = operations.Passed, strings.Join(slices.Compact(devices), "; ")
	}
	return out
}

func (r *round) job(ctx context.Context) outcome {
	words, err := r.TestJob.Advance(ctx, orders.Named{Name: r.rental.Node})
	switch {
	case err != nil:
		return r.retry(err)
	case words == status.TestJobFinished: // By now, a direct connection has had time to form.
		out := passed(strings.TrimSpace(words + " " + r.machine.Host.Summary()))
		out.Warning = strings.Join(r.machine.Host.Warnings(), " ")
		return out
	}
	r.attempt.misses = 0
	return running(words)
}

// retry keeps a step running until it has been refused too often.
func (r *round) retry(refusal error) outcome {
	if r.attempt.misses++; r.attempt.misses >= maxRefusals {
		return failed(refusal.Error())
	}
	return running(refusal.Error())
}

func (r *round) render(ctx context.Context) (outcome, error) {
	run := &r.check.Run
	if run.Worker == "" {
		ready := r.machine.Ready()
		if len(ready) == 0 {
			return running("Waiting for the GPU"), nil
		}
		run.Worker, run.Device = ready[0].ID, ready[0].Device
	}
	words, err := r.Renderer.Advance(ctx, run, "check-"+r.check.Machine, "Rehearsal")
	out := outcome{Result: run.Result, Detail: cmp.Or(words, "Queueing the job")}
	if run.Flat { // Unlike the field, the warning can be stored in every data format.
		out.Warning, run.Flat = flatWarning, false
	}
	switch run.Result {
	case operations.Refused:
		out.Result = operations.Failed
	case operations.Stopped:
		out.Detail = "The job was cancelled."
	}
	return out, err
}

// delete releases the machine, waits for the capacity controller to delete it, and then reads the
// account to confirm that nothing is left. A class that has begun to warm up gets the machine instead.
func (r *round) delete(ctx context.Context) (outcome, error) {
	name := r.check.Machine
	if r.rental.Name == "" && len(r.check.Earlier) == 0 {
		return passed("Nothing was rented."), nil
	}
	// A job that waits for this machine would make the workshop rent another.
	err := errors.Join(r.stopRehearsal(ctx), r.Renderer.CancelJobs(ctx, r.member()))
	if err == nil && r.rental.Stage.Active() && r.machineWorks() {
		if kept, err := r.Renting.HandOver(cluster.ActedBy(ctx, actor), name); err != nil {
			return running("Checking whether a class needs the machine"), err
		} else if kept {
			return passed(handedOver), nil
		}
	}
	if r.rental.Stage.Active() {
		_, refusal := r.Renting.ReleaseMachine(cluster.ActedBy(ctx, actor), orders.Named{Name: name})
		return running("Releasing the machine"), errors.Join(err, refusal)
	}
	if r.rental.Name != "" && r.rental.Stage != operations.StageDeleted {
		return running(r.rental.Words), err
	}
	if r.rental.Container {
		return passed("The container has stopped. ComfyUI and the models are kept for the next start."), err
	}
	if world.Now()-r.attempt.accountRead >= accountPoll {
		r.attempt.accountRead, r.attempt.account = world.Now(), r.readAccount(ctx)
	}
	return r.attempt.account, err
}

// handedOver is the detail of the last step if the machine wasn't deleted.
const handedOver = "The class has taken the machine over."

// machineWorks reports whether the machine ran its test job, and the admin hasn't asked to delete it.
func (r *round) machineWorks() bool {
	return slices.ContainsFunc(r.check.Finished, func(o outcome) bool { return o.Step == operations.CheckJob && o.Result == operations.Passed }) &&
		!slices.ContainsFunc(r.check.Finished, func(o outcome) bool { return o.Result == operations.Stopped })
}

// readAccount passes once Verda lists nothing of the machine.
func (r *round) readAccount(ctx context.Context) outcome {
	if _, err := r.Renting.Refresh(ctx, orders.Base{}); err != nil {
		return running(err.Error())
	}
	var left []string
	for _, item := range r.renting().Account {
		if ordered(r.check, item.Machine) || strings.HasPrefix(item.Name, r.check.Machine) {
			left = append(left, item.Kind+" "+item.Name)
		}
	}
	if len(left) > 0 {
		return running("Still listed at Verda: " + strings.Join(left, ", "))
	}
	return passed("Its instance, OS volume and startup script are no longer in your Verda account.")
}
