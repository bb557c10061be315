package people

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/roster"
)

// fakeAgent records requests and declines every confirmation.
type fakeAgent struct {
	preview roster.Preview
	cards   roster.Cards
	paths   []string
	printed strings.Builder
}

func (a *fakeAgent) Ask(_ context.Context, path string, _, out any) error {
	a.paths = append(a.paths, path)
	switch out := out.(type) {
	case *roster.Preview:
		*out = a.preview
	case *roster.Cards:
		*out = a.cards
	}
	return nil
}

func (a *fakeAgent) Show(_ any, write func(io.Writer)) error {
	write(&a.printed)
	return nil
}

func (*fakeAgent) Told(any, string, ...any) error { return nil }
func (*fakeAgent) Sure(string) error              { return errors.New("declined") }

func TestOnlyDeletingFilesNeedsConfirmation(t *testing.T) {
	for command, want := range map[remove]bool{{}: true, {Files: true}: false, {Files: true, Yes: true}: true} {
		a := &fakeAgent{}
		err := command.Run(t.Context(), a)
		if removed := len(a.paths) > 0; removed != want || (err == nil) != want {
			t.Errorf("%+v: removed=%t with error %v, want removed=%t", command, removed, err, want)
		}
	}
}

func TestEmptyOrAmbiguousListAddsNobody(t *testing.T) {
	for question, want := range map[string]string{"": "no names", "Which column?": "No one was added"} {
		a := &fakeAgent{}
		a.preview.Question = question
		err := (&add{File: []byte("list")}).Run(t.Context(), a)
		if !strings.Contains(fmt.Sprint(err), want) || slices.Contains(a.paths, "/api/people") {
			t.Errorf("got %v after requesting %v, want %q", err, a.paths, want)
		}
	}
}

func TestPasswordsArePrintedEvenIfAnotherUserFails(t *testing.T) {
	a := &fakeAgent{cards: roster.Cards{Cards: []roster.Card{{Error: "bob exists"}, {User: "ann", Password: "example-words"}}}}
	err := (&add{Count: 2}).Run(t.Context(), a)
	if fmt.Sprint(err) != "bob exists\neveryone else was added (1 of 2)" || strings.Count(a.printed.String(), "example-words") != 1 {
		t.Errorf("returned %v and printed %q", err, a.printed.String())
	}
}
