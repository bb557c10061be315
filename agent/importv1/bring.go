package importv1

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"slices"

	"github.com/dustin/go-humanize"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/cluster/written"
)

// Sources are what the predecessor left on this machine; "" is left out.
type Sources struct {
	UserData string // its user_data, outputs and inputs: folders with userNNN/ of each person
	Outputs  string
	Inputs   string
	Env      string // its .env
	Htpasswd string // its htpasswd file
	WriteEnv string // new file for the settings of Env
	DryRun   bool   // change nothing

	Workflows     string // its templates folder; "" looks for it from Env and UserData
	ApplySettings bool   // also apply its templates, settings and connections
}

// Ask asks the running agent and reads its JSON answer into out, unless that is nil. A
// refusal is a *cluster.Error; any other error means that the agent cannot be asked.
type Ask func(ctx context.Context, method, path string, query url.Values, body io.Reader, out any) error

// Bringer brings the predecessor's workshop to a running agent.
type Bringer struct {
	ask    Ask
	report *reporter
	tree   *tree
	begin  Begin
	env    *Env
	made   map[cluster.User]bool // in a dry run: whose accounts are not there yet

	sources  Sources
	ready    Ready
	view     status.View // the workshop before setup was applied
	setup    []*setupItem
	warnings []string

	templateCopies int // how many were left out
}

// Open reads what was named, before anything is changed, and writes the new env file. Its
// errors are about the sources. Close it.
func Open(s Sources) (*Bringer, error) {
	b := &Bringer{sources: s, env: &Env{}, begin: Begin{DryRun: s.DryRun}, report: &reporter{dry: s.DryRun}, made: map[cluster.User]bool{}}
	b.tree = &tree{people: map[cluster.User]bool{}, report: b.report}
	if s.Env != "" {
		var err error
		if b.env, err = ReadEnv(s.Env); err != nil {
			return nil, err
		}
		b.begin.Accounts = b.env.Accounts
	}
	if s.Htpasswd != "" {
		raw, err := os.ReadFile(s.Htpasswd)
		if err != nil {
			return nil, fmt.Errorf("cannot read the htpasswd file: %w", err)
		}
		if b.begin.Htpasswd, err = written.Text(raw); err != nil {
			return nil, fmt.Errorf("cannot read the htpasswd file: %w", err)
		}
	}
	if err := b.findSetup(); err != nil {
		return nil, err
	}
	b.warnOfBrokenLink("outputs", s.Outputs)
	b.warnOfBrokenLink("inputs", s.Inputs)
	for _, f := range []folder{
		{dir: s.UserData, place: userdata},
		{dir: s.Inputs, loose: true, whole: true, place: media(Input)},
		{dir: s.Outputs, whole: true, place: media(Output)},
	} {
		if f.dir == "" {
			continue
		}
		if err := b.tree.open(f); err != nil {
			b.Close()
			return nil, err
		}
	}
	if s.WriteEnv != "" {
		if err := b.writeEnv(s.WriteEnv); err != nil {
			b.Close()
			return nil, err
		}
	}
	return b, nil
}

// Close lets go of the folders.
func (b *Bringer) Close() {
	for _, r := range b.tree.roots {
		_ = r.Close() // only read
	}
}

// writeEnv makes the new env file. One that exists is left alone, unless it is the same.
func (b *Bringer) writeEnv(path string) error {
	text, err := b.env.EnvFile()
	if err != nil || b.begin.DryRun {
		return err
	}
	if old, err := os.ReadFile(path); err == nil && bytes.Equal(old, text) {
		return nil
	}
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return fmt.Errorf("could not create the --write-env file (it must not already exist): %w", err)
	}
	_, err = f.Write(text)
	return errors.Join(err, f.Sync(), f.Close())
}

// Run brings everything over, accounts first: files are taken only of people who have one.
// It writes a line of each file and key to lines as it goes. The report is nil if the agent
// did not begin; the error says why the import stopped, or that something was missed.
func (b *Bringer) Run(ctx context.Context, ask Ask, lines io.Writer) (*Report, error) {
	b.ask, b.report.lines = ask, lines
	if err := b.post(ctx, "/api/import/v1", b.begin, &b.ready); err != nil {
		return nil, err
	}
	if b.sources.ApplySettings && !b.ready.CanRecord {
		return nil, errOlderServers
	}
	stopped := b.applySetup(ctx)
	b.settleKeys()
	b.report.keys(b.env)
	b.report.accounts(b.ready.Accounts)
	if stopped == nil {
		stopped = b.importFiles(ctx)
	}
	report := b.report.end(b.env, b.ready.Accounts)
	report.Setup, report.Warnings = b.setup, b.warnings
	if stopped == nil && b.report.missed > 0 {
		stopped = fmt.Errorf("%s not imported; fix the problems marked \"missed\", then import again", things(b.report.missed))
	}
	return report, stopped
}

