package install

import (
	"net/url"
	"path/filepath"
	"regexp"
	"strings"
)

// GitRequirement is a library that a pack takes from a Git repository.
type GitRequirement struct {
	Line string // as the pack wrote it, without a comment
	Link string // of the repository; not validated
	Ref  string // a branch, tag or commit; "" for the default branch

	subdirectory string
	extras       string // with its brackets
	marker       string // with its semicolon
}

var (
	lineComment = regexp.MustCompile(`(^|\s)#.*`)
	// [-e] [NAME[EXTRAS] @] git+URL [; MARKER], as in pip's "VCS Support" and PEP 508.
	gitLine   = regexp.MustCompile(`^(?:(?:-e|--editable)[ =]*)?(?:[A-Za-z0-9][\w.-]* *(\[[\w, -]*\])? *@ *)?git\+([!-:<-~]+) *(;[\w<>=!~.'"() -]*)?$`)
	gitRef    = regexp.MustCompile(`^(\w[\w./+-]*)?$`)
	eggExtras = regexp.MustCompile(`\[[\w,-]*\]$`)
)

func parseGitRequirement(line string) (GitRequirement, bool) {
	line = strings.TrimSpace(lineComment.ReplaceAllString(line, ""))
	m := gitLine.FindStringSubmatch(line)
	if m == nil {
		return GitRequirement{}, false
	}
	u, err := url.Parse(m[2])
	if err != nil {
		return GitRequirement{}, false
	}
	options, err := url.ParseQuery(u.Fragment)
	r := GitRequirement{Line: line, extras: m[1], marker: m[3], subdirectory: options.Get("subdirectory")}
	if r.extras == "" {
		r.extras = eggExtras.FindString(options.Get("egg"))
	}
	u.Path, r.Ref, _ = strings.Cut(u.Path, "@")
	u.Fragment = ""
	r.Link = u.String()
	return r, err == nil && gitRef.MatchString(r.Ref) && (r.subdirectory == "" || filepath.IsLocal(r.subdirectory))
}
