package model

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/term"

	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
)

// Progress is where it is shown: standard error, so that --json stays JSON.
type Progress struct{ Out io.Writer }

// Waiting is the flag of commands that take their time.
type Waiting struct {
	NoWait bool `help:"Return immediately instead of showing progress. The task continues in the background. Pressing Ctrl-C has the same effect."`
}

// watch does something and shows what machines make of it, until none is at work.
func (w Waiting) watch(ctx context.Context, a Agent, p Progress, action status.ModelAction) error {
	all, err := do(ctx, a, action)
	look := status.ModelAction{Verb: "show"}
	for _, m := range all.Models {
		look.Names = append(look.Names, m.Key)
		if m.NeedsLink && !w.NoWait { // the table comes only after the other downloads, which may take hours
			fmt.Fprintln(p.Out, noLink(m))
		}
	}
	s := screen{out: p.Out}
	for calm := 0; err == nil && !w.NoWait && len(look.Names) > 0 && calm < patience(all.Models); {
		lines := atWork(all.Models)
		if s.draw(lines); len(lines) > 0 {
			calm = 0
		} else if calm++; !slices.ContainsFunc(all.Models, lacking) {
			break
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(time.Second):
		}
		all, err = do(ctx, a, look)
	}
	if s.draw(nil); err == nil {
		err = table(a, all)
	}
	if i := slices.IndexFunc(all.Models, func(m status.Model) bool { return m.NeedsLink }); err == nil && i >= 0 && !w.NoWait {
		return errors.New(noLink(all.Models[i]))
	}
	if i := slices.IndexFunc(all.Models, func(m status.Model) bool { return m.State == status.ModelConflict }); err == nil && i >= 0 && !w.NoWait {
		return fmt.Errorf("conflict over %s: %s", all.Models[i].Key, all.Models[i].Words)
	}
	if i := slices.IndexFunc(all.Models, lacking); err == nil && i >= 0 && !w.NoWait {
		return fmt.Errorf("%s is not on every GPU machine (%s)", all.Models[i].Name, all.Models[i].Words)
	}
	return err
}

func noLink(m status.Model) string {
	return fmt.Sprintf("%s has no download link. %s", m.Name, cure.GiveLink.Say(m.Key))
}

// patience is for how many seconds nothing may be at work before the command ends.
func patience(all []status.Model) int {
	if slices.ContainsFunc(all, func(m status.Model) bool { return m.State == status.ModelMissing && m.Wanted != 0 }) {
		return 15 // a new leader has not heard from the machines yet
	}
	return 2 // a machine that has failed may get another source
}

func lacking(m status.Model) bool {
	return m.State != status.ModelVerified && m.State != status.ModelUnverified
}

const barWidth = 16

// atWork has a line for each copy that is on its way or being read; those that move first.
func atWork(all []status.Model) []string {
	var moving, others []string
	for _, m := range all {
		for _, c := range m.Copies {
			done := int(barWidth * c.Have / max(1, c.Size, c.Have))
			line := fmt.Sprintf("[%-*s] %-24.24s %s: %s", barWidth, strings.Repeat("=", done), m.Name, c.Name, c.Words)
			switch c.State {
			case status.ModelComing:
				moving = append(moving, line)
			case status.ModelWaiting, status.ModelChecking:
				others = append(others, line)
			}
		}
	}
	return append(moving, others...)
}

// screen draws over its last lines at a terminal; elsewhere it writes them every ten seconds.
type screen struct {
	out   io.Writer
	drawn int
	last  time.Time
}

func (s *screen) draw(lines []string) {
	var width, height int
	if f, ok := s.out.(*os.File); ok {
		width, height, _ = term.GetSize(int(f.Fd()))
	}
	if width <= 0 || height <= 0 {
		if len(lines) > 0 && time.Since(s.last) >= 10*time.Second {
			s.last = time.Now()
			fmt.Fprintln(s.out, strings.Join(lines, "\n"))
		}
		return
	}
	text := strings.Repeat("\x1b[A\x1b[2K", s.drawn)
	s.drawn = min(len(lines), height-1)
	for _, line := range lines[:s.drawn] {
		text += fmt.Sprintf("%.*s\n", width-1, line)
	}
	fmt.Fprint(s.out, text)
}