func (b *Bringer) importFiles(ctx context.Context) error {
	b.tree.earlier = b.ready.Imported
	for _, u := range b.ready.People {
		b.tree.people[u] = true
	}
	for _, a := range b.ready.Accounts {
		b.made[a.Name] = b.begin.DryRun && a.State == Made
	}
	for _, f := range b.tree.folders {
		b.tree.walk(f)
	}
	if err := b.recordClass(ctx); err != nil {
		return fmt.Errorf("the import stopped: %w; import again to continue", err)
	}
	if b.ready.Instructor != "" { // An older agent can't keep the instructor's copies.
		b.tree.found = b.withoutTemplateCopies(b.tree.found)
	}
	return b.bring(ctx, b.tree.found, b.ready.Room)
}

func things(n int) string {
	if n == 1 {
		return "1 item was"
	}
	return fmt.Sprintf("%d items were", n)
}

func (b *Bringer) post(ctx context.Context, path string, body, out any) error {
	raw, err := json.Marshal(body)
	if err != nil {
		return err
	}
	return b.ask(ctx, http.MethodPost, path, nil, bytes.NewReader(raw), out)
}

// bring looks first what is new, so that there is room for it, and takes it then.
// The error is why it stopped; what does not work for one file is in the report.
func (b *Bringer) bring(ctx context.Context, all []found, room int64) error {
	var fresh []found
	need := int64(0)
	for _, f := range all {
		if f.Area == Settings {
			fresh = append(fresh, f)
			continue
		}
		if err := f.digest(); err != nil {
			b.report.miss(f.source, "cannot be read: "+why(err))
			continue
		}
		p := Place{Path: f.Path}
		if !b.made[f.User] {
			if err := b.ask(ctx, http.MethodGet, "/api/import/v1/file", f.Query(), nil, &p); err != nil {
				if err := b.failed(f, err); err != nil {
					return err
				}
				continue
			}
		}
		if p.Already || b.begin.DryRun {
			b.report.place(f, p)
		}
		if !p.Already {
			need += f.Size
			if !b.begin.DryRun {
				fresh = append(fresh, f)
			}
		}
	}
	if need > room {
		return fmt.Errorf("no files were imported: they need %s, but the agent's disk has only %s available (10%% is reserved). Free up space, or import one folder at a time", humanize.Bytes(uint64(need)), humanize.Bytes(uint64(room)))
	}
	return b.take(ctx, fresh)
}

func (b *Bringer) take(ctx context.Context, fresh []found) error {
	files, size := b.report.taken, b.report.bytes
	for _, f := range fresh {
		if err := b.one(ctx, f); err != nil {
			if err := b.failed(f, err); err != nil {
				return err
			}
		}
	}
	if files, size = b.report.taken-files, b.report.bytes-size; files == 0 || b.begin.DryRun {
		return nil
	}
	return b.post(ctx, "/api/import/v1/done", map[string]int64{"files": int64(files), "bytes": size}, nil)
}

// one takes one file.
func (b *Bringer) one(ctx context.Context, f found) error {
	in, err := f.open()
	if err != nil {
		b.report.miss(f.source, "cannot be read: "+why(err))
		return nil
	}
	defer in.Close()
	if f.Area != Settings {
		var p Place
		if err := b.ask(ctx, http.MethodPost, "/api/import/v1/file", f.Query(), in, &p); err != nil {
			return err
		}
		b.report.place(f, p)
		return nil
	}
	raw, err := io.ReadAll(in)
	if err != nil {
		b.report.miss(f.source, "cannot be read: "+why(err))
		return nil
	}
	var kept Kept
	query := url.Values{"user": {string(f.User)}}
	if b.begin.DryRun {
		query.Set("dry", "true")
	}
	if err := b.ask(ctx, http.MethodPost, "/api/import/v1/settings", query, bytes.NewReader(raw), &kept); err != nil {
		return err
	}
	b.report.settings(f, kept)
	return nil
}

// stopsImport reports whether the requests that follow would fail too.
func stopsImport(err error) bool {
	e, refused := errors.AsType[*cluster.Error](err)
	return !refused || slices.Contains([]cluster.Code{cluster.NoLeader, cluster.Unavailable, cluster.NoSpace, cluster.Unauthorized, cluster.Forbidden}, e.Code)
}

// failed notes what the agent refused of one file. Where the files that follow would fare
// no better, it returns why the import stops.
func (b *Bringer) failed(f found, err error) error {
	if !stopsImport(err) {
		b.report.miss(f.source, err.Error())
		return nil
	}
	return fmt.Errorf("the import stopped at %s: %w. Files imported so far have been kept; import again to continue", plain(f.source), err)
}
