package courses

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/agent/backups"
	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/internal/api"
	"github.com/ahelme/comfyume/agent/internal/typed"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/course"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
)

// API answers the dashboard and the command line.
type API struct {
	Machine    *state.Machine // nil on a GPU-only machine
	Propose    cluster.Proposer
	Server     Server
	Instructor cluster.User // the instructor's sign-in name
	Now        func() time.Time
}

// Server is the running agent, which knows what the tables don't.
type Server interface {
	Targets() []status.Backup     // of all the workshop's servers
	OwnBackups() *backups.Backups // nil if this server has no target
	Billed(context.Context) ([]status.Billed, error)
	// CaughtUp fails unless the tables have everything that was committed before the call.
	CaughtUp(context.Context) error
}

// Info answers every request.
type Info struct {
	Schema int `json:"schema_version"`
	status.Course
	Archived []Archived           `json:"archived"` // oldest first
	Restores []course.Restoration `json:"restores"`
	// Billed lists everything that is still being paid for. Only End sets it, or else BilledError.
	Billed      []status.Billed `json:"billed,omitempty"`
	BilledError string          `json:"billed_error,omitempty"`
}

// Archived is a past course.
type Archived struct {
	Number int64 `json:"number"`
	course.Details
	At     int64                `json:"at"`
	Place  string               `json:"place"`
	Backup string               `json:"backup"`
	People []course.Participant `json:"people"`
}

// Changes are the fields to change. The dates are as typed; an empty field is cleared.
type Changes = course.Edit

// Ending ends the course, or changes when it is archived.
type Ending struct {
	LastDay string `json:"last_day,omitempty"` // of download access, as typed
	Now     bool   `json:"now,omitempty"`      // archive as soon as possible instead
	IfEnded bool   `json:"if_ended,omitempty"` // refuse if the course is running
	DryRun  bool   `json:"dry_run,omitempty"`  // only checks last_day
	// SkipMissing leaves out the files that this server's last attempt to archive reported as missing.
	SkipMissing bool `json:"skip_missing,omitempty"`
}

// Restoring names an archived participant.
type Restoring struct {
	Course int64        `json:"course"`
	User   cluster.User `json:"user"`
	As     cluster.User `json:"as,omitempty"` // "" = USER-courseN
}

// Operations returns those for the course and its archives.
func (a *API) Operations() api.Table {
	who := api.Instructor("manage the course")
	return api.Table{
		api.Op("course.get", "GET /api/course", who, api.JSON(a.Edit), "Get the course and its archives."),
		api.Op("course.edit", "POST /api/course", who, api.JSON(a.Edit), "Change the course details.", &course.Edit{}),
		api.Op("course.set-defaults", "POST /api/course/defaults", who, api.JSON(a.SetDefaults), "Change the class defaults.", &course.SetDefaults{}),
		api.Op("course.end", "POST /api/course/end", who, api.JSON(a.End), "End the course, change when download access ends, or archive it now.", &course.End{}),
		api.Op("course.reopen", "POST /api/course/reopen", who, api.JSON(a.Reopen), "Reopen a course that has ended.", &course.Resume{}),
		api.Op("course.restore", "POST /api/course/restore", who, api.JSON(a.Restore), "Restore a participant from an archived course.", &course.Restore{}).Needs("course", "user"),
	}
}

// do commits the command that build returns, if any.
func (a *API) do(ctx context.Context, build func() (cluster.Command, error)) (Info, error) {
	if a.Machine == nil {
		return Info{}, cluster.Errorf(cluster.Forbidden, "This is a GPU-only machine. Use a server instead (%s).", cure.SeeNodes.Say())
	}
	cmd, err := build()
	if err == nil && cmd != nil {
		err = cluster.Commit(ctx, a.Propose, cmd)
	}
	if err != nil {
		return Info{}, err
	}
	t := a.Machine.Course()
	info := Info{Schema: 1, Course: *Status(a.Machine, a.Server.Targets(), a.Now()), Archived: []Archived{}, Restores: append([]course.Restoration{}, t.Restores...)}
	for _, c := range t.Archives {
		info.Archived = append(info.Archived, Archived{c.Number, c.Details, c.At, c.Place, c.Backup, append([]course.Participant{}, c.People...)})
	}
	return info, nil
}

// Edit changes the course's title and dates. Without changes, it only reads.
func (a *API) Edit(ctx context.Context, in Changes) (Info, error) {
	return a.do(ctx, func() (_ cluster.Command, err error) {
		if in == (Changes{}) {
			return nil, nil
		}
		if in.Start, err = a.readDate(in.Start); err != nil {
			return nil, err
		}
		in.End, err = a.readDate(in.End)
		return &in, err
	})
}

