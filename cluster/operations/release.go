package operations

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/cluster"
)

// Releases records which ComfyUI the workshop chose, and exactly what was installed for each version.
type Releases struct {
	// Default is the version for machines without a --comfyui-version, unless Software.Version is set.
	Default  string   `cbor:"1,keyasint,omitempty" json:"default"`
	Chosen   int64    `cbor:"2,keyasint,omitempty" json:"chosen"`           // when Default was set
	Fallback Fallback `cbor:"3,keyasint,omitzero" json:"fallback,omitzero"` // why Default was not the newest
	Pins     []Pinned `cbor:"4,keyasint,omitempty" json:"pins,omitempty"`   // oldest first
}

// Fallback explains why a machine installed an earlier version instead of the newest.
type Fallback struct {
	Step    FallbackStep `cbor:"1,keyasint,omitempty" json:"step"`    // "" if there was no fallback
	Version string       `cbor:"2,keyasint,omitempty" json:"version"` // the newest; "" if it is unknown
	Lines   []string     `cbor:"3,keyasint,omitempty" json:"lines"`   // each failure's output, with the newest version's last
}

// FallbackStep is the step at which the newest version failed.
type FallbackStep string

// The steps.
const (
	ListStep    FallbackStep = "list"
	InstallStep FallbackStep = "install"
	CheckStep   FallbackStep = "check"
)

// Pinned is a ComfyUI version with its commit, and its libraries on each platform that has run it.
type Pinned struct {
	Version string `cbor:"1,keyasint" json:"version"`
	Commit  string `cbor:"2,keyasint,omitempty" json:"commit"` // "" if it is unknown
	Locks   []Lock `cbor:"3,keyasint,omitempty" json:"locks"`  // oldest first
}

// Lock lists the Python libraries of one platform.
type Lock struct {
	Platform  string   `cbor:"1,keyasint,omitempty" json:"platform"`  // such as "linux/amd64, Python 3.13, CUDA 12.8"
	Libraries []string `cbor:"2,keyasint,omitempty" json:"libraries"` // name==version, sorted
}

// Installation describes the ComfyUI in one folder. Commit and Lock are empty if they are unknown.
type Installation struct {
	Version string `cbor:"1,keyasint"`
	Commit  string `cbor:"2,keyasint,omitempty"`
	Lock    Lock   `cbor:"3,keyasint,omitzero"`
}

// Latest stands for the newest stable release wherever a person gives a version.
const Latest = "latest"

// Limits on what is pinned.
const (
	MaxPins      = 6
	MaxLocks     = 8 // for one version
	MaxLibraries = 500
)

