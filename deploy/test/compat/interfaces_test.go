//go:build compat

package compat

import (
	"go/ast"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// TestInterfaces runs the same scenario on a release and on today's build, and compares the exit
// codes, HTTP statuses, JSON fields and metrics.
func TestInterfaces(t *testing.T) {
	forEachRelease(t, func(t *testing.T, r *release) {
		binary := need(t, r.binary)
		var old, current *workshop
		finished := t.Run("scenario", func(t *testing.T) {
			t.Run("release", func(t *testing.T) {
				t.Parallel()
				old = newWorkshop(t, r, binary)
				old.runScenario()
			})
			t.Run("current", func(t *testing.T) {
				t.Parallel()
				current = newWorkshop(t, r, e2e.Binary(t))
				current.runScenario()
			})
		})
		if !finished {
			return
		}
		checkCoverage(t, old)
		compareReplies(t, old, current)
		metrics := route{"site", "GET /metrics"}.label()
		compareMetrics(t, r, string(old.replies[metrics].body), string(current.replies[metrics].body))

		// Where a route's own reply is a 404 too, only the route table can tell that it exists.
		declared := declaredRoutes(need(t, currentSource))
		for released := range declaredRoutes(need(t, r.source)) {
			if old.replies[released.label()].looksUnrouted() && !declared[released] {
				r.report(t, "%s is no longer declared", released.label())
			}
		}
	})
}

// commandsNotRun are only parsed, by TestCommandsAndFlags.
var commandsNotRun = map[string]string{
	"run":            "every scenario starts the agent this way",
	"connect":        "it serves until interrupted and prints no JSON",
	"comfyui update": "it installs ComfyUI",
	"user reset":     "it is an alias of user card",
	"user block":     "it is an alias of user disable",
	"course list":    "it is an alias of course ls",
	"install":        "it needs systemd, as in deploy/test/systemd",
	"upgrade":        "the upgrade tests run it",

	"class announce":     "the scenario runs its alias, class say",
	"class overnight":    "the scenario runs its alias, class dailies",
	"class retract":      "the scenario runs its alias, class unsay",
	"class view":         "the scenario runs its alias, class look",
	"class view-consent": "the scenario runs its alias, class looks",
	"model backup":       "the scenario runs its alias, model keep",
	"model download":     "the scenario runs its alias, model fetch",
	"node remove":        "the scenario runs its alias, node forget",
	"pack block":         "the scenario runs its alias, pack forbid",
}

// checkCoverage fails if the scenario omits one of the release's commands.
func checkCoverage(t *testing.T, w *workshop) {
	labels := slices.Collect(maps.Keys(w.replies))
	for name := range need(t, w.release.commands) {
		ran := slices.ContainsFunc(labels, func(label string) bool { return strings.HasPrefix(label+" ", name+" ") })
		if !ran && commandsNotRun[name] == "" {
			t.Errorf("the scenario does not run %s", name)
		}
	}
}

// liveReplies report conditions that depend on timing and on the machine, such as warnings and
// estimates. Their optional fields and enumerated values are checked by TestJSONNames instead.
var liveReplies = regexp.MustCompile(`^(status|doctor|disk|node (ls|show)|worker (ls|log)|raft ls|cost ls|model (ls|show|fetch|verify)|backup status)\b|` +
	`GET \S*/(status|doctor|healthz|plan|models|troubles)\b`)

func compareReplies(t *testing.T, old, current *workshop) {
	r := old.release
	optionalFields := map[string]bool{}
	visit(need(t, r.source), func(_ string, f *ast.Field) {
		if name, optional := jsonTag(f); optional {
			optionalFields[name] = true
		}
	})
	for _, label := range slices.Sorted(maps.Keys(old.replies)) {
		was, now := old.replies[label], current.replies[label]
		var optional func(string) bool
		if liveReplies.MatchString(label) {
			optional = func(key string) bool { return key == "[]" || optionalFields[key] }
		}
		// The exit codes of these two say whether the machine has a warning.
		reportsHealth := label == "doctor" || label == "status"
		if was.status != now.status && !reportsHealth || was.mediaType != now.mediaType {
			r.report(t, "%s: returned %d %s, was %d %s: %.200s%.200s", label, now.status, now.mediaType, was.status, was.mediaType, now.body, now.stderr)
			continue
		}
		for _, lost := range schemaOf(was.json()).lostFields(schemaOf(now.json()), optional) {
			r.report(t, "%s: %s", label, lost)
		}
	}
}