// SetDefaults changes the class defaults that are not empty.
func (a *API) SetDefaults(ctx context.Context, in course.Defaults) (Info, error) {
	return a.do(ctx, func() (cluster.Command, error) {
		was := a.Machine.Course().Defaults
		return &course.SetDefaults{KeepFormer: true, Defaults: course.Defaults{Shape: cmp.Or(in.Shape, was.Shape), FPS: cmp.Or(in.FPS, was.FPS), FirstPage: cmp.Or(in.FirstPage, was.FirstPage)}}, nil
	})
}

func (a *API) readDate(text *string) (*string, error) {
	if text == nil {
		return nil, nil
	}
	if typed.IsBlank(*text) {
		return new(""), nil
	}
	zone := a.Machine.TimeZone()
	day, err := typed.Date(*text, zone, a.Now())
	return new(date(zone, day)), err
}

// End gives the participants download-only access until the end of a day.
func (a *API) End(ctx context.Context, in Ending) (Info, error) {
	build := func() (cluster.Command, error) {
		end := &course.End{Staff: []cluster.User{config.OwnName(a.Instructor)}, IfEnded: in.IfEnded}
		if in.Now {
			return end, nil
		}
		zone, now := a.Machine.TimeZone(), a.Now()
		day, err := typed.Date(in.LastDay, zone, now)
		if err != nil {
			return nil, err
		}
		if end.Until = zone.StartOfDay(day, 1).UnixMilli(); end.Until <= now.UnixMilli() {
			return nil, cluster.Errorf(cluster.Invalid, "%s has passed. Choose today or a later date.", date(zone, day))
		}
		return end, nil
	}
	info, err := a.do(ctx, func() (cluster.Command, error) {
		cmd, err := build()
		if in.DryRun {
			return nil, err
		}
		if err == nil && in.SkipMissing {
			err = a.skipMissing()
		}
		return cmd, err
	})
	if err != nil {
		return info, err
	}
	if info.Billed, err = a.Server.Billed(ctx); err != nil {
		info.BilledError = cluster.MessageOf(err) // the course has ended all the same
	}
	return info, nil
}

func (a *API) skipMissing() error {
	b := a.Server.OwnBackups()
	if b == nil {
		return cluster.Errorf(cluster.Conflict, "Missing files can only be skipped on a server that has a backup target. Run the command there.")
	}
	b.SkipMissing()
	return nil
}

// Reopen undoes End.
func (a *API) Reopen(ctx context.Context, _ struct{}) (Info, error) {
	return a.do(ctx, func() (cluster.Command, error) { return &course.Resume{}, nil })
}

// Restore creates an account for an archived participant. An Archiver then adds their work.
func (a *API) Restore(ctx context.Context, in Restoring) (Info, error) {
	return a.do(ctx, func() (cluster.Command, error) {
		t := a.Machine.Course()
		if in.Course >= 1 && in.Course <= int64(len(t.Archives)) {
			in.User = Username(t.Archives[in.Course-1].People, in.User)
		}
		archived, _, err := t.Find(in.Course, in.User)
		if err != nil {
			return nil, err
		}
		if len(a.Server.Targets()) == 0 {
			return nil, cluster.Errorf(cluster.Conflict, "This course is archived in %s, but %s. %s", archived.Place, noBackupTarget, cure.SetUpBackups.Say())
		}
		if in.As == "" {
			in.As = a.freeUsername(in)
		}
		if a.isTaken(in.As) {
			return nil, cluster.Errorf(cluster.Conflict, "The username %s is in use. Choose another one.", in.As)
		}
		return &course.Restore{Course: in.Course, User: in.User, As: in.As}, config.CheckName(in.As, a.Instructor)
	})
}

// Username returns the archived username that name means, ignoring letter case unless one matches
// exactly. Without a match, it returns name.
func Username(archived []course.Participant, name cluster.User) cluster.User {
	found := name
	for _, p := range archived {
		if p.User == name {
			return name
		}
		if strings.EqualFold(string(p.User), string(name)) {
			found = p.User
		}
	}
	return found
}

// isTaken ignores letter case, as signing in does. It includes the instructor's workspace, which has no
// account until it is first opened.
func (a *API) isTaken(u cluster.User) bool {
	names := []cluster.User{a.Instructor, config.OwnName(a.Instructor)}
	a.Machine.People(func(t *people.Table) {
		for _, p := range t.People() {
			names = append(names, p.Name)
		}
	})
	return a.Machine.UsernameInUse(u) || slices.ContainsFunc(names, func(name cluster.User) bool { return strings.EqualFold(string(name), string(u)) })
}

// freeUsername never returns the participant's old username, even if it is unused: a server's
// settings may yet give it to someone in this course.
func (a *API) freeUsername(in Restoring) cluster.User {
	base := fmt.Sprintf("%.40s-course%d", in.User, in.Course)
	name := cluster.User(base)
	for n := 2; a.isTaken(name); n++ {
		name = cluster.User(fmt.Sprint(base, "-", n))
	}
	return name
}
