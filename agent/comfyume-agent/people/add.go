package people

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/ahelme/comfyume/agent/roster"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/ui/screen"
)

type add struct {
	Name         cluster.User `arg:"" optional:"" name:"username" help:"Username for a single new user."`
	Count        int          `placeholder:"N" help:"Number of users to add. Each gets the next available numbered username."`
	File         []byte       `type:"filecontent" placeholder:"FILE" completion-predictor:"file" help:"Add everyone in this class list: an Excel or CSV file, one name per line, or the recipients of an email. Use - for standard input."`
	Prefix       string       `help:"Prefix for numbered usernames. Default: the workshop's user-prefix setting."`
	DryRun       bool         `help:"Show the names, their usernames and the skipped lines without adding anyone."`
	Columns      []int        `placeholder:"N" help:"Columns of the class list that make up each name, in order, such as 3,2. Default: detect them."`
	Returning    string       `placeholder:"restore|new" help:"What to do when a name matches a removed user whose files were kept: restore that account, or create a new one. Default: leave them out and report it."`
	KeepUnused   bool         `help:"Don't give unused default accounts to the people on the list. Use this if you have handed out their passwords."`
	RemoveUnused bool         `help:"Remove the default accounts that are still unused afterwards."`
}

// Validate checks that there is someone to add.
func (u *add) Validate() error {
	switch {
	case u.Name == "" && u.Count <= 0 && u.File == nil:
		return errors.New("specify a username, --count or --file")
	case u.Returning != "" && u.Returning != roster.ChoiceRestore && u.Returning != roster.ChoiceNew:
		return errors.New("--returning must be restore or new")
	case len(u.Columns) > 0 && u.File == nil:
		return errors.New("--columns requires --file")
	}
	return nil
}

// Run adds the users, or shows who would be added.
func (u *add) Run(ctx context.Context, a Agent) error {
	if len(u.File) > roster.MaxFile {
		u.File = u.File[:roster.MaxFile+1] // enough for the agent to say what is wrong with it
	}
	in := roster.List{
		People: []roster.Person{{Name: u.Name}}, Count: u.Count, Prefix: u.Prefix, File: u.File,
		Columns: u.Columns, Returning: u.Returning, KeepUnused: u.KeepUnused, RemoveUnused: u.RemoveUnused,
	}
	if u.File == nil && !u.DryRun {
		return cards(ctx, a, "/api/people", in)
	}
	var p roster.Preview
	if err := a.Ask(ctx, "/api/people/preview", in, &p); err != nil {
		return err
	}
	if p.Question != "" {
		return question(p)
	}
	if len(p.People)+len(p.Skipped) == 0 {
		return errors.New("the file has no names")
	}
	var hint error
	for _, one := range p.People {
		if one.Error != "" && len(one.Removed) > 0 {
			hint = errors.New("to decide, run the command again with --returning=restore or --returning=new, or add a removed account by its username")
		}
	}
	if !u.DryRun {
		return errors.Join(cards(ctx, a, "/api/people", in), hint)
	}
	return errors.Join(a.Show(p, func(w io.Writer) { u.printPreview(w, p) }), hint)
}

// question explains why a list is ambiguous, and lists the columns to choose from.
func question(p roster.Preview) error {
	lines := []string{p.Question + " No one was added."}
	if len(p.Columns) > 0 {
		lines = append(lines, "Edit the list, or choose the name columns with --columns:")
	}
	for _, c := range p.Columns {
		lines = append(lines, fmt.Sprintf("  %d  %s", c.Number, strings.TrimPrefix(c.Heading+": "+c.Example, ": ")))
	}
	return errors.New(strings.Join(lines, "\n"))
}

func (u *add) printPreview(w io.Writer, p roster.Preview) {
	lines := []string{"USER\tNAME\tRESULT"}
	for _, one := range p.People {
		result := "new account"
		switch {
		case one.Error != "":
			result = "not added: " + one.Error
		case one.Skipped:
			result = "listed twice"
		case one.Restored:
			result = "restored with their files"
		case one.Reused:
			result = "takes an unused account"
		}
		lines = append(lines, fmt.Sprintf("%s\t%s\t%s", screen.Dash(string(one.User)), screen.Dash(one.Title), result))
	}
	lines = append(lines, remarks(roster.Cards{Report: p.Report})...)
	if u.RemoveUnused {
		lines = append(lines, fmt.Sprintf("Unused accounts to remove: %d", len(p.Unused)))
	} else if len(p.Unused) > 0 {
		lines = append(lines, fmt.Sprintf("Unused accounts left: %d (remove them with --remove-unused)", len(p.Unused)))
	}
	_, _ = fmt.Fprintln(w, strings.Join(append(lines, "This was a dry run. Nothing was changed."), "\n")) // Show reports write errors.
}

// remarks lists what the instructor should know besides the cards.
func remarks(out roster.Cards) (lines []string) {
	for _, s := range out.Skipped {
		lines = append(lines, fmt.Sprintf("Skipped line %d (%s): %s", s.Line, s.Reason, s.Text))
	}
	lines = append(lines, out.Notes...)
	for _, c := range out.Cards {
		if c.Restored {
			lines = append(lines, fmt.Sprintf("Restored the removed account %s (%s) with its files.", c.User, c.Title))
		}
	}
	if len(out.Removed) > 0 {
		lines = append(lines, fmt.Sprintf("Unused accounts removed: %d", len(out.Removed)))
	}
	return lines
}
