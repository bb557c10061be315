package state

import (
	"context"
	"log/slog"
	"testing"

	"github.com/ahelme/comfyume/cluster"
)

// directProposer applies commands without a log.
type directProposer struct{ *Machine }

func (p directProposer) Propose(_ context.Context, cmds ...cluster.Command) (cluster.Outcome, error) {
	raw, err := Encode(cmds[0], "", "")
	if err != nil {
		return cluster.Outcome{}, err
	}
	index, at := p.Applied()
	body, err := DecodeAnswer(p.Apply(index+1, at+1, [][]byte{raw})[0])
	return cluster.Outcome{Body: body}, err
}

// An upgrade's trial keeps the old data format, so that is when a fork after going back is first recorded.
func TestForkGainsItsTermsOnceTheFormatAllows(t *testing.T) {
	p := directProposer{New(slog.New(slog.DiscardHandler))}
	fork := cluster.Fork{Generation: cluster.Generation{Number: 2}, Parent: cluster.Generation{Number: 1}, Index: 105, Term: 3}
	abandoned := cluster.Entry{Index: 58, Term: 700}
	for _, level := range []uint32{16, LogTermsLevel} {
		if err := cluster.Commit(t.Context(), p, &SetLevel{Level: level}); err != nil {
			t.Fatal(err)
		}
		if err := p.RecordForks(t.Context(), p, []cluster.Fork{fork}); err != nil {
			t.Fatal(err)
		}
		if p.Histories().WithOwn([]cluster.Fork{fork}).InheritsEntry(fork.Generation, fork.Parent, abandoned) {
			t.Errorf("format %d: the server that forked takes the abandoned entry for its own", level)
		}
	}
	before, _ := p.Applied()
	if err := p.RecordForks(t.Context(), p, []cluster.Fork{fork}); err != nil {
		t.Fatal(err)
	}
	if after, _ := p.Applied(); after != before || p.Histories().InheritsEntry(fork.Generation, fork.Parent, abandoned) {
		t.Errorf("%d more entries, and the table has %+v", after-before, p.Histories().Forks)
	}
}
