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

// bounds say which constants the rows of deploy/guide/limits.md, and of the gateway's internal limits, are made of.
var bounds = map[string][]string{
	"Thumbnails":                   {"roles/picture.maxShelf"},
	"Connections":                  {"cluster/listener.mostConnections", "cluster/listener.mostStrangers"},
	"Time to send request headers": {"roles/gateway.headerWithin"},
	"Request header size":          {"roles/gateway.maxHeader"},

	"Time to accept the next part of a response":             {"cluster/listener.StallTimeout"},
	"HTTP/2 requests per connection":                         {"roles/gateway/internal/base/h2.maxStreams", "roles/gateway/internal/base/h2.maxRunning"},
	"Memory for open HTTP/2 requests":                        {"roles/gateway/internal/base/h2.maxUserBytes"},
	"Password attempts per username":                         {"roles/gateway/signin.pairBurst", "roles/gateway/signin.pairEvery", "roles/gateway/signin.nameBurst", "roles/gateway/signin.nameEvery"},
	"Sign-ins waiting for a password check":                  {"roles/gateway/signin.maxWaiting"},
	"Connected tabs and programs":                            {"roles/gateway/live.maxSockets"},
	"Replies kept for resent requests":                       {"roles/gateway/internal/base/idempotency.maxReplies", "roles/gateway/internal/base/idempotency.maxBytes"},
	"Unsent messages per tab":                                {"roles/gateway/live.hardQueue"},
	"Assistants":                                             {"cluster/people.MaxAssistants"},
	"Class list":                                             {"agent/internal/classlist.MaxBytes", "agent/internal/classlist.maxLines", "agent/internal/classlist.maxColumns"},
	"Excel class list":                                       {"agent/internal/classlist.maxPart", "agent/internal/classlist.maxTags"},
	"People added at once":                                   {"agent/roster.most"},
	"Request and image memory in total":                      {"roles/gateway/web.maxHeldAll", "roles/gateway/web.smallHeld"},
	"ComfyUI settings":                                       {"cluster/files.MaxSettings", "cluster/files.MaxSettingsBytes"},
	"Rate of settings changes":                               {"roles/gateway/quota.loggedAtOnce", "roles/gateway/quota.loggedASecond"},
	"Saved workflows and documents":                          {"cluster/files.MaxDocs", "cluster/files.MaxInline", "cluster/files.MaxDocsInline"},
	"Queued workflow size":                                   {"cluster/jobs.MaxBody"},
	"Total size of workflows and documents":                  {"cluster/files.MaxDocsBytes"},
	"Shared takes per participant":                           {"cluster/sharing.MaxShares"},
	"Classmates chosen for one take":                         {"cluster/sharing.MaxPeople"},
	"Title of a shared take":                                 {"cluster/sharing.MaxTitle"},
	"Length of a comment":                                    {"cluster/sharing.MaxCommentLength"},
	"Comments":                                               {"cluster/sharing.MaxCommentsPerTake", "cluster/sharing.MaxCommentsPerUser", "cluster/sharing.MaxComments"},
	"Takes in the screening playlist":                        {"cluster/sharing.MaxPlaylist"},
	"Input files copied with a workflow":                     {"roles/gateway/shared.MaxCopiedInputs"},
	"Queued overnight renders":                               {"cluster/dailies.MaxOpen", "cluster/dailies.MaxBytes"},
	"Unfinished uploads":                                     {"roles/gateway/uploads.MaxUnfinished"},
	"Personal models":                                        {"roles/gateway/ownmodels.MaxOwned", "cluster/catalogue.MaxOfOne"},
	"Files saved by one job":                                 {"cluster/files.MaxJobFiles"},
	"Uploaded files":                                         {"cluster/files.MaxUploads"},
	"Files replaced or deleted in the last day":              {"roles/gateway/quota.maxReplaced"},
	"Exports per user":                                       {"roles/gateway/carry.maxExportsPerUser"},
	"Sources page of an export":                              {"roles/gateway/carry.maxTracedTakes", "roles/gateway/carry.maxSourceText", "roles/gateway/carry.maxSourceItems"},
	"Price of a paid job":                                    {"roles/gateway/internal/base/paidnodes.maxNodes", "roles/gateway/internal/base/paidnodes.maxWait", "roles/gateway/internal/base/paidnodes.maxBadgeBytes", "roles/gateway/internal/base/paidnodes.maxCPUTime", "roles/gateway/internal/base/paidnodes.maxMemory"},
	"Exports in total":                                       {"roles/gateway/carry.maxExports"},
	"Exports being prepared":                                 {"roles/gateway/carry.maxPreparing", "roles/gateway/carry.maxPrepareWait"},
	"Pixels":                                                 {"roles/picture.MaxPixels", "roles/internal/mediafile.MaxHEICPixels", "roles/internal/mediafile.maxAVIFPixels"},
	"JPEG scans":                                             {"roles/picture.MaxScans", "roles/picture.MaxPassed"},
	"Image file size":                                        {"roles/picture.MaxBytes"},
	"Conversion time":                                        {"roles/picture.MaxWork", "roles/picture.Within", "roles/picture.maxSlowWork", "roles/picture.slowWithin"},
	"Converted photos kept on disk":                          {"roles/gateway/media.maxPhotos", "roles/gateway/media.maxPhotoBytes"},
	"Conversion memory":                                      {"roles/picture.MaxMemory"},
	"Concurrent conversions":                                 {"roles/picture.AtOnce", "roles/picture.OfOne", "roles/picture.Waits"},
	"Requests from one machine":                              {"cluster/peer.maxOpen", "cluster/peer.everySecond"},
	"Size of a machine's request":                            {"cluster/peer.maxRequest"},
	"Tracing a take's settings":                              {"roles/comfy/workflow.maxTraceSteps", "roles/comfy/workflow.maxOutputs", "roles/comfy/workflow.maxNameBytes"},
	"Seeds and additional prompts per take":                  {"roles/comfy/workflow.maxListed"},
	"Prompt text in the list of takes":                       {"roles/gateway/takes.maxPromptBytes", "roles/gateway/takes.maxListedTextBytes"},
	"Note, message or question":                              {"cluster/takes.MaxNote", "cluster/classroom.MaxNote", "cluster/classroom.MaxText"},
	"Reason for a pause":                                     {"cluster/state.MaxPauseReason"},
	"Messages to participants":                               {"cluster/classroom.maxSaid"},
	"Workflow name in a job":                                 {"roles/gateway/internal/jobs/shots.maxName"},
	"Values in other JSON requests":                          {"roles/gateway/web.maxValues"},
	"Values in a workflow":                                   {"roles/gateway/internal/jobs/widgets.maxValues"},
	"Memory for distinguishing workflows with the same ID":   {"roles/gateway/internal/jobs/shots.maxOutlineBytes"},
	"Saved workflow compared with jobs":                      {"roles/gateway/internal/jobs/shots.maxParsedBytes"},
	"Wait for job histories after a restart":                 {"roles/gateway/internal/jobs/sequence.readTimeout"},
	"Video structure read to find its duration":              {"roles/internal/mediafile.maxBoxes", "roles/internal/mediafile.maxReads"},
	"Video structure read for faststart playback":            {"roles/gateway/internal/media/faststart.maxBoxes"},
	"Files in one folder or frame pattern":                   {"roles/gateway/internal/jobs/staging.MaxFiles"},
	"Files in one job":                                       {"roles/gateway/internal/jobs/submit.maxInputs"},
	"All of `input` or `output`, named as a folder":          {"roles/gateway/internal/jobs/staging.MaxFiles", "roles/gateway/internal/jobs/staging.MaxInferredBytes"},
	"Uploads for a path that is computed while the job runs": {"roles/gateway/internal/jobs/staging.MaxFiles", "roles/gateway/internal/jobs/staging.MaxInferredBytes"},
	"One frame":                                              {"roles/gateway/internal/media/ffmpeg.stillTimeout", "roles/gateway/internal/media/ffmpeg.maxStill"},
	"Frames whose source is remembered":                      {"roles/gateway/internal/jobs/lineage.maxRecords"},
	"Sources of one take":                                    {"roles/gateway/internal/jobs/lineage.maxInputs"},
	"Length of a cut":                                        {"roles/gateway/internal/films/cut.MaxClips", "roles/gateway/internal/films/cut.MaxMinutes"},
	"Rendered cut":                                           {"roles/gateway/internal/films/render.MaxMinutes", "roles/gateway/internal/films/render.timeLimit", "roles/gateway/internal/films/render.maxAttempts"},
	"Expected wait for a render or proxy":                    {"roles/gateway/internal/films/render.maxWait"},
	"Proxy of an upload":                                     {"roles/gateway/internal/films/render.maxProxyMinutes", "roles/gateway/internal/films/render.timeLimit"},
	"Light previews kept by a gateway":                       {"roles/gateway/internal/films/render.maxProxies", "roles/gateway/internal/films/render.maxProxyBytes"},
	"Light preview of a clip":                                {"roles/gateway/internal/films/render.MaxMinutes"},
	"Proxies of uploads kept by a gateway":                   {"roles/gateway/internal/films/render.maxProxies", "roles/gateway/internal/films/render.maxProxyBytes"},
	"Undo":                                                   nil, // in ui/desk/js/cut/cut-store.js
	"Clips loaded ahead of playback":                         nil, // in ui/desk/js/cut/cut-video.js
	"Request size, except uploads":                           nil, // of settings, which the documents' own test knows
	"Request and image memory per user":                      nil,
	"All files":                                              nil,
	"Video loaded ahead on the Film page":                    nil, // in ui/desk/js/player/video-prefetch.js
	"Takes loaded ahead in the projector window":             nil, // in ui/desk/js/player/preloader.js
	"Projector download":                                     nil,
	"Rejected uploads":                                       nil,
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
	design, err := os.ReadFile("../roles/gateway/DESIGN.md")
	if err != nil {
		t.Fatal(err)
	}
	_, internalLimits, _ := strings.Cut(string(design), "\n## Internal limits\n")
	known := map[string]source{}
	var said strings.Builder
	rooms, err := filepath.Glob("../roles/gateway/*/*.go")
	if err != nil {
		t.Fatal(err)
	}
	dirs := []string{"cluster/listener", "roles/gateway", "cluster/files", "cluster/jobs", "cluster/dailies", "cluster/catalogue", "cluster/peer", "roles/picture", "agent/pictures"}
	internal, err := filepath.Glob("../roles/gateway/internal/*/*/*.go")
	if err != nil {
		t.Fatal(err)
	}
	dirs = append(dirs, "cluster/takes", "cluster/classroom", "cluster/state", "cluster/people", "cluster/sharing", "roles/comfy/workflow", "agent/internal/classlist", "agent/roster", "roles/internal/mediafile")
	for _, file := range append(rooms, internal...) {
		dirs = append(dirs, strings.TrimPrefix(filepath.ToSlash(filepath.Dir(file)), "../"))
	}
	for _, dir := range slices.Compact(dirs) {
		known[dir] = sourceOf(t, dir)
		said.WriteString(known[dir].texts)
	}
	verbs := strings.NewReplacer("%d", "…", "%s", "…", "%q", "…", "%.60q", "…")
	texts, seen := verbs.Replace(said.String()), map[string]bool{}
	for line := range strings.Lines(string(raw) + internalLimits) {
		cells := strings.Split(line, "|")
		if len(cells) != 5 || strings.HasPrefix(cells[1], "---") || cells[1] == " Resource " {
			continue
		}
		row := strings.TrimSpace(cells[1])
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
		if _, quoted, ok := strings.Cut(cells[3], `"`); ok {
			quoted, _, _ = strings.Cut(quoted, `"`)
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
