// Package condition declares every kind of problem that the workshop reports. The status bar, Needs
// attention, the checklist, the readiness check, doctor and notifications all show instances of these
// kinds. Code that reacts to a problem compares its kind and subject, never its text.
package condition

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
)

// Kind declares one kind of condition.
//
// Its texts may contain {node}, {worker}, {user}, {template}, {model}, {name} and {value} from Args,
// {file} for the model's file name, {label} for the subject's display name, and {detail} or, as a
// whole sentence, {Detail}. Summary may only use the detail if that is always in plain words.
type Kind struct {
	Code   string
	Level  status.Level
	Blocks status.Blocked
	Steps  []string // the checklist steps that it keeps open

	Title   string // a few words
	Summary string // what is wrong, for the instructor
	Advice  string // what the instructor can do, without a terminal

	Admin    cure.Cure // what an administrator can do
	AdminArg string    // replaces every %s in Admin

	Button, Alternative status.Button
	NoButton            string // the reason for having none

	Notify      string  // the notification's status.Problem.Cause; "" sends none
	Check       string  // the name of doctor's check; "" is "dashboard"
	HealthCheck string  // the name of the health check whose failure it is
	Unchecked   bool    // something could not be checked
	NextStep    bool    // see status.Condition
	CausedBy    []*Kind // any of these replaces this one's row, unless their subjects differ

	Informational bool // see status.Condition
}

// Args describes one instance of a kind.
type Args struct {
	// The subject. Instances with the same kind and subject are one row.
	Node     string
	Worker   cluster.WorkerID
	User     cluster.User
	Template string
	Model    string
	Name     string

	Label  string // the subject's display name, such as "GPU 1" or a template's title
	Value  string // a figure or phrase in plain words
	Detail string // what is wrong, for an administrator; "" repeats the summary
	Cure   string // replaces Kind.Admin
	Since  int64  // Unix milliseconds
}

// kinds is only written while the package is initialised.
var kinds = map[string]*Kind{}

func declare(k Kind) *Kind {
	if kinds[k.Code] != nil {
		panic("duplicate condition " + k.Code)
	}
	kinds[k.Code] = &k
	return &k
}

// All returns every kind, ordered by code.
func All() []*Kind {
	return slices.SortedFunc(maps.Values(kinds), func(a, b *Kind) int { return strings.Compare(a.Code, b.Code) })
}

// Lookup returns the kind with a code. A problem from another release may have none, and gets an empty kind.
func Lookup(code string) *Kind {
	if k := kinds[code]; k != nil {
		return k
	}
	return &Kind{}
}

// ForHealthCheck returns the kind that a failed health check reports, or an empty kind.
func ForHealthCheck(name string) *Kind {
	for _, k := range kinds {
		if name != "" && k.HealthCheck == name {
			return k
		}
	}
	return &Kind{}
}

// Is reports whether a problem is of this kind.
func (k *Kind) Is(p status.Problem) bool { return p.Code == k.Code }

// New returns an instance of the kind.
func (k *Kind) New(a Args) status.Problem {
	fill := a.replacer().Replace
	p := status.Problem{Level: k.Level, Short: fill(k.Title), Since: a.Since, Cause: fill(k.Notify)}
	p.Condition = status.Condition{
		Code: k.Code, Blocks: k.Blocks, Summary: fill(k.Summary), Advice: fill(k.Advice), Button: k.Button, Alternative: k.Alternative, NextStep: k.NextStep,
		Subject: status.Subject{Node: a.Node, Worker: a.Worker, User: a.User, Template: a.Template, Model: a.Model, Name: a.Name},
	}
	p.Button.Label, p.Informational = fill(k.Button.Label), k.Informational
	adminArgs := slices.Repeat([]any{fill(k.AdminArg)}, strings.Count(string(k.Admin), "%s"))
	p.What, p.Cure = cmp.Or(a.Detail, p.Summary), cmp.Or(a.Cure, k.Admin.Say(adminArgs...), p.Advice)
	return p
}

// replacer substitutes in one pass, so a name that contains a placeholder stays text.
func (a Args) replacer() *strings.Replacer {
	label := a.Label
	if a.Worker != "" && (label == "" || label == string(a.Worker)) {
		label = "GPU " + string(a.Worker)
	}
	return strings.NewReplacer(
		"{node}", a.Node, "{worker}", string(a.Worker), "{user}", string(a.User), "{template}", a.Template, "{model}", a.Model,
		"{file}", path.Base(a.Model), "{name}", a.Name, "{label}", cmp.Or(label, a.Template, string(a.User), a.Name, a.Node),
		"{value}", a.Value, "{detail}", a.Detail, "{Detail}", a.detailSentence(),
	)
}

// detailSentence adds a full stop and a capital letter, except to a name.
func (a Args) detailSentence() string {
	text := strings.TrimSuffix(a.Detail, ".") + "."
	if word, _, _ := strings.Cut(text, " "); word == a.Node || word == a.Name || word == string(a.User) {
		return text
	}
	first, size := utf8.DecodeRuneInString(text)
	return string(unicode.ToUpper(first)) + text[size:]
}
