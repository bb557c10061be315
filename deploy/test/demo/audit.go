package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/deploy/test/chaos/world"
)

// A tally counts what became of the test accounts' jobs.
type tally struct {
	accepted, finished, failed int // failed as scripted
	// The instructor can cause these, by cancelling or retrying jobs, pausing the queue or blocking an account.
	cancelled, unfinished, unscripted, unchecked int

	faults []string // jobs that were lost or doubled, or that ended against the script
}

// audit compares the jobs that each account was promised with the queue's records and the account's takes.
func audit(ctx context.Context, w *workshop, c *class) (tally, error) {
	ctx, cancel := context.WithTimeout(ctx, w.timeout)
	defer cancel()
	var result tally
	for _, a := range c.accounts {
		user := a.session.User
		takes, err := a.takes(ctx)
		if refused, ok := errors.AsType[*world.Refused](err); ok && (refused.Status == http.StatusUnauthorized || refused.Status == http.StatusForbidden) {
			result.accepted += len(a.accepted)
			result.unchecked += len(a.accepted)
			continue
		} else if err != nil {
			return tally{}, fmt.Errorf("list the takes of %s: %w", user, err)
		}
		var records struct{ Jobs []jobRecord }
		if err := a.call(ctx, "/api/jobs?limit=1000", nil, &records); err != nil {
			return tally{}, fmt.Errorf("list the jobs of %s: %w", user, err)
		}
		for _, job := range a.accepted {
			// As in ComfyUI, the list omits a job that was cancelled before it started.
			if indexOf(records.Jobs, job.id) >= 0 {
				continue
			}
			if report, err := w.gateway.Job(ctx, user, job.id); err == nil && report.Job.State == "cancelled" {
				records.Jobs = append(records.Jobs, jobRecord{ID: job.id, Status: "cancelled"})
			}
		}
		result.add(user, a.accepted, records.Jobs, takes)
	}
	return result, nil
}

func indexOf(records []jobRecord, id string) int {
	return slices.IndexFunc(records, func(record jobRecord) bool { return record.ID == id })
}

// add counts one account's jobs.
func (t *tally) add(user string, accepted []acceptedJob, records []jobRecord, takes []take) {
	takesOf := map[string]int{}
	for _, take := range takes {
		if !take.Lost {
			takesOf[take.Job]++
		}
	}
	t.accepted += len(accepted)
	t.unscripted += len(records)
	for _, job := range accepted {
		i := indexOf(records, job.id)
		if i < 0 {
			t.faults = append(t.faults, fmt.Sprintf("job %s/%s was lost", user, job.id))
			continue
		}
		t.unscripted--
		switch record, made := records[i], takesOf[job.id]; {
		case record.Status == "completed" && !job.mustFail && made == 1:
			t.finished++
		case record.Status == "failed" && job.mustFail && made == 0:
			t.failed++
		case record.Status == "cancelled":
			t.cancelled++
		case record.open():
			t.unfinished++
		default:
			t.faults = append(t.faults, fmt.Sprintf("job %s/%s (scripted to fail: %t) has the status %s and %d takes", user, job.id, job.mustFail, record.Status, made))
		}
	}
}

// err describes the faults, if there are any.
func (t tally) err() error {
	if len(t.faults) == 0 {
		return nil
	}
	return errors.New(strings.Join(t.faults, "\n"))
}

func (t tally) String() string {
	text := fmt.Sprintf("%s accepted: %d finished once, %d failed as scripted", english.Plural(t.accepted, "job", ""), t.finished, t.failed)
	for _, other := range []struct {
		count int
		label string
	}{
		{t.cancelled, "cancelled"},
		{t.unfinished, "unfinished"},
		{t.unchecked, "unchecked because their account can't sign in"},
		{t.unscripted, "more queued outside the script"},
	} {
		if other.count > 0 {
			text += fmt.Sprintf(", %d %s", other.count, other.label)
		}
	}
	return fmt.Sprintf("%s, %d lost, doubled or wrong.", text, len(t.faults))
}
