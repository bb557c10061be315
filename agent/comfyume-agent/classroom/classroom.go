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
	Say   say   `cmd:"" name:"announce" aliases:"say" help:"Show an announcement in ComfyUI, to everyone or to selected participants."`
	Unsay unsay `cmd:"" name:"retract" aliases:"unsay" help:"Retract the latest announcement."`
	Hands hands `cmd:"" help:"List raised hands."`
	Lower lower `cmd:"" help:"Lower a participant's hand."`

	Handout  handout `cmd:"" help:"Hand out a workflow. It appears immediately in the Class folder of each recipient's ComfyUI."`
	Handouts list    `cmd:"" help:"List handouts and how many participants have opened each one."`
	Recall   recall  `cmd:"" help:"Retract handouts. Participants keep any copies they have saved."`
	Lesson   lesson  `cmd:"" help:"Start or end a lesson. During a lesson, each workflow you run is handed out as the next step."`
	Look     look    `cmd:"" name:"view" aliases:"look" help:"Print a link to a read-only view of a participant's workspace. If permission is required, the participant is asked first."`
	Looks    looks   `cmd:"" name:"view-consent" aliases:"looks" help:"Show or set whether you need a participant's permission to view their workspace."`
	Dailies  dailies `cmd:"" name:"overnight" aliases:"dailies" help:"Show, schedule or stop overnight renders."`
}

type say struct {
	Text []string       `arg:"" help:"Announcement text."`
	To   []cluster.User `placeholder:"NAME" help:"Usernames of the recipients. Default: everyone."`
}

// Run says it.
func (s *say) Run(ctx context.Context, a Agent) error {
	text, to := strings.Join(s.Text, " "), "everyone"
	if len(s.To) > 0 {
		to = fmt.Sprint(s.To[0])
		for _, u := range s.To[1:] {
			to += ", " + string(u)
		}
	}
	if err := a.Act(ctx, status.Action{Verb: status.SayText, Text: text, Users: s.To}); err != nil {
		return err
	}
	return a.Told(map[string]any{"text": text, "to": append([]cluster.User{}, s.To...)}, "announced to %s", to)
}

type unsay struct{}

// Run takes the newest sentence back.
func (*unsay) Run(ctx context.Context, a Agent, v status.View) error {
	if len(v.Classroom.Said) == 0 {
		return errors.New("there are no announcements to retract")
	}
	last := v.Classroom.Said[0]
	if err := a.Act(ctx, status.Action{Verb: status.UnsayText, Until: last.At}); err != nil {
		return err
	}
	return a.Told(last, "retracted: %s", last.Text)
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
		fmt.Fprintln(w, "USER\tNAME\tWAITING\tQUESTION")
		for _, h := range up {
			fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", h.User, h.Title, (time.Duration(v.Now-h.Since) * time.Millisecond).Round(time.Second), h.Text)
		}
	})
}

type lower struct {
	User cluster.User `arg:"" name:"username" help:"Username."`
}

// Run lowers it.
func (l *lower) Run(ctx context.Context, a Agent, v status.View) error {
	if !slices.ContainsFunc(v.People, func(p status.Person) bool { return strings.EqualFold(string(p.Name), string(l.User)) && p.Hand > 0 }) {
		return cluster.Errorf(cluster.NotFound, "%s has not raised their hand", l.User)
	}
	if err := a.Act(ctx, status.Action{Verb: status.LowerHand, User: l.User}); err != nil {
		return err
	}
	return a.Told(map[string]any{"user": l.User}, "lowered %s's hand", l.User)
}
