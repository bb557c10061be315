// Package course has the course commands.
package course

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/ahelme/comfyume/agent/comfyume-agent/people"
	"github.com/ahelme/comfyume/agent/comfyume-agent/plan"
	"github.com/ahelme/comfyume/agent/internal/courses"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/course"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
)

// Commands of the noun.
type Commands struct {
	Show    show    `cmd:"" default:"1" help:"Show the course's title, dates and state."`
	Set     set     `cmd:"" help:"Change the course's title or dates. Anything you omit keeps its value."`
	End     end     `cmd:"" help:"End the course. Participants' jobs are cancelled, and they have download-only access until a date. They are then archived, after a verified backup."`
	Extend  extend  `cmd:"" help:"Change the last day of download access."`
	Reopen  reopen  `cmd:"" help:"Undo the end of a course that hasn't been archived yet."`
	Archive archive `cmd:"" help:"Archive an ended course now, and wait for the result. Participants lose access once the backup has been verified."`
	Ls      list    `cmd:"" aliases:"list" help:"List archived courses, or the participants of one."`
	Restore restore `cmd:"" help:"Restore an archived participant's workflows, settings, uploads, models, takes and job history to a new account."`
}

// ask sends a request and shows the course as it is afterwards.
func ask(ctx context.Context, a people.Agent, path string, in any) error {
	var info courses.Info
	if err := a.Ask(ctx, path, in, &info); err != nil {
		return err
	}
	return a.Show(info, func(w io.Writer) {
		state := "running"
		switch {
		case info.Due:
			state = "ended; waiting to be archived"
		case info.Ended != 0:
			state = "ended; download-only access until the end of " + info.LastDay
		}
		rows := [][]any{{"title", cmp.Or(info.Title, "(not set)")}, {"start", cmp.Or(info.Start, "(not set)")}, {"end", cmp.Or(info.End, "(not set)")}, {"state", state}}
		if info.Problem != "" {
			rows = append(rows, []any{"problem", "the course can't be archived: " + info.Problem})
		}
		table(w, rows)
		printBilled(w, info)
	})
}

// printBilled lists what is still being paid for.
func printBilled(w io.Writer, info courses.Info) {
	if info.BilledError != "" {
		_, _ = fmt.Fprintln(w, "\ncould not check what is still being billed:", info.BilledError)
	}
	if len(info.Billed) == 0 {
		return
	}
	rows := [][]any{{"STILL BILLING", "TYPE", "PER HOUR", "PER DAY", "NOTE"}}
	for _, item := range info.Billed {
		p := item.Price
		hourly, daily := status.Money(p.Hour, p.Currency), status.Money(24*p.Hour, p.Currency)
		if p.Hour == 0 {
			hourly, daily = "unknown", "unknown"
		}
		rows = append(rows, []any{item.Name, item.Kind, hourly, daily, item.Advice})
	}
	_, _ = fmt.Fprintln(w)
	table(w, rows)
}

func table(w io.Writer, rows [][]any) {
	columns := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for _, row := range rows {
		for _, cell := range row[:len(row)-1] {
			_, _ = fmt.Fprint(columns, cell, "\t")
		}
		_, _ = fmt.Fprintln(columns, row[len(row)-1])
	}
	_ = columns.Flush() // like the other output, it fails only if nobody is reading
}

// await reads the course again until finished says so.
func await(ctx context.Context, a people.Agent, info *courses.Info, finished func() bool) error {
	for !finished() {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(500 * time.Millisecond):
		}
		*info = courses.Info{}
		if err := a.Ask(ctx, "/api/course", courses.Changes{}, info); err != nil {
			return err
		}
	}
	return nil
}

type show struct{}

// Run shows the course.
func (show) Run(ctx context.Context, a people.Agent) error {
	return ask(ctx, a, "/api/course", courses.Changes{})
}

type set struct {
	Title *string `help:"Title, shown on the sign-in page, cards, desk and dashboard. An empty value clears it."`
	Start *string `placeholder:"DATE" help:"First day, in the workshop's time zone. An empty value clears it."`
	End   *string `placeholder:"DATE" help:"Last day. You are reminded once it has passed; nothing else happens. An empty value clears it."`
}

// Validate asks for something to change.
func (c *set) Validate() error {
	if *c == (set{}) {
		return errors.New("specify --title, --start or --end")
	}
	return nil
}

// Run changes the course.
func (c *set) Run(ctx context.Context, a people.Agent, timetable plan.Agent, t plan.Talk) error {
	err := ask(ctx, a, "/api/course", courses.Changes{Title: c.Title, Start: c.Start, End: c.End})
	if err == nil && (c.Start != nil || c.End != nil) {
		plan.OfferMove(ctx, timetable, t)
	}
	return err
}

type confirmation struct {
	Yes bool `short:"y" help:"Skip the confirmation prompt. Required in scripts."`
}

func (c confirmation) confirm(a people.Agent, question string) error {
	if c.Yes {
		return nil
	}
	return a.Sure(question)
}

type end struct {
	LastDay string `arg:"" name:"last-day" help:"Last day of download access, such as 2027-03-01."`
	confirmation
}

// Run ends the course.
func (c *end) Run(ctx context.Context, a people.Agent) error {
	if err := a.Ask(ctx, "/api/course/end", courses.Ending{LastDay: c.LastDay, DryRun: true}, nil); err != nil {
		return err
	}
	if err := c.confirm(a, "End the course, and cancel participants' queued and running jobs?"); err != nil {
		return err
	}
	return ask(ctx, a, "/api/course/end", courses.Ending{LastDay: c.LastDay})
}

