// Package classroom is the noun class of the command line: what the instructor says and hands
// out to people, their hands, and looks into their ComfyUIs. It promises that each command does what a button does, and says
// what it did. It refuses to know how an agent is reached.
//
//	classroom.go  say, unsay, hands, lower     handouts.go  handout, handouts, recall, lesson
//	looks.go      look, looks                  dailies.go   dailies
package classroom

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/status"
)

// Agent is the one that commands talk to, and the terminal that they answer at.
type Agent interface {
	Act(ctx context.Context, a status.Action) error
	Post(ctx context.Context, path string, body, out any) error
	// Told answers with v as JSON, or with a sentence; Show with v, or with columns.
	Told(v any, format string, args ...any) error
	Show(v any, write func(io.Writer)) error
}

// Commands of the noun.
type Commands struct {
	Say   say   `cmd:"" help:"Say a sentence to everybody, or to some: it is read inside their ComfyUI."`
	Unsay unsay `cmd:"" help:"Take back what was said last."`
	Hands hands `cmd:"" help:"List the hands that are up."`
	Lower lower `cmd:"" help:"Lower a hand."`

	Handout  handout `cmd:"" help:"Hand a workflow out: it stands in everybody's ComfyUI at once, in the folder Class."`
	Handouts list    `cmd:"" help:"List what is handed out, and how many have opened it."`
	Recall   recall  `cmd:"" help:"Take handouts back. Copies that people have saved stay."`
	Lesson   lesson  `cmd:"" help:"Begin a lesson, in which each run of your own ComfyUI is handed out as the next step."`
	Look     look    `cmd:"" help:"Print where somebody's ComfyUI can be seen, without changing anything there; or ask them first."`
	Looks    looks   `cmd:"" help:"Print or choose who allows such looks: each person (ask), or nobody has to, because the class was told (told)."`
	Dailies  dailies `cmd:"" help:"Print how the dailies stand, or plan the night in which they are rendered."`
}

type say struct {
	Text []string       `arg:"" help:"What to say."`
	To   []cluster.User `placeholder:"NAME,..." help:"To whom. Without it: to everybody."`
}

// Run says it.
func (s *say) Run(ctx context.Context, a Agent) error {
	text, to := strings.Join(s.Text, " "), "everybody"
	if len(s.To) > 0 {
		to = fmt.Sprint(s.To[0])
		for _, u := range s.To[1:] {
			to += ", " + string(u)
		}
	}
	if err := a.Act(ctx, status.Action{Verb: status.SayText, Text: text, Users: s.To}); err != nil {
		return err
	}
	return a.Told(map[string]any{"text": text, "to": append([]cluster.User{}, s.To...)}, "said to %s", to)
}

type unsay struct{}

// Run takes the newest sentence back.
func (*unsay) Run(ctx context.Context, a Agent, v status.View) error {
	if len(v.Classroom.Said) == 0 {
		return errors.New("nothing was said yet")
	}
	last := v.Classroom.Said[0]
	if err := a.Act(ctx, status.Action{Verb: status.UnsayText, Until: last.At}); err != nil {
		return err
	}
	return a.Told(last, "taken back: %s", last.Text)
}

type hands struct{}

// Run lists them, the first that went up first.
func (*hands) Run(a Agent, v status.View) error {
	type hand struct {
		User  cluster.User `json:"user"`
		Title string       `json:"title"`
		Since int64        `json:"since"`
		Text  string       `json:"text"`
	}
	up := []hand{}
	for _, p := range v.People {
		if p.Hand > 0 {
			up = append(up, hand{p.Name, p.Title, p.Hand, p.HandText})
		}
	}
	slices.SortStableFunc(up, func(a, b hand) int { return int(a.Since - b.Since) })
	return a.Show(map[string]any{"hands": up}, func(w io.Writer) {
		fmt.Fprintln(w, "USER\tNAME\tFOR\tABOUT")
		for _, h := range up {
			fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", h.User, h.Title, (time.Duration(v.Now-h.Since) * time.Millisecond).Round(time.Second), h.Text)
		}
	})
}

type lower struct {
	User cluster.User `arg:"" help:"Whose."`
}

// Run lowers it.
func (l *lower) Run(ctx context.Context, a Agent, v status.View) error {
	if !slices.ContainsFunc(v.People, func(p status.Person) bool { return p.Name == l.User && p.Hand > 0 }) {
		return cluster.Errorf(cluster.NotFound, "the hand of %s is not up", l.User)
	}
	if err := a.Act(ctx, status.Action{Verb: status.LowerHand, User: l.User}); err != nil {
		return err
	}
	return a.Told(map[string]any{"user": l.User}, "the hand of %s is down", l.User)
}
