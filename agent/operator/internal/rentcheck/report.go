package rentcheck

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

func title(step operations.RentCheckStep) string {
	return map[operations.RentCheckStep]string{
		operations.CheckRent:     "Rent a machine",
		operations.CheckJoin:     "Join the workshop",
		operations.CheckInstall:  "Install ComfyUI",
		operations.CheckGPU:      "Test the GPU",
		operations.CheckJob:      "Run a test job",
		operations.CheckRender:   "Render the default template",
		operations.CheckRehearse: "Download models and rehearse",
		operations.CheckDelete:   "Delete the machine",
	}[step]
}

// Show adds the report.
func (c *Checker) Show(p *status.Plan, _ status.Order) {
	check := c.Operations().Renting.Check
	if check.Began == 0 {
		return
	}
	current, since := check.Current()
	r := &status.RentCheck{Machine: check.Machine, Type: check.Type, Began: check.Began, Deadline: check.Deadline, Log: check.Log}
	rental, _ := c.Operations().Renting.Machine(check.Machine)
	r.Result, r.Words = verdict(check, rental.Container)
	r.Millis = since - check.Began
	if current != "" {
		r.Millis = world.Now() - check.Began
	}
	began := attemptBegan(check)
	r.Cost = cost(check.Price, check.Began+r.Millis-began, rental.Container)
	var failures []string
	for _, earlier := range check.Earlier {
		failures = append(failures, earlier.Detail)
		if earlier.Cost > 0 {
			r.Cost[c.Operations().Ledger.Budget.Currency] += earlier.Cost
		}
	}
	if check.Run.Result == operations.Passed {
		r.Template = check.Run.Template
	}
	for _, step := range check.Steps() {
		line := status.CheckStep{Step: step, Title: title(step), Running: step == current}
		if i := slices.IndexFunc(check.Finished, func(o outcome) bool { return o.Step == step }); i >= 0 {
			done := check.Finished[i]
			line.Result, line.Millis, line.Detail, line.Warning = done.Result, done.Ended-began, done.Detail, done.Warning
			began = done.Ended
		} else if line.Running {
			line.Millis = world.Now() - since
			if latest := c.progress.Load(); latest != nil && latest.machine == check.Machine && latest.step == step {
				line.Detail = latest.words
			}
		}
		r.Steps = append(r.Steps, line)
	}
	r.Steps[0].Warning = strings.Join(failures, " ")
	p.RentCheck = r
}

// verdict sums a check up. What may still be billed matters most, then why the check ended early.
func verdict(check operations.RentCheck, container bool) (status.CheckResult, string) {
	if step, _ := check.Current(); step != "" {
		return status.CheckRunning, "The rehearsal is running."
	}
	if check.Finished[len(check.Finished)-1].Result != operations.Passed {
		return status.CheckFailed, fmt.Sprintf("Couldn't confirm that %s was deleted. You may still be charged for it, so check the Verda console.", check.Machine)
	}
	deleted := check.Machine + " and its resources have been deleted."
	if check.Finished[len(check.Finished)-1].Detail == handedOver {
		deleted = handedOver
	} else if check.Price.Hour == 0 && len(check.Earlier) > 0 {
		deleted = "Nothing is still rented."
	} else if check.Price.Hour == 0 {
		deleted = "No machine was rented."
	} else if container {
		deleted = "The container has stopped, and its storage is kept."
	}
	result, words := status.CheckPassed, "The rehearsal passed."
	for _, step := range check.Finished {
		switch {
		case step.Result == operations.Failed:
			return status.CheckFailed, fmt.Sprintf("The rehearsal failed at the step %q. %s", title(step.Step), deleted)
		case step.Result == operations.Stopped:
			return status.CheckCancelled, "The rehearsal was interrupted. " + deleted
		case step.Result == operations.Skipped && step.Step == operations.CheckGPU:
			result, words = status.CheckIncomplete, "The machine ran a job, but its GPU was not checked."
		case step.Result == operations.Skipped && result == status.CheckPassed && check.Rehearse:
			result, words = status.CheckIncomplete, "The GPU works, but every template had to be skipped."
		case step.Result == operations.Skipped && result == status.CheckPassed:
			result, words = status.CheckIncomplete, "The GPU works, but the default template was not checked."
		}
	}
	return result, words + " " + deleted
}