type extend struct {
	LastDay string `arg:"" name:"last-day" help:"New last day of download access."`
}

// Run changes the date.
func (c *extend) Run(ctx context.Context, a people.Agent) error {
	return ask(ctx, a, "/api/course/end", courses.Ending{LastDay: c.LastDay, IfEnded: true})
}

type reopen struct{}

// Run reopens the course.
func (reopen) Run(ctx context.Context, a people.Agent) error {
	return ask(ctx, a, "/api/course/reopen", struct{}{})
}

type archive struct {
	SkipMissing bool `help:"Leave out the files that the last attempt reported as missing. Run this on a server that has a backup target."`
	confirmation
}

// Run archives the course.
func (c *archive) Run(ctx context.Context, a people.Agent) error {
	var current courses.Info
	if err := a.Ask(ctx, "/api/course", courses.Changes{}, &current); err != nil {
		return err
	}
	if current.Ended == 0 {
		return cluster.Errorf(cluster.Conflict, "The course hasn't ended.")
	}
	question := "Archive the course now? Participants will no longer be able to download their work."
	if c.SkipMissing {
		question = "Archive the course now, without the missing files? Participants will no longer be able to download their work."
	}
	if err := c.confirm(a, question); err != nil {
		return err
	}
	var info courses.Info
	if err := a.Ask(ctx, "/api/course/end", courses.Ending{Now: true, IfEnded: true, SkipMissing: c.SkipMissing}, &info); err != nil {
		return err
	}
	before, ended := len(info.Archived), info.Ended
	if err := await(ctx, a, &info, func() bool { return info.Ended != ended || ended == 0 || info.Problem != "" }); err != nil {
		return err
	}
	switch {
	case info.Problem != "":
		return fmt.Errorf("the course can't be archived: %s. %s", info.Problem, cure.ArchiveAgain.Say())
	case len(info.Archived) == before && ended != 0:
		return errors.New("the course was reopened before it could be archived")
	}
	last := info.Archived[len(info.Archived)-1]
	return a.Told(last, "archived course %d in %s (backup %s)", last.Number, last.Place, last.Backup)
}

type list struct {
	Number int64 `arg:"" optional:"" name:"course" help:"Number of an archived course."`
}

// Run lists courses or participants.
func (c *list) Run(ctx context.Context, a people.Agent) error {
	var info courses.Info
	if err := a.Ask(ctx, "/api/course", courses.Changes{}, &info); err != nil {
		return err
	}
	if c.Number == 0 {
		rows := [][]any{{"COURSE", "TITLE", "START", "END", "PEOPLE", "BACKUP"}}
		for _, past := range info.Archived {
			rows = append(rows, []any{past.Number, cmp.Or(past.Title, "-"), cmp.Or(past.Start, "-"), cmp.Or(past.End, "-"), len(past.People), past.Backup})
		}
		if len(rows) == 1 {
			rows = [][]any{{"no archived courses"}}
		}
		return a.Show(info, func(w io.Writer) { table(w, rows) })
	}
	i := slices.IndexFunc(info.Archived, func(past courses.Archived) bool { return past.Number == c.Number })
	if i < 0 {
		return cluster.Errorf(cluster.NotFound, "There is no archived course %d.", c.Number)
	}
	rows := [][]any{{"USERNAME", "NAME", "TAKES", "SIZE", "RESTORED AS"}}
	for _, p := range info.Archived[i].People {
		restored := restoration(info, c.Number, p.User)
		rows = append(rows, []any{p.User, cmp.Or(p.Title, "-"), p.Takes, humanize.Bytes(uint64(max(0, p.Bytes))), cmp.Or(restored.As, "-")})
	}
	return a.Show(info.Archived[i], func(w io.Writer) { table(w, rows) })
}

// restoration is the zero value if the participant hasn't been restored.
func restoration(info courses.Info, number int64, u cluster.User) course.Restoration {
	for _, r := range info.Restores {
		if r.Course == number && r.User == u {
			return r
		}
	}
	return course.Restoration{}
}

type restore struct {
	Number int64        `arg:"" name:"course" help:"Number of the archived course."`
	User   cluster.User `arg:"" name:"username" help:"The participant's username in that course."`
	As     cluster.User `placeholder:"USERNAME" help:"Username for the new account. Default: the old one followed by the course number, such as user007-course1."`
}

// Run restores the participant, and waits for the result.
func (c *restore) Run(ctx context.Context, a people.Agent) error {
	var info courses.Info
	if err := a.Ask(ctx, "/api/course/restore", courses.Restoring{Course: c.Number, User: c.User, As: c.As}, &info); err != nil {
		return err
	}
	for _, past := range info.Archived {
		if past.Number == c.Number {
			c.User = courses.Username(past.People, c.User)
		}
	}
	var r course.Restoration
	if err := await(ctx, a, &info, func() bool {
		r = restoration(info, c.Number, c.User)
		return r.Done || r.As == "" || r.Problem != ""
	}); err != nil {
		return err
	}
	switch {
	case r.As == "":
		return errors.New("the account was removed before the restore finished")
	case r.Problem != "":
		return fmt.Errorf("could not restore %s as %s: %s. %s", r.User, r.As, r.Problem, cure.RestoreAgain.Say())
	case r.Lost > 0:
		return fmt.Errorf("restored %s as %s, except for files that are missing or corrupt in the archive (%d in total). %s", r.User, r.As, r.Lost, cure.FirstCard.Say(r.As))
	}
	return a.Told(r, "restored %s as %s. %s", r.User, r.As, cure.FirstCard.Say(r.As))
}
