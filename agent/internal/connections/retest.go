package connections

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/state"
)

const (
	retestEvery = 24 * time.Hour
	beforeClass = time.Hour // before its first step, which leaves time for a fix
	// The wait after a failure doubles from firstRetry to lastRetry.
	firstRetry = 30 * time.Second
	lastRetry  = time.Hour

	retestPoll    = 10 * time.Second
	recordTimeout = 10 * time.Second
)

// isDue reports whether a connection needs an automatic test.
func isDue(last state.ConnectionTest, classes []operations.Class, now time.Time) bool {
	tested, wait := time.UnixMilli(last.At), retestEvery
	if last.Failure != "" {
		wait = min(max(tested.Sub(time.UnixMilli(last.FailingSince)), firstRetry), lastRetry)
	}
	return now.Sub(tested) >= wait || slices.ContainsFunc(classes, func(c operations.Class) bool {
		from := time.UnixMilli(c.From).Add(-beforeClass)
		return tested.Before(from) && !now.Before(from) && now.UnixMilli() < c.Until
	})
}

// retestWhenDue runs the automatic tests until ctx ends.
func (s *Service) retestWhenDue(ctx context.Context, n *node.Node) {
	m, doubted := n.Core.Machine, map[*Kind]bool{}
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(retestPoll):
		}
		if n.Core.Raft.Leader() == "" || m.Permits(state.KindRecordConnectionTest) != nil {
			continue // The results couldn't be stored.
		}
		for _, k := range s.registered() {
			if !s.status(k).Connected || !k.retestsOn(n) {
				continue
			}
			wasDoubted := doubted[k]
			doubted[k] = k.InDoubt != nil && k.InDoubt()
			if doubted[k] && !wasDoubted || isDue(s.lastTest(k.Name), m.Operations().Timetable.Classes(), time.Now()) {
				s.Retest(ctx, k.Name)
			}
		}
	}
}

func (k *Kind) retestsOn(n *node.Node) bool {
	if k.RetestsHere != nil {
		return k.RetestsHere()
	}
	return n.Core.Raft.Leads()
}

// Retest tests a connection that is in use, without sending a message, and stores the result.
func (s *Service) Retest(ctx context.Context, name string) {
	for _, k := range s.registered() {
		c := s.status(k)
		if k.Name != name || !c.Connected || c.Override != "" || c.Rejected && k.Probe != nil {
			continue
		}
		test := k.Probe
		if test == nil {
			test = k.Test
		}
		if _, err := s.testSaved(ctx, s.node, k, test); err != nil && c.Failure == "" && ctx.Err() == nil {
			s.log.Warn("a connection failed its test", "connection", name) // The error may quote a secret.
		}
	}
}

// lastTest must only be called on a server.
func (s *Service) lastTest(name string) state.ConnectionTest {
	row, _ := s.node.Core.Machine.Connection(name)
	return row.Test
}

// testSaved tests a connection's saved values, and stores the result.
func (s *Service) testSaved(ctx context.Context, n *node.Node, k *Kind, test testFunc) (Result, error) {
	row, exists := n.Core.Machine.Connection(k.Name)
	v, err := s.keys.open(row)
	if !exists || err != nil {
		return Result{}, cluster.Errorf(cluster.Conflict, "This connection has just been changed. Try again.")
	}
	result, err := runTest(ctx, k.withInspection(test), v)
	if ctx.Err() != nil { // A closed page or a shutdown says nothing about the service.
		return result, err
	}
	scrub := func(text string) string { return cluster.Clip(k.scrub(text, v), maxMessage) }
	switch now := time.Now().UnixMilli(); {
	case err == nil:
		row.Test = state.ConnectionTest{At: now}
	case row.Test.Rejected && !result.Rejected: // An outage doesn't make the values valid again.
		row.Test.At = now
	default:
		row.Test = state.ConnectionTest{
			At: now, FailingSince: cmp.Or(row.Test.FailingSince, now), Rejected: result.Rejected,
			Failure: scrub(life.Sentence(err)), Detail: scrub(result.Detail), Command: scrub(result.Command),
		}
	}
	ctx, cancel := context.WithTimeout(ctx, recordTimeout)
	defer cancel()
	if err := cluster.Commit(ctx, n.Core.Propose, &state.RecordConnectionTest{Tested: row}); err != nil {
		s.log.Info("could not store a connection's test result", "connection", k.Name, "err", err)
	}
	return result, err
}

func (k *Kind) withInspection(test testFunc) testFunc {
	return func(ctx context.Context, v Values) (Result, error) {
		result, err := test(ctx, v)
		if err == nil && k.Inspect != nil {
			if found, err := k.Inspect(ctx); err != nil {
				return found, err
			}
		}
		return result, err
	}
}
