package install

import (
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/BurntSushi/toml"

	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/written"
)

// Requirements are the Python libraries that a node pack declares.
type Requirements struct {
	Lines   []string // packages of the index, with their version constraints
	File    string   // the file that declares them; "" if none does
	Skipped bool     // the pack also lists URLs, files or pip options
}

var (
	includeLine      = regexp.MustCompile(`^\s*(?:-r|--requirement)[\s=]*([\w./-]+)\s*(#.*)?$`)
	requirementsFile = regexp.MustCompile(`["']([\w./-]*requirements[\w.-]*\.txt)["']`)
)

// maxRequirementsFiles bounds how many files of one pack are read.
const maxRequirementsFiles = 10

// ReadRequirements finds a pack's requirements without running its code. It uses the first of these
// that declares any: requirements.txt, pyproject.toml, and a requirements file that install.py names.
// read returns a file of the pack, or "" if it is missing; it is only given paths inside the pack.
func ReadRequirements(read func(name string) string) Requirements {
	r := readDeclared(read)
	r.Skipped = r.Skipped || len(r.git) > 0
	return r.Requirements
}

// ReadGitRequirements returns the Git requirements among the lines that ReadRequirements skips, and
// reports whether it skips any others.
func ReadGitRequirements(read func(name string) string) (git []GitRequirement, others bool) {
	r := readDeclared(read)
	return r.git, r.Skipped
}

// declared is Requirements, except that Git requirements are listed instead of skipped.
type declared struct {
	Requirements
	git []GitRequirement
}

func readDeclared(read func(name string) string) declared {
	var r declared
	var seen []string
	var addFile func(name string)
	addFile = func(name string) {
		if !filepath.IsLocal(name) || len(seen) >= maxRequirementsFiles {
			r.Skipped = true
			return
		}
		if slices.Contains(seen, name) {
			return
		}
		seen = append(seen, name)
		text, err := written.Text([]byte(read(name))) // PowerShell's "pip freeze >" writes UTF-16.
		if err != nil {
			r.Skipped = true
		}
		for line := range strings.Lines(text) {
			if include := includeLine.FindStringSubmatch(strings.TrimSpace(line)); include != nil {
				addFile(path.Join(path.Dir(name), include[1]))
			} else {
				r.add(line)
			}
		}
	}
	found := func(file string) bool {
		if len(r.Lines)+len(r.git) > 0 || r.Skipped {
			r.File = file
		}
		return r.File != ""
	}

	addFile("requirements.txt")
	if found("requirements.txt") {
		return r
	}
	var pyproject struct {
		Project struct{ Dependencies []string }
	}
	if _, err := toml.Decode(read("pyproject.toml"), &pyproject); err == nil { // ComfyUI also ignores an invalid one
		for _, line := range pyproject.Project.Dependencies {
			r.add(line)
		}
	}
	if found("pyproject.toml") {
		return r
	}
	for _, named := range requirementsFile.FindAllStringSubmatch(read("install.py"), maxRequirementsFiles) {
		name := path.Clean(strings.TrimPrefix(named[1], "/"))
		addFile(name)
		if found(name) {
			break
		}
	}
	return r
}

func (r *declared) add(line string) {
	if git, ok := parseGitRequirement(line); ok {
		if !slices.Contains(r.git, git) {
			r.git = append(r.git, git)
		}
		return
	}
	lines, skipped := operations.Requirements(line)
	r.Lines = append(r.Lines, lines...)
	r.Skipped = r.Skipped || skipped
}
