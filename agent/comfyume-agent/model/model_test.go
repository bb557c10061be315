package model

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/ahelme/comfyume/cluster/status"
)

// fakeAgent gives its replies in order and repeats the last one.
type fakeAgent struct {
	replies []status.Models
	actions []status.ModelAction
}

func (a *fakeAgent) Post(_ context.Context, _ string, body, out any) error {
	*out.(*status.Models) = a.replies[min(len(a.actions), len(a.replies)-1)]
	a.actions = append(a.actions, body.(status.ModelAction))
	return nil
}

func (*fakeAgent) Told(any, string, ...any) error  { return nil }
func (*fakeAgent) Show(any, func(io.Writer)) error { return nil }

func TestDownloadSucceedsOnlyIfTheModelArrives(t *testing.T) {
	downloading := status.Models{Models: []status.Model{{State: status.ModelComing, Copies: []status.ModelCopy{{State: status.ModelComing}}}}}
	for want, outcome := range map[string]status.Model{
		"<nil>":                    {State: status.ModelVerified},
		"not on every GPU machine": {State: status.ModelMissing},
		"has no download link":     {State: status.ModelMissing, NeedsLink: true},
		"conflict over":            {State: status.ModelConflict},
	} {
		synctest.Test(t, func(t *testing.T) {
			a := &fakeAgent{}
			for range 60 {
				a.replies = append(a.replies, downloading)
			}
			a.replies = append(a.replies, status.Models{Models: []status.Model{outcome}})
			err := new(fetch).Run(t.Context(), a, Progress{io.Discard})
			if !strings.Contains(fmt.Sprint(err), want) || len(a.actions) < len(a.replies) {
				t.Errorf("got %v after %d requests, want %q after the download", err, len(a.actions), want)
			}
		})
	}
}

func TestRemovingTheSpeedLimitKeepsOtherSettings(t *testing.T) {
	var current status.Models
	current.Terms.Country, current.Terms.Commercial, current.Terms.Rate = "AU", true, 5e6
	a := &fakeAgent{replies: []status.Models{current}}
	if err := (&settings{Limit: new(int64)}).Run(t.Context(), a); err != nil {
		t.Fatal(err)
	}
	want := current.Terms
	want.Rate = 0
	if got := a.actions[len(a.actions)-1].Terms; got != want {
		t.Errorf("saved %+v, want %+v", got, want)
	}
}
