package operations

import (
	"regexp"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
)

// Software is what GPU machines run.
type Software struct {
	Revision int64 `cbor:"1,keyasint" json:"-"`
	// Version is ComfyUI's on the machines that install it; "" = each has its --comfyui-version.
	Version  string `cbor:"2,keyasint,omitempty" json:"version"`
	Previous string `cbor:"3,keyasint,omitempty" json:"previous"`
	Trial    string `cbor:"4,keyasint,omitempty" json:"trial"` // installed beside it, for a rehearsal
	Tried    int64  `cbor:"5,keyasint,omitempty" json:"-"`     // when that was asked for

	Packs        []Pack        `cbor:"6,keyasint,omitempty" json:"-"`
	Environments []Environment `cbor:"7,keyasint,omitempty" json:"-"`
}

// Bounds of the packs: all of them are one entry of the log.
const (
	MaxPacks = 60
	MaxAsked = 3 // of one participant that wait for an answer
)

// Pin is a pack of custom nodes at one commit.
type Pin struct {
	Name   string `cbor:"1,keyasint" json:"name"` // of its folder
	Link   string `cbor:"2,keyasint" json:"link"` // of its Git repository
	Commit string `cbor:"3,keyasint,omitempty" json:"commit"`

	// Pack embeds Pin, so their keys must differ.

	// Build means that the approval covers building libraries from source and running install.py.
	// Packs that were checked before data format 13 were approved without that.
	Build   bool    `cbor:"20,keyasint,omitempty" json:"build,omitempty"`
	Sources Sources `cbor:"21,keyasint,omitempty" json:"sources,omitempty"`
}

// Pack is one that somebody asked for, with what was read in it.
type Pack struct {
	Pin
	State   PackState      `cbor:"4,keyasint" json:"state"`
	Ref     string         `cbor:"5,keyasint,omitempty" json:"ref,omitempty"` // the tag or commit that was asked for; "" = the newest
	AskedBy []cluster.User `cbor:"6,keyasint,omitempty" json:"asked_by,omitempty"`
	Said    string         `cbor:"7,keyasint,omitempty" json:"said,omitempty"` // by Git or Python, when it failed

	Bytes        int64    `cbor:"8,keyasint,omitempty" json:"bytes"`
	Requirements []string `cbor:"9,keyasint,omitempty" json:"requirements,omitempty"`
	Signs        []string `cbor:"10,keyasint,omitempty" json:"-"`               // codes for what its code seems to do
	Hosts        []string `cbor:"11,keyasint,omitempty" json:"hosts,omitempty"` // that its code names
}

// PackState is how far a pack has come.
type PackState string

// The states.
const (
	Reading    PackState = "reading"
	Unreadable PackState = "unreadable"
	Asked      PackState = "asked"
	Approved   PackState = "approved"
	Declined   PackState = "declined" // or removed by the instructor
	Broken     PackState = "broken"   // it was taken out, since its environment did not start
)

// Environment is packs with the libraries that they need, in a ComfyUI of their own.
type Environment struct {
	Name     string `cbor:"1,keyasint" json:"name"`
	Number   int    `cbor:"2,keyasint" json:"-"` // see models.EnvironmentID
	Revision int64  `cbor:"3,keyasint" json:"-"`
	Packs    []Pin  `cbor:"4,keyasint,omitempty" json:"packs"`  // the newest last
	Before   []Pin  `cbor:"5,keyasint,omitempty" json:"before"` // what rolling back gives
	// Strict restarts its ComfyUI between users, which clears everything that its packs remember.
	Strict bool `cbor:"6,keyasint,omitempty" json:"strict"`
}

// Clone can be changed.
func (s Software) Clone() Software {
	s.Packs, s.Environments = slices.Clone(s.Packs), slices.Clone(s.Environments)
	return s
}

// Pack finds one by its name, in whatever case; nil if there is none.
func (s Software) Pack(name string) *Pack {
	if i := slices.IndexFunc(s.Packs, func(p Pack) bool { return strings.EqualFold(p.Name, name) }); i >= 0 {
		return &s.Packs[i]
	}
	return nil
}

// Environment finds one; nil if there is none.
func (s Software) Environment(name string) *Environment {
	if i := slices.IndexFunc(s.Environments, func(e Environment) bool { return e.Name == name }); i >= 0 {
		return &s.Environments[i]
	}
	return nil
}

// Home is the environment that has a pack; nil if none has.
func (s Software) Home(pack string) *Environment {
	for i, e := range s.Environments {
		if len(Without(e.Packs, pack)) < len(e.Packs) {
			return &s.Environments[i]
		}
	}
	return nil
}

// Without is a new list.
func Without(pins []Pin, name string) []Pin {
	return slices.DeleteFunc(slices.Clone(pins), func(p Pin) bool { return p.Name == name })
}

var (
	versionForm = regexp.MustCompile(`^[0-9]{1,4}\.[0-9]{1,4}\.[0-9]{1,4}$`)
	nameForm    = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9_.-]{0,79}$`)
	// A name with extras, versions and markers (PEP 508): no link, option or file.
	requirementForm = regexp.MustCompile(`^[A-Za-z0-9][\w.-]* *(\[[\w, -]*\])? *([<>=!~][\w<>=!~.,*+ ]*)?(;[\w<>=!~.'"() -]*)?$`)
	archiveName     = regexp.MustCompile(`(?i)\.(whl|zip|tar|tgz|tbz|txz|tlz)\b`)
)

// ParseVersion reads that of a release of ComfyUI, with or without its v.
func ParseVersion(s string) (string, error) {
	if v := strings.TrimPrefix(s, "v"); versionForm.MatchString(v) {
		return v, nil
	}
	return "", cluster.Errorf(cluster.Invalid, "%.40q is not a ComfyUI version. Enter a release number, such as 0.50.0.", s)
}

// LeavesTasksRunning reports whether a ComfyUI of this version lets a job's paid nodes continue after Stop
// or a failure. Only the agent's hook cancels them there. An unfamiliar version counts as a new one.
func LeavesTasksRunning(version string) bool {
	if release, err := ParseVersion(version); err == nil {
		return CompareVersions(release, "0.48.0") >= 0
	}
	return version != "" && !strings.HasPrefix(version, "sketch")
}

// ValidName reports whether a pack or an environment may be called so: it becomes a folder.
func ValidName(s string) bool { return nameForm.MatchString(s) }

// Requirements reads a requirements.txt. others: it has lines that are no packages of the index.
func Requirements(text string) (out []string, others bool) {
	for line := range strings.Lines(strings.TrimPrefix(text, "\ufeff")) {
		line, _, _ = strings.Cut(line, "#")
		switch line = strings.TrimSpace(line); {
		case line == "":
		case requirementForm.MatchString(line) && !archiveName.MatchString(line):
			out = append(out, line)
		default:
			others = true
		}
	}
	return out, others
}

// Deed is what was done by a SetSoftware: an index into Deeds.
type Deed uint8

// The deeds.
const (
	DidTry Deed = iota
	DidSwitch
	DidStopTrial
	DidAsk
	DidApprove
	DidRemove
	DidRollBack
	DidEnableStrict
	DidDisableStrict
)

// Deeds are their words in the audit.
func Deeds() []string {
	return []string{
		"started a trial of ComfyUI %s", "switched to ComfyUI %s", "ended the trial of ComfyUI %s", "requested the node pack %s", "approved the node pack %s",
		"removed the node pack %s", "rolled back the environment %s",
		"turned on strict mode for the environment %s", "turned off strict mode for the environment %s",
	}
}
