package agent_test

import (
	"fmt"
	"go/ast"
	"go/constant"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// bounds say which constants the rows of deploy/guide/limits.md are made of.
var bounds = map[string][]string{
	"results made small, for the dashboard and takes": {"roles/picture.maxShelf"},
	"connections":            {"cluster/listener.mostConnections", "cluster/listener.mostStrangers"},
	"a request's header":     {"roles/gateway.headerWithin"},
	"passwords for one name": {"roles/gateway/signin.pairBurst", "roles/gateway/signin.pairEvery", "roles/gateway/signin.nameBurst", "roles/gateway/signin.nameEvery"},
	"people who wait for their password to be checked": {"roles/gateway/signin.maxWaiting"},
	"pages and programs that listen":                   {"roles/gateway/live.maxSockets"},
	"what waits to be sent to a page":                  {"roles/gateway/live.hardQueue"},
	"those of all people":                              {"roles/gateway/web.maxHeldAll", "roles/gateway/web.smallHeld"},
	"settings of one person's ComfyUI":                 {"cluster/files.MaxSettings", "cluster/files.MaxSettingsBytes"},
	"changes of settings":                              {"roles/gateway/quota.loggedAtOnce", "roles/gateway/quota.loggedASecond"},
	"workflows and documents":                          {"cluster/files.MaxDocs", "cluster/files.MaxInline", "cluster/files.MaxDocsInline"},
	"a workflow in the queue":                          {"cluster/jobs.MaxBody"},
	"workflows and documents, on the disk":             {"cluster/files.MaxDocsBytes"},
	"dailies that wait":                                {"cluster/dailies.MaxOpen", "cluster/dailies.MaxBytes"},
	"unfinished uploads":                               {"roles/gateway/uploads.MaxUnfinished"},
	"own models":                                       {"roles/gateway/ownmodels.MaxOwned", "cluster/catalogue.MaxOfOne"},
	"uploads":                                          {"cluster/files.MaxUploads"},
	"files that were replaced or removed, which can be brought back for a day": {"roles/gateway/quota.maxReplaced"},
	"pixels":                               {"roles/picture.MaxPixels"},
	"passes over them (a JPEG's scans)":    {"roles/picture.MaxScans", "roles/picture.MaxPassed"},
	"a picture's file":                     {"roles/picture.MaxBytes"},
	"time":                                 {"roles/picture.MaxWork", "roles/picture.Within"},
	"memory":                               {"roles/picture.MaxMemory"},
	"pictures at once":                     {"roles/picture.AtOnce", "roles/picture.OfOne", "roles/picture.Waits"},
	"requests of one machine to a gateway": {"cluster/peer.maxOpen", "cluster/peer.everySecond"},
	"one of them":                          {"cluster/peer.maxRequest"},
	"tracing a take's facts":               {"roles/comfy/workflow.maxTraceSteps", "roles/comfy/workflow.maxOutputs", "roles/comfy/workflow.maxNameBytes"},
	"a take's seeds and other prompts":     {"roles/comfy/workflow.maxListed"},
	"a prompt in the list of takes":        {"roles/gateway/takes.maxPromptBytes", "roles/gateway/takes.maxListedTextBytes"},
	"a take's note":                        {"cluster/takes.MaxNote"},
	"a workflow's name in a job":           {"roles/gateway/internal/shots.maxName"},
	"values in a saved or queued workflow": {"roles/gateway/internal/widgets.maxValues"},
	"memory for telling apart workflows with the same id": {"roles/gateway/internal/shots.maxOutlineBytes"},
	"waiting for job histories after a restart":           {"roles/gateway/internal/sequence.readTimeout"},
	"structure of a video whose length is read":           {"roles/gateway/internal/clipinfo.maxBoxes", "roles/gateway/internal/clipinfo.maxElements"},
	"one request": nil, // of settings, which the documents' own test knows
	"requests and converted pictures of one person at once": nil,
	"all files of one person":                               nil,
	"an upload that is refused":                             nil,
}

// source is a package as it is written: its constants, and its texts.
type source struct {
	scope *types.Scope
	texts string
}

func sourceOf(t *testing.T, dir string) source {
	t.Helper()
	set := token.NewFileSet()
	paths, err := filepath.Glob(filepath.Join("..", dir, "*.go"))
	if err != nil || len(paths) == 0 {
		t.Fatalf("no package %s: %v", dir, err)
	}
	var all []*ast.File
	var texts strings.Builder
	for _, path := range paths {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(set, path, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, file)
		ast.Inspect(file, func(n ast.Node) bool {
			if lit, ok := n.(*ast.BasicLit); ok && lit.Kind == token.STRING {
				if text, err := strconv.Unquote(lit.Value); err == nil {
					texts.WriteString(text + "\n")
				}
			}
			return true
		})
	}
	conf := types.Config{Importer: onlyTime{}, Error: func(error) {}} // constants need nothing else
	pkg, _ := conf.Check(dir, set, all, nil)
	return source{pkg.Scope(), texts.String()}
}

// onlyTime imports what durations are made of.
type onlyTime struct{}

func (onlyTime) Import(path string) (*types.Package, error) {
	if path != "time" {
		return nil, fmt.Errorf("%s is not needed", path)
	}
	p := types.NewPackage(path, path)
	duration := types.NewTypeName(token.NoPos, p, "Duration", nil)
	types.NewNamed(duration, types.Typ[types.Int64], nil)
	p.Scope().Insert(duration)
	for name, d := range map[string]time.Duration{"Millisecond": time.Millisecond, "Second": time.Second, "Minute": time.Minute, "Hour": time.Hour} {
		p.Scope().Insert(types.NewConst(token.NoPos, p, name, duration.Type(), constant.MakeInt64(int64(d))))
	}
	p.MarkComplete()
	return p, nil
}

// words are the ways in which a guide may write a bound.
func words(c *types.Const) []string {
	n, _ := constant.Int64Val(constant.ToInt(c.Val()))
	if strings.HasSuffix(c.Type().String(), "time.Duration") {
		return []string{fmt.Sprintf("%d s", time.Duration(n)/time.Second)}
	}
	out := []string{strconv.FormatInt(n, 10), fmt.Sprintf("%d million", n/1e6)}
	for shift, unit := range map[int]string{10: " kB", 20: " MB", 30: " GB"} {
		if n>>shift > 0 && n>>shift<<shift == n {
			out = append(out, strconv.FormatInt(n>>shift, 10)+unit)
		}
	}
	return out
}

// TestLimitsAreWhatTheGuideSays: each row of the guide names the bounds that the code
// has, and what it says to who is over them.
func TestLimitsAreWhatTheGuideSays(t *testing.T) {
	raw, err := os.ReadFile("../deploy/guide/limits.md")
	if err != nil {
		t.Fatal(err)
	}
	known := map[string]source{}
	var said strings.Builder
	rooms, err := filepath.Glob("../roles/gateway/*/*.go")
	if err != nil {
		t.Fatal(err)
	}
	dirs := []string{"cluster/listener", "roles/gateway", "cluster/files", "cluster/jobs", "cluster/dailies", "cluster/catalogue", "cluster/peer", "roles/picture", "agent/pictures"}
	internal, err := filepath.Glob("../roles/gateway/internal/*/*.go")
	if err != nil {
		t.Fatal(err)
	}
	dirs = append(dirs, "cluster/takes", "roles/comfy/workflow")
	for _, file := range append(rooms, internal...) {
		dirs = append(dirs, strings.TrimPrefix(filepath.ToSlash(filepath.Dir(file)), "../"))
	}
	for _, dir := range slices.Compact(dirs) {
		known[dir] = sourceOf(t, dir)
		said.WriteString(known[dir].texts)
	}
	verbs := strings.NewReplacer("%d", "…", "%s", "…", "%q", "…", "%.60q", "…")
	texts, seen, part := verbs.Replace(said.String()), map[string]bool{}, ""
	for line := range strings.Lines(string(raw)) {
		if name, ok := strings.CutPrefix(line, "## "); ok {
			part = strings.TrimSpace(name)
		}
		cells := strings.Split(line, "|")
		if len(cells) != 5 || strings.HasPrefix(cells[1], "---") || cells[1] == " of " {
			continue
		}
		row := strings.TrimSpace(cells[1])
		if part == "On the disk" && row == "workflows and documents" {
			row += ", on the disk"
		}
		names, ok := bounds[row]
		if !ok || seen[row] {
			t.Errorf("%q is no row that this test knows, or stands there twice", row)
		}
		seen[row] = true
		for _, name := range names {
			dot := strings.LastIndex(name, ".")
			c, ok := known[name[:dot]].scope.Lookup(name[dot+1:]).(*types.Const)
			if !ok {
				t.Errorf("%s: there is no constant %s", row, name)
				continue
			}
			found := false
			for _, w := range words(c) {
				found = found || regexp.MustCompile(`\b`+w+`\b`).MatchString(cells[2])
			}
			if !found {
				t.Errorf("%s: %s is one of %q, and the guide says %q", row, name, words(c), cells[2])
			}
		}
		if _, quoted, ok := strings.Cut(cells[3], "«"); ok {
			quoted, _, _ = strings.Cut(quoted, "»")
			if quoted = strings.TrimSuffix(quoted, "…"); !strings.Contains(texts, quoted) {
				t.Errorf("%s: nobody is told %q", row, quoted)
			}
		}
	}
	for row := range bounds {
		if !seen[row] {
			t.Errorf("the guide has no row %q", row)
		}
	}
}
