package staging

import (
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// workspaceRoot is the absolute path of a job's working directory on every Linux GPU.
const workspaceRoot = "/proc/self/cwd"

// maxPathBytes is the longest string that is read as a path.
const maxPathBytes = 1500

// Paths returns the workspace-relative paths that a string may refer to, such as "input/clip.mp4".
// Each is clean and lies in input, output or temp. Nodes resolve a relative name against the working
// directory or the input folder; bases are further folders to resolve it against.
func Paths(value string, bases ...string) []string {
	if len(value) > maxPathBytes {
		return nil
	}
	var out []string
	for _, spelling := range []string{value, strings.Trim(value, " \t\r\n\"'")} {
		name, area := workflow.SplitAnnotation(strings.ReplaceAll(spelling, `\`, "/"))
		if name == "" {
			continue
		}
		from := append([]string{".", string(files.Input)}, bases...)
		switch {
		case path.IsAbs(name):
			rest, ok := strings.CutPrefix(path.Clean(name)+"/", workspaceRoot+"/")
			if !ok {
				continue
			}
			name, from = "./"+rest, []string{".", string(files.Input)}
		case area != "":
			from = []string{area}
		}
		for _, base := range from {
			p := path.Join(base, name)
			top, _, _ := strings.Cut(p, "/")
			if files.Area(top).Valid() && !slices.Contains(out, p) {
				out = append(out, p)
			}
		}
	}
	return out
}

// wildcard matches a printf or hash frame number, or a glob wildcard.
var wildcard = regexp.MustCompile(`%\d*d|#+|\*\*/|\*+|\?|\[!?[[:alnum:]_-]+\]`)

// compilePattern converts a frame pattern or glob to a regular expression, and also returns the
// literal text before its first wildcard. The expression is nil if p is not a pattern.
func compilePattern(p string) (pattern *regexp.Regexp, prefix string) {
	found := wildcard.FindAllStringIndex(p, -1)
	if found == nil {
		return nil, ""
	}
	var expr strings.Builder
	end := 0
	for _, at := range found {
		expr.WriteString(regexp.QuoteMeta(p[end:at[0]]))
		expr.WriteString(wildcardExpression(p[at[0]:at[1]]))
		end = at[1]
	}
	expr.WriteString(regexp.QuoteMeta(p[end:]))
	pattern, err := regexp.Compile("^" + expr.String() + "$")
	if err != nil { // a reversed range such as [z-a], or invalid UTF-8
		return nil, ""
	}
	return pattern, p[:found[0][0]]
}

func wildcardExpression(w string) string {
	switch {
	case w[0] == '%', w[0] == '#':
		return `-?\d+`
	case w == "**/":
		return `(?:.*/)?`
	case w == "*":
		return `[^/]*`
	case w[0] == '*':
		return `.*`
	case w == "?":
		return `[^/]`
	}
	return strings.Replace(w, "[!", "[^/", 1)
}
