package course

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/ahelme/comfyume/agent/comfyume-agent/people"
	"github.com/ahelme/comfyume/agent/internal/courses"
	"github.com/ahelme/comfyume/cluster/course"
	"github.com/ahelme/comfyume/cluster/status"
)

// scriptedAgent gives its replies in order, and declines every confirmation.
type scriptedAgent struct {
	replies []courses.Info
	ended   bool
	printed string
}

var errDeclined = errors.New("declined")

func (a *scriptedAgent) Ask(_ context.Context, _ string, in, out any) error {
	if ending, ok := in.(courses.Ending); ok && !ending.DryRun {
		a.ended = true
	}
	if info, ok := out.(*courses.Info); ok {
		*info, a.replies = a.replies[0], a.replies[1:]
	}
	return nil
}

func (a *scriptedAgent) Told(_ any, format string, args ...any) error {
	a.printed = fmt.Sprintf(format, args...)
	return nil
}

func (*scriptedAgent) Show(any, func(io.Writer)) error { return nil }
func (*scriptedAgent) Sure(string) error               { return errDeclined }

type command interface {
	Run(context.Context, people.Agent) error
}

var endedCourse = courses.Info{Course: status.Course{Ended: 1}}

func TestDecliningChangesNothing(t *testing.T) {
	for _, c := range []command{&end{LastDay: "2027-03-01"}, &archive{}} {
		a := &scriptedAgent{replies: []courses.Info{endedCourse}}
		if err := c.Run(t.Context(), a); !errors.Is(err, errDeclined) || a.ended {
			t.Errorf("%T returned %v, request sent=%t", c, err, a.ended)
		}
	}
}

func TestCommandsWaitForTheOutcome(t *testing.T) {
	restoring := func(r course.Restoration) courses.Info {
		r.Course, r.User, r.As = 1, "ann", "ann2"
		return courses.Info{Restores: []course.Restoration{r}}
	}
	archiveNow, restoreAnn := &archive{confirmation: confirmation{Yes: true}}, &restore{Number: 1, User: "ann"}
	pending := map[command]courses.Info{archiveNow: endedCourse, restoreAnn: restoring(course.Restoration{})}
	for want, tt := range map[string]struct {
		command command
		outcome courses.Info
		fails   bool
	}{
		"archived course 1":      {archiveNow, courses.Info{Archived: []courses.Archived{{Number: 1}}}, false},
		"can't be archived: off": {archiveNow, courses.Info{Course: status.Course{Ended: 1, Problem: "offline"}}, true},
		"was reopened":           {archiveNow, courses.Info{}, true},
		"restored ann as ann2.":  {restoreAnn, restoring(course.Restoration{Done: true}), false},
		"(3 in total)":           {restoreAnn, restoring(course.Restoration{Done: true, Lost: 3}), true},
		"as ann2: offline":       {restoreAnn, restoring(course.Restoration{Problem: "offline"}), true},
		"account was removed":    {restoreAnn, courses.Info{}, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			waiting := pending[tt.command]
			a := &scriptedAgent{replies: []courses.Info{waiting, waiting, waiting, tt.outcome}}
			err := tt.command.Run(t.Context(), a)
			if (err != nil) != tt.fails || !strings.Contains(fmt.Sprint(a.printed, err), want) {
				t.Errorf("printed %q and returned %v, want %q", a.printed, err, want)
			}
		})
	}
}
