//go:build compat

package compat

import (
	"fmt"
	"regexp"
	"testing"
)

// offeredRender matches the update that replaces a draft in the cut with its unstarred full render.
var offeredRender = regexp.MustCompile(`^film, (the cut|an unstarred full render): .*: \.body\.updates (has 1 elements, had 0|is \[map\[[^]]*reason:final[^]]*\]\], was <nil>)$`)

const offeredRenderReason = "a finished full render was never offered until it was starred; the clips are unchanged"

// undeclaredFile matches the refusal of a text input whose whole value names a missing file, such as "a.wav [temp]".
var undeclaredFile = regexp.MustCompile(`^comfyui, a file that no definition declares: .*: returned 400, was 200`)

const undeclaredFileReason = "Record Audio and similar nodes name their files this way, and such a job only failed later"

// titledFolder matches the files that Download all now puts under a template's title instead of its file name.
var titledFolder = regexp.MustCompile(`^comfyui, a canvas shot of a template: .*home\.zip.*Takes/plain_canvas/.* is <nil>, was true$`)

const titledFolderReason = "the folder had another name than the shot has on Film and in the ZIP's timelines; the API's shot is unchanged"

// exceptions are the intended differences. Undoing one of those from a23c8c2 would break programs
// written for 43d700e.
var exceptions = []struct {
	release string
	finding *regexp.Regexp
	reason  string
}{
	{
		"a23c8c2", regexp.MustCompile(`^user add --count=2 .*: field \.(name|password) is missing$`),
		"adding several users prints one document with cards instead of one document per user",
	},
	{
		"a23c8c2", regexp.MustCompile(`^route GET /healthz as anonymous: field \.(checks|degraded|version) is missing$`),
		"the public /healthz gives no details to strangers; the node's own site still has them",
	},
	{
		"a23c8c2", regexp.MustCompile(`^invalid prompt: field \.error\.type was "invalid_prompt" and is now \["missing_node_type" `),
		"an unknown node type is rejected with the error type that current ComfyUI uses",
	},
	{
		"a23c8c2", regexp.MustCompile(`^verb POST /api/(do|act) \{"verb":"(front|now)"\}: returned 409 application/json, was 400 `),
		"since 43d700e, moving no jobs is refused like moving jobs that aren't waiting",
	},

	// Corrected results.
	{
		"b4701f0", regexp.MustCompile(`^film, resending after a restart: .*: returned 200, was 404`),
		"a resent removal gets its first reply, as it did before the restart",
	},
	{
		"b4701f0", regexp.MustCompile(`^film, a saved draft: .*: \.body\.takes\.0\.draft is <nil>, was true$`),
		"a saved workflow runs as it was saved; its takes are no drafts, because another size gives another picture",
	},
	{"b4701f0", offeredRender, offeredRenderReason},
	{"64aa9e0", offeredRender, offeredRenderReason},
	{
		"64aa9e0", regexp.MustCompile(`^film, a starred second stage: lee GET /workshop/takes/home\.zip: \.body\.Takes/.*\.latent is <nil>, was true$`),
		"a latent that a full render loads was in the ZIP twice; the copy in the ComfyUI folder remains",
	},
	{"b4701f0", titledFolder, titledFolderReason},
	{"64aa9e0", titledFolder, titledFolderReason},
	{"b4701f0", undeclaredFile, undeclaredFileReason},
	{"64aa9e0", undeclaredFile, undeclaredFileReason},

	// Where 0.7 and 0.8.0 disagree, and no result can satisfy both, it is 0.8.0's.
	{
		"b4701f0", regexp.MustCompile(`^paid, a forgotten key: .*: \.body\.error\.type is comfy_key_required, was conflict$`),
		"the status is still 409, and programs for 0.8.0 send their key when they get this type",
	},
	{
		"b4701f0", regexp.MustCompile(`^comfyui, the newest repeated run: .*: \.body\.repeats\.0\.label is Take 3, was Take 1$`),
		"repeats has the same runs, but newest first, because 0.8.0 only listed that one",
	},

	// Where 0.8.0 broke a program for 0.7, the result is 0.7's again.
	{
		"64aa9e0", regexp.MustCompile(`^paid, a remembered key: (.*: returned 200, was 409|charges: \.body has \d elements, had \d)`),
		"a program repeats a paid job with the key of its latest job",
	},
	{
		"64aa9e0", regexp.MustCompile(`^film, a saved draft: .*: \.body\.full_size is .*, was <nil>$`),
		"a workflow that was saved from a draft reports its full size",
	},
	{
		"64aa9e0", regexp.MustCompile(`^comfyui, earlier repeated runs: .*: \.body\.repeats\S* is .*, was <nil>$`),
		"repeats includes earlier runs; the one that 0.8.0 listed comes first, and is marked latest",
	},
	{
		"64aa9e0", regexp.MustCompile(`^film, removing what the sender never had: .*: returned 404, was 200`),
		"0.8.0 reported success although it removed nothing",
	},
}

// renamedSettings are listed by config show under a new name since 43d700e. The old flags and
// environment keys still work.
var renamedSettings = map[string]string{
	"keep":            "backup-to",
	"keep-every":      "backup-every",
	"keep-key-id":     "backup-key-id",
	"keep-key-secret": "backup-key-secret",
	"keep-ca":         "backup-ca",
	"keep-legacy":     "backup-legacy",
}

// report fails the test with a difference from the release, unless it is an exception.
func (r *release) report(t *testing.T, format string, args ...any) {
	t.Helper()
	if finding := fmt.Sprintf(format, args...); !r.accepts(finding) {
		t.Error(finding)
	}
}

func (r *release) accepts(finding string) bool {
	for _, e := range exceptions {
		if e.release == r.name && e.finding.MatchString(finding) {
			return true
		}
	}
	return false
}