var (
	commitForm   = regexp.MustCompile(`^([0-9a-f]{40}|[0-9a-f]{64})$`)
	platformForm = regexp.MustCompile(`^[\w/., -]{1,100}$`)
	libraryForm  = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]{0,79}==[0-9][0-9A-Za-z.+!]{0,59}$`)
)

// BrowserPackage matches, at the start of a line, the name of a package of ComfyUI's that no GPU needs:
// its frontend, templates or node help. These are never pinned.
var BrowserPackage = regexp.MustCompile(`(?m)^comfyui[-_](frontend[-_]package|workflow[-_]templates|embedded[-_]docs)[\w-]*`)

// WithoutBrowserPackages returns a copy of a list of libraries without those that BrowserPackage matches.
func WithoutBrowserPackages(libraries []string) []string {
	return slices.DeleteFunc(slices.Clone(libraries), BrowserPackage.MatchString)
}

// Valid reports whether a lock has nothing but the names and versions of libraries, each once.
func (l Lock) Valid() bool {
	if !platformForm.MatchString(l.Platform) || len(l.Libraries) == 0 || len(l.Libraries) > MaxLibraries {
		return false
	}
	seen := map[string]bool{}
	for _, library := range l.Libraries {
		name, _, _ := strings.Cut(library, "==")
		if !libraryForm.MatchString(library) || archiveName.MatchString(library) || seen[name] {
			return false
		}
		seen[name] = true
	}
	return true
}

// Bounded returns an untrusted installation without its invalid parts.
func (i Installation) Bounded() Installation {
	if !versionForm.MatchString(i.Version) {
		return Installation{}
	}
	if !commitForm.MatchString(i.Commit) {
		i.Commit = ""
	}
	if !i.Lock.Valid() {
		i.Lock = Lock{}
	}
	return i
}

// Bounded returns an untrusted fallback as a limited amount of plain text.
func (f Fallback) Bounded() Fallback {
	if f.Step != ListStep && f.Step != InstallStep && f.Step != CheckStep {
		return Fallback{}
	}
	out := Fallback{Step: f.Step}
	if versionForm.MatchString(f.Version) {
		out.Version = f.Version
	}
	for _, line := range f.Lines[max(0, len(f.Lines)-MaxLines):] {
		out.Lines = append(out.Lines, strings.Clone(cluster.Plain(line, 240)))
	}
	return out
}

// CompareVersions orders release numbers such as 0.9.0 and 0.10.0 numerically. "" is before all of them.
func CompareVersions(a, b string) int {
	numbers := func(version string) (out []int) {
		for part := range strings.SplitSeq(version, ".") {
			n, err := strconv.Atoi(part)
			if err != nil {
				break
			}
			out = append(out, n)
		}
		return out
	}
	return slices.Compare(numbers(a), numbers(b))
}

// FindPin returns the pin of a version. If there is none, the result has only the version.
func FindPin(pins []Pinned, version string) Pinned {
	if i := slices.IndexFunc(pins, func(p Pinned) bool { return p.Version == version }); i >= 0 {
		return pins[i]
	}
	return Pinned{Version: version}
}

// Libraries returns the libraries that are pinned for a platform, if any.
func (p Pinned) Libraries(platform string) []string {
	if i := slices.IndexFunc(p.Locks, func(l Lock) bool { return l.Platform == platform }); i >= 0 {
		return p.Locks[i].Libraries
	}
	return nil
}

// SameCommit reports whether an installation has the pinned version and, as far as both are known, commit.
func (p Pinned) SameCommit(i Installation) bool {
	return p.Version == i.Version && (p.Commit == "" || i.Commit == "" || p.Commit == i.Commit)
}

// Matches reports whether an installation agrees with everything that is pinned for its platform.
// It ignores browser packages, which are in the locks of releases up to 0.9.0.
func (p Pinned) Matches(i Installation) bool {
	pinned := p.Libraries(i.Lock.Platform)
	return p.SameCommit(i) && (pinned == nil || slices.Equal(WithoutBrowserPackages(pinned), WithoutBrowserPackages(i.Lock.Libraries)))
}

// With adds the parts of an installation that are not pinned yet, and reports whether there were any.
func (p Pinned) With(i Installation) (_ Pinned, added bool) {
	if !p.SameCommit(i) {
		return p, false
	}
	if p.Commit == "" && i.Commit != "" {
		p.Commit, added = i.Commit, true
	}
	if len(i.Lock.Libraries) > 0 && p.Libraries(i.Lock.Platform) == nil && len(p.Locks) < MaxLocks {
		p.Locks, added = append(slices.Clone(p.Locks), i.Lock), true
	}
	return p, added
}

// Version is the workshop's ComfyUI version, or "" before one has been chosen.
func (t Table) Version() string { return cmp.Or(t.Software.Version, t.Releases.Default) }

// The kinds of the commands that change Releases, since level 9.
const (
	KindPinRelease   cluster.Kind = 950
	KindUnpinRelease cluster.Kind = 951
)

// PinRelease pins an installation of the workshop's version. In a workshop without a version, it
// also sets the default. It never replaces what is pinned, so of two competing commands the first
// wins and the second is refused with Conflict.
type PinRelease struct {
	Installation Installation `cbor:"1,keyasint"`
	Fallback     Fallback     `cbor:"2,keyasint,omitzero"`
	At           int64        `cbor:"3,keyasint,omitempty"`
}

// UnpinRelease forgets a version's commit and libraries.
type UnpinRelease struct {
	Version string `cbor:"1,keyasint"`
}

// Kind of PinRelease.
func (PinRelease) Kind() cluster.Kind { return KindPinRelease }

// Kind of UnpinRelease.
func (UnpinRelease) Kind() cluster.Kind { return KindUnpinRelease }

func (t *Table) planPin(c *PinRelease) (func(), error) {
	r, version := t.Releases, c.Installation.Version
	pin, added := FindPin(r.Pins, version).With(c.Installation)
	switch {
	case version == "":
		return nil, cluster.Errorf(cluster.Invalid, "a ComfyUI version is required")
	case t.Version() == "":
		r.Default, r.Chosen, r.Fallback = version, c.At, c.Fallback
	case t.Version() != version || !added:
		return nil, cluster.Errorf(cluster.Conflict, "another ComfyUI installation has already been pinned")
	}
	r.Pins = append(withoutPin(r.Pins, version), pin)
	if len(r.Pins) > MaxPins {
		oldest := slices.IndexFunc(r.Pins, func(p Pinned) bool { return p.Version != t.Software.Previous })
		r.Pins = slices.Delete(r.Pins, oldest, oldest+1)
	}
	return func() { t.Releases = r }, nil
}

func (t *Table) planUnpin(c *UnpinRelease) (func(), error) {
	return func() { t.Releases.Pins = withoutPin(t.Releases.Pins, c.Version) }, nil
}

func withoutPin(pins []Pinned, version string) (out []Pinned) {
	for _, p := range pins {
		if p.Version != version {
			out = append(out, p)
		}
	}
	return out
}
