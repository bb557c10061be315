package importv1

import (
	"fmt"
	"io"
	"path"
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/dustin/go-humanize/english"
)

// Row is one line of the report of an import.
type Row struct {
	State  string `json:"state"` // took, already, ignored or missed
	Name   string `json:"name"`  // USER/AREA/PATH of what was taken, else the source
	Source string `json:"source,omitempty"`
	Why    string `json:"why,omitempty"`
	Files  int    `json:"files"`
	Bytes  int64  `json:"bytes"`
}

// reporter tells of every file and key, in lines as they come and in rows at the end.
type reporter struct {
	lines io.Writer
	dry   bool

	rows                            []Row
	taken, already, ignored, missed int
	renamed                         int
	bytes                           int64
}

// plain is a name as it may stand on a terminal.
func plain(name string) string {
	if cluster.Visible(name) == name && !strings.Contains(name, "\n") {
		return name
	}
	return strconv.Quote(name)
}

func (r *reporter) say(row Row, format string, args ...any) {
	r.rows = append(r.rows, row)
	fmt.Fprintf(r.lines, format+"\n", args...)
}

// ignore tells of n files that are left out by rule.
func (r *reporter) ignore(source string, n int, why string) {
	r.ignored += n
	files := ""
	if strings.HasSuffix(source, "/") {
		files = " (" + english.Plural(n, "file", "files") + ")"
	}
	r.say(Row{State: "ignored", Name: source, Why: why, Files: n}, "ignored %s%s: %s", plain(source), files, why)
}

// miss tells of a file that should have come over and does not.
func (r *reporter) miss(source, why string) {
	r.missed++
	r.say(Row{State: "missed", Name: source, Why: why, Files: 1}, "missed %s: %s", plain(source), why)
}

// place tells where a file stands now.
func (r *reporter) place(f found, p Place) {
	name := path.Join(string(f.User), f.Area, p.Path)
	row := Row{State: "already", Name: name, Source: f.source, Files: 1, Bytes: f.Size}
	if p.Already {
		r.already++
		r.say(row, "already %s", plain(name))
		return
	}
	r.taken++
	r.bytes += f.Size
	row.State = "took"
	verb, other := "took", ""
	if r.dry {
		verb = "would take"
	}
	if p.Path != f.Path {
		r.renamed++
		row.Why = fmt.Sprintf("%s already has a different file with that name", f.User)
		other = fmt.Sprintf(" from %s: %s, which was kept", plain(f.source), row.Why)
	}
	r.say(row, "%s %s%s", verb, plain(name), other)
}

// settings tells what became of a person's settings.
func (r *reporter) settings(f found, k Kept) {
	name := path.Join(string(f.User), f.Area)
	for _, key := range k.Kept {
		r.say(Row{State: "ignored", Name: name, Source: f.source, Why: key + " already has a different value, which was kept"}, "ignored %s: %s already has a different value for %s, which was kept", plain(f.source), f.User, plain(key))
	}
	row := Row{State: "took", Name: name, Source: f.source, Files: 1, Bytes: f.Size}
	if k.Taken == 0 {
		r.already++
		row.State = "already"
		r.say(row, "already %s", plain(name))
		return
	}
	r.taken++
	r.bytes += f.Size
	verb := "took"
	if r.dry {
		verb = "would take"
	}
	r.say(row, "%s %s (%s)", verb, plain(name), english.Plural(k.Taken, "key", "keys"))
}

func (r *reporter) accounts(all []Account) {
	for _, a := range all {
		text := map[AccountState]string{
			Made: "created with the old password", Already: "already exists with the old password",
			Stays:   "kept: it already has a different password, so the old one was not imported (" + cure.NewPassword.Say(a.Name) + ")",
			Left:    "ignored",
			Refused: "missed",
		}[a.State]
		switch {
		case a.State == Made && r.dry:
			text = "would be created with the old password"
		case a.State == Refused:
			r.missed++
		}
		if a.Why != "" {
			text += ": " + a.Why
		}
		fmt.Fprintf(r.lines, "account %s %s\n", a.Name, text)
	}
}

func (r *reporter) keys(e *Env) {
	for _, k := range e.Keys {
		text := ""
		switch {
		case k.Ignored != "":
			text = "ignored: " + k.Ignored
		case k.Applied != "":
			text = "-> " + k.Applied
		case k.Account != "":
			text = "-> account " + k.Account
		case k.Command != "":
			text = "-> " + k.Command
		case k.GPU:
			text = fmt.Sprintf("-> %s=%s (on GPU machines)", k.Setting, plain(k.Value))
		default:
			text = fmt.Sprintf("-> %s=%s", k.Setting, plain(k.Value))
		}
		fmt.Fprintf(r.lines, "key %s %s\n", plain(k.Key), text)
	}
}

// Sum is the end of a report.
type Sum struct {
	Files       int   `json:"files"`
	Bytes       int64 `json:"bytes"`
	Already     int   `json:"already"`
	Ignored     int   `json:"ignored"`
	KeysUsed    int   `json:"keys_used"`
	KeysIgnored int   `json:"keys_ignored"`
	Renamed     int   `json:"renamed"`
	Missed      int   `json:"missed"`
	DryRun      bool  `json:"dry_run"`
}

// Report is what became of everything.
type Report struct {
	Summary  Sum       `json:"summary"`
	Rows     []Row     `json:"rows"`
	Accounts []Account `json:"accounts"`
	Keys     []Key     `json:"keys"`

	Setup    []*setupItem `json:"setup,omitempty"` // templates, settings and connections
	Warnings []string     `json:"warnings,omitempty"`
}

// end writes the last line and returns the whole report.
func (r *reporter) end(e *Env, accounts []Account) *Report {
	s := Sum{Files: r.taken, Bytes: r.bytes, Already: r.already, Ignored: r.ignored, Renamed: r.renamed, Missed: r.missed, DryRun: r.dry}
	keys := append([]Key{}, e.Keys...)
	s.KeysUsed, s.KeysIgnored = e.Used(), len(keys)-e.Used()
	dry := ""
	if r.dry {
		dry = " (dry run: nothing was changed)"
	}
	fmt.Fprintf(r.lines, "import v1: files=%d bytes=%d already=%d ignored=%d keys_used=%d keys_ignored=%d renamed=%d missed=%d%s\n",
		s.Files, s.Bytes, s.Already, s.Ignored, s.KeysUsed, s.KeysIgnored, s.Renamed, s.Missed, dry)
	return &Report{Summary: s, Rows: append([]Row{}, r.rows...), Accounts: append([]Account{}, accounts...), Keys: keys}
}
