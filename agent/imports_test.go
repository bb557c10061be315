package agent_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"os/exec"
	"strings"
	"testing"
)

const module = "github.com/ahelme/comfyume/"

// The groups of packages, by path below the module.
var (
	vocabulary = []string{"cluster", "cluster/cure", "cluster/folder", "cluster/written"}
	tables     = []string{"cluster/jobs", "cluster/files", "cluster/people", "cluster/models", "cluster/classroom", "cluster/takes", "cluster/dailies", "cluster/catalogue", "cluster/operations", "cluster/sharing", "cluster/course"}
)

// arrows says who may import which of our packages in the product itself. A
// trailing "/..." allows a folder. Anything else is a failing test: it is how
// the parts stay parts.
func arrows() map[string][]string {
	all := func(groups ...[]string) (out []string) {
		for _, g := range groups {
			out = append(out, g...)
		}
		return out
	}
	role := all(vocabulary, tables, []string{"cluster/blob"})
	m := map[string][]string{
		// A noun of the command line.
		"agent/comfyume-agent/classroom":              {"cluster/cure", "agent/config", "agent/handouts", "agent/looks", "cluster", "cluster/status", "cluster/written"},
		"agent/comfyume-agent/local":                  {"cluster/written", "agent/sitename", "cluster", "roles/comfy"},
		"agent/comfyume-agent/local/comfyume-connect": {"agent/comfyume-agent/local"},
		"agent/comfyume-agent/people":                 {"agent/roster", "cluster", "cluster/status", "ui/screen"},
		// The rest.
		"agent/comfyume-agent":  {"roles/comfy/rawjson", "cluster/written", "agent/comfyume-agent/plan", "agent/config/service", "agent/doctor", "agent/gpus/software", "cluster/operations", "agent/comfyume-agent/model", "agent", "agent/comfyume-agent/classroom", "agent/comfyume-agent/local", "agent/comfyume-agent/people", "agent/config", "agent/life", "agent/importv1", "agent/backups", "agent/admin", "agent/options", "agent/reports", "agent/site", "cluster", "cluster/cure", "cluster/status", "cluster/jobs", "ui/screen"},
		"agent":                 {"ui", "roles/...", "cluster/...", "cluster", "agent/..."},
		"agent/reports":         {"agent/life", "cluster", "cluster/...", "roles/gateway/templates", "roles/gpu", "roles/gpu/comfyui"},
		"agent/membership":      {"agent/config", "agent/life", "cluster", "cluster/..."},
		"agent/node":            {"agent/config", "agent/life", "agent/membership", "agent/reports", "cluster", "cluster/...", "roles/queue"},
		"agent/gpus":            {"agent/gpus/software", "roles/library", "agent/config", "agent/life", "agent/node", "agent/reports", "cluster", "cluster/...", "roles/comfy", "roles/comfy/...", "roles/gpu", "roles/gpu/...", "roles/sketch"},
		"agent/site":            {"agent/config", "agent/life", "agent/sitename", "cluster", "cluster/..."},
		"agent/attention":       {"agent/accounts", "agent/config", "agent/reports", "cluster", "cluster/consensus", "cluster/cure", "cluster/status"},
		"agent/options":         {"agent/config", "agent/node", "agent/reports", "agent/site", "agent/sitename", "cluster", "cluster/...", "roles/gateway/templates", "ui"},
		"agent/dashboard":       {"roles/gateway/templates", "roles/gateway/signin", "agent/models", "roles/library/dispatch", "agent/attention", "agent/gpus", "agent/life", "agent/node", "agent/reports", "cluster", "cluster/...", "roles/gateway", "roles/gpu", "roles/gpu/comfyui", "ui"},
		"agent/pictures":        {"roles/gateway/shared", "agent/node", "agent/site", "cluster", "cluster/...", "roles/comfy/events", "roles/comfy/saved", "roles/comfy/workflow", "roles/gateway/jobview", "roles/gateway/web", "roles/picture", "ui"},
		"agent/admin":           {"agent/...", "cluster", "cluster/...", "roles/comfy", "roles/comfy/...", "roles/gateway", "roles/gateway/passphrase", "roles/gateway/signin", "ui"},
		"agent/accounts":        {"agent/config", "cluster", "cluster/course", "cluster/folder", "cluster/people", "cluster/state", "roles/gateway/passphrase", "roles/gateway/signin"},
		"agent/roster":          {"agent/internal/classlist", "agent/config", "agent/site", "cluster", "cluster/...", "roles/gateway/passphrase", "roles/gateway/signin", "ui"},
		"agent/handouts":        {"roles/gateway/signin", "agent/config", "agent/node", "agent/site", "cluster", "cluster/...", "roles/comfy", "roles/comfy/rawjson", "roles/comfy/saved", "roles/comfy/workflow", "roles/gateway", "roles/gateway/jobview", "roles/gateway/userdata", "roles/gateway/web", "ui"},
		"agent/looks":           {"agent/admin", "agent/node", "agent/site", "cluster", "cluster/...", "roles/gateway/looks", "roles/gateway/signin", "ui"},
		"agent/importv1":        {"agent/accounts", "agent/config", "cluster", "cluster/...", "roles/comfy/rawjson", "roles/gateway/signin"},
		"agent/held":            {"agent/config", "cluster", "cluster/policy", "cluster/state", "cluster/status", "roles/gateway/seat"},
		"agent/life":            {"agent/config", "cluster", "cluster/status"},
		"agent/backups":         {"agent/accounts", "agent/config", "agent/config/envfile", "agent/importv1", "agent/life", "agent/site", "cluster", "cluster/...", "roles/backup", "ui"},
		"agent/config":          {"cluster/operations", "agent/sitename", "agent/config/envfile", "roles/backup", "cluster/consensus", "cluster/tailnet", "cluster/jobs", "cluster/written", "cluster"},
		"agent/config/envfile":  vocabulary,
		"agent/sitename":        vocabulary,
		"cluster":               {},
		"cluster/cure":          {},
		"cluster/folder":        {"cluster"},
		"cluster/written":       {"cluster"},
		"cluster/jobs/line":     {},
		"cluster/status":        {"cluster/operations", "cluster/catalogue", "cluster", "cluster/jobs"},
		"cluster/state":         all(vocabulary, tables),
		"cluster/policy":        {"cluster", "cluster/catalogue", "cluster/jobs", "cluster/people", "cluster/models"},
		"cluster/policy/sim":    {"cluster", "cluster/jobs", "cluster/policy"},
		"cluster/blob":          vocabulary,
		"cluster/blob/blobtest": {"cluster", "cluster/blob"},
		"cluster/peer":          all(vocabulary, tables, []string{"cluster/state"}),
		"cluster/copies":        {"cluster", "cluster/jobs", "cluster/blob", "cluster/peer"},
		"cluster/upkeep":        {"cluster", "cluster/folder", "cluster/blob"},
		"cluster/consensus":     vocabulary,
		"cluster/gossip":        vocabulary,
		"cluster/tailnet":       {"cluster", "cluster/cure", "cluster/listener"},
		"cluster/listener":      {"cluster"},
		// In-memory and test networks, for tests and tools only: no package of the
		// product may import them, and none does.
		"cluster/tailnet/tailnettest": {"cluster", "cluster/tailnet"},
		"cluster/tailnet/networktest": {"cluster", "cluster/tailnet"},
		"cluster/tailnet/controltest": vocabulary,
		"roles/comfy/rawjson":         {"cluster", "cluster/written"},
		"roles/comfy/private":         {},
		"roles/comfy/events":          {"roles/comfy/rawjson"},
		"roles/comfy/workflow":        {"roles/comfy/private", "roles/comfy/rawjson"},
		"roles/comfy":                 {"cluster/written", "roles/comfy/events", "roles/comfy/rawjson"},
		"roles/comfy/validation":      {"roles/comfy", "roles/comfy/private", "roles/comfy/rawjson", "roles/comfy/workflow"},
		"roles/comfy/inventory":       {"roles/comfy", "roles/comfy/private", "roles/comfy/rawjson", "roles/comfy/workflow"},
		"roles/comfy/client":          {"roles/comfy", "roles/comfy/events", "roles/comfy/rawjson", "roles/comfy/workflow"},
		"roles/picture":               {},
		"roles/mediatest":             {},
		"roles/sketch":                {"roles/comfy", "roles/comfy/events", "roles/comfy/rawjson", "roles/comfy/validation", "roles/comfy/workflow", "roles/sketch/disk", "roles/sketch/nodes"},
		"roles/sketch/nodes":          {"roles/comfy", "roles/comfy/rawjson", "roles/comfy/workflow", "roles/picture", "roles/sketch/disk"},
		"roles/sketch/disk":           {"roles/comfy", "roles/comfy/workflow"},
		"roles/gateway":               all(role, []string{"roles/comfy/workflow", "cluster/hub", "cluster/status", "cluster/listener", "roles/comfy", "roles/gateway/..."}),
		"roles/gateway/web":           {"roles/comfy/workflow", "cluster/written", "cluster", "roles/comfy", "roles/comfy/events", "roles/gateway/signin", "ui", "ui/static"}, // how pages look
		"roles/gateway/desk":          {"roles/gateway/web", "ui", "ui/static"},
		"roles/gateway/jobview":       {"cluster", "cluster/blob", "cluster/jobs", "roles/comfy", "roles/comfy/events", "roles/comfy/rawjson"},
		"roles/gateway/live":          {"cluster", "cluster/jobs", "cluster/people", "roles/comfy", "roles/comfy/events", "roles/gateway/web", "roles/gateway/jobview", "roles/gateway/signin"},
		"roles/gateway/login":         {"cluster", "roles/gateway/web", "roles/gateway/signin"},
		"roles/gateway/lastwork":      {"cluster/written", "cluster", "cluster/files", "cluster/jobs", "roles/comfy", "roles/gateway/web", "roles/gateway/jobview"},
		"roles/gateway/looks":         {"cluster", "cluster/classroom", "cluster/people", "cluster/written", "roles/comfy/saved", "roles/comfy/workflow", "roles/gateway/frontend", "roles/gateway/lastwork", "roles/gateway/signin", "roles/gateway/web"},
		"roles/gateway/adminproxy":    {"cluster", "roles/gateway/web", "roles/gateway/signin", "roles/gateway/login"},
		"roles/gateway/templates":     {"cluster/operations", "roles/comfy", "cluster", "cluster/blob", "cluster/classroom", "cluster/written", "roles/comfy/inventory", "roles/comfy/rawjson", "roles/comfy/saved", "roles/comfy/workflow"},
		"roles/gateway/capabilities":  all(role, []string{"cluster/hub", "roles/comfy", "roles/comfy/inventory", "roles/comfy/rawjson", "roles/comfy/workflow", "roles/gateway/web", "roles/gateway/templates", "roles/gateway/frontend"}),
		"roles/gateway/quota":         {"cluster/catalogue", "cluster", "cluster/files", "roles/gateway/web"},
		"roles/gateway/seat":          {"cluster", "cluster/course", "cluster/classroom", "cluster/files", "roles/gateway/web", "roles/gateway/quota", "roles/gateway/userdata", "ui", "ui/static"},
		"roles/gateway/problems":      {"cluster", "cluster/course", "cluster/cure", "cluster/status", "roles/comfy", "roles/gateway/prompts", "roles/gateway/web"},
		"roles/gateway/takes":         {"roles/gateway/parcel", "cluster", "cluster/files", "cluster/models", "cluster/takes", "roles/comfy", "roles/comfy/rawjson", "roles/comfy/workflow", "roles/gateway/capabilities", "roles/gateway/jobview", "roles/gateway/media", "roles/gateway/quota", "roles/gateway/userdata", "roles/gateway/web"},
		"roles/gateway/parcel":        {"cluster"},
		"roles/gateway/shared":        {"cluster", "cluster/blob", "cluster/catalogue", "cluster/files", "cluster/people", "cluster/sharing", "cluster/takes", "roles/comfy", "roles/comfy/...", "roles/gateway/media", "roles/gateway/parcel", "roles/gateway/quota", "roles/gateway/takes", "roles/gateway/userdata", "roles/gateway/web"},
		"roles/gateway/carry":         {"roles/gateway/capabilities", "roles/gateway/shared", "cluster/catalogue", "cluster", "cluster/blob", "cluster/files", "cluster/takes", "roles/comfy", "roles/comfy/rawjson", "roles/comfy/workflow", "roles/gateway/parcel", "roles/gateway/takes", "roles/gateway/userdata", "roles/gateway/web"},
		"roles/gateway/media":         {"roles/gateway/desk", "cluster", "cluster/blob", "cluster/files", "roles/comfy", "roles/comfy/workflow", "roles/picture", "roles/gateway/web", "roles/gateway/quota"},
		"roles/gateway/userdata":      {"cluster/written", "cluster", "cluster/blob", "cluster/classroom", "cluster/files", "roles/comfy", "roles/comfy/rawjson", "roles/comfy/saved", "roles/comfy/workflow", "roles/gateway/web", "roles/gateway/quota", "roles/gateway/templates"},
		"roles/gateway/assets":        {"roles/gateway/web", "roles/gateway/frontend", "roles/gateway/wheels", "roles/gateway/internal/preload"},
		"roles/gateway/prompts":       all(role, []string{"roles/comfy", "roles/comfy/...", "roles/gateway/web", "roles/gateway/jobview", "roles/gateway/capabilities", "roles/gateway/media"}),
		"roles/gateway/krita":         {"cluster/files", "roles/comfy", "roles/comfy/inventory", "roles/gateway/capabilities", "roles/gateway/media", "roles/gateway/web"},
		"roles/gateway/apiv2":         {"cluster/written", "cluster", "cluster/files", "cluster/jobs", "roles/comfy", "roles/comfy/events", "roles/comfy/rawjson", "roles/gateway/jobview", "roles/gateway/media", "roles/gateway/prompts", "roles/gateway/signin", "roles/gateway/web"},
		"roles/gateway/signin":        {"cluster", "cluster/people", "cluster/written", "roles/gateway/passphrase"},
		"roles/gateway/passphrase":    {},
		"roles/gateway/frontend":      all(vocabulary, []string{"roles/gateway/wheels"}),
		"roles/gateway/wheels":        vocabulary,
		"roles/gateway/certificate":   vocabulary,
		"roles/backup":                {"cluster/written", "cluster", "cluster/blob", "cluster/cure"},
		"roles/backup/s3test":         {},
		"roles/queue":                 all(role, []string{"roles/queue/arrivals", "cluster/policy/night", "cluster/policy"}),
		"roles/gpu":                   all(role, []string{"roles/comfy", "roles/comfy/...", "roles/gpu/names", "roles/gpu/outcome", "roles/gpu/survey", "roles/gpu/transfer", "roles/gpu/wire"}),
		"roles/gpu/names":             {"cluster", "cluster/jobs", "roles/comfy", "roles/comfy/...", "roles/gpu/embedded", "roles/gpu/outcome"},
		"roles/gpu/outcome":           {"cluster", "cluster/jobs", "roles/comfy", "roles/comfy/events", "roles/comfy/rawjson"},
		"roles/gpu/survey":            {"cluster", "cluster/blob", "cluster/models", "roles/comfy", "roles/comfy/..."},
		"roles/gpu/transfer":          {"cluster", "cluster/blob", "cluster/files", "cluster/jobs", "roles/comfy", "roles/comfy/client", "roles/gpu/embedded", "roles/gpu/names", "roles/gpu/outcome"},
		"roles/gpu/wire":              {"cluster/jobs", "roles/comfy/client", "roles/comfy/events"},
		"roles/gpu/embedded":          {},
		"roles/gpu/comfyui":           {"roles/comfy/client", "roles/comfy/workflow", "roles/gpu/sandbox"},
		"roles/gpu/sandbox":           {},
		"roles/gpu/sensors":           {},
		"ui":                          {"cluster", "cluster/status", "ui/static"},
		"ui/static":                   {},
		"ui/screen":                   {"cluster", "cluster/cure", "cluster/status"},
		"cluster/policy/night":        {"cluster", "cluster/dailies", "cluster/jobs", "cluster/policy"},
		"roles/gateway/dailies":       {"cluster", "cluster/dailies", "cluster/jobs", "roles/comfy", "roles/comfy/rawjson", "roles/comfy/workflow", "roles/gateway/capabilities", "roles/gateway/prompts", "roles/gateway/quota", "roles/gateway/takes", "roles/gateway/web"},
		"roles/gpu/proxies":           {"cluster/blob", "cluster/files", "roles/gpu/sandbox", "roles/picture"},
		"roles/gateway/uploads":       {"roles/gateway/takes", "cluster/people", "cluster/catalogue", "roles/gateway/ownmodels", "cluster", "cluster/files", "roles/gateway/media", "roles/gateway/quota", "roles/gateway/web"},
		"cluster/weights":             {"cluster/catalogue"},
		"cluster/hub/hubtest":         {},
		"cluster/hub":                 {"cluster", "cluster/catalogue"},
		"roles/library/download":      {"cluster", "cluster/catalogue"},
		"roles/library":               {"cluster", "cluster/catalogue", "cluster/folder", "cluster/hub", "cluster/weights", "roles/comfy/private", "roles/comfy/workflow", "roles/library/download"},
		"roles/library/dispatch":      {"cluster/cure", "cluster", "cluster/catalogue", "cluster/hub", "cluster/status", "roles/library"},
		"agent/comfyume-agent/model":  {"cluster/cure", "cluster/status"},
		"agent/models":                {"agent/config", "agent/node", "agent/site", "cluster", "cluster/...", "roles/comfy/private", "roles/comfy/workflow", "roles/gateway/templates", "roles/library", "roles/library/dispatch", "ui"},
		"roles/gateway/ownmodels":     {"cluster", "cluster/catalogue", "cluster/hub", "cluster/status", "cluster/weights", "roles/comfy/private", "roles/comfy/workflow", "roles/gateway/capabilities", "roles/gateway/quota", "roles/gateway/web"},
		"cluster/weights/weightstest": {},
		"roles/queue/arrivals":        {"cluster/jobs", "cluster/policy"},
		// What it takes to run a workshop between classes.
		"agent/comfyume-agent/plan": {"agent/invite", "cluster", "cluster/cure", "cluster/jobs", "cluster/operations", "cluster/status", "ui/screen"},
		"agent/config/service":      {"agent/config", "cluster"},
		"agent/doctor":              {"agent/models", "roles/library/dispatch", "agent/config", "agent/gpus", "agent/life", "agent/node", "agent/operator", "agent/operator/rehearsal", "agent/operator/verda", "agent/reports", "agent/site", "roles/comfy/private", "roles/comfy/workflow", "roles/gateway/certificate", "roles/gpu/comfyui", "roles/gpu/install", "roles/gpu/sandbox", "roles/gpu/sensors", "ui", "cluster", "cluster/..."},
		"agent/gpus/serverless":     {"agent/config", "agent/life", "cluster", "cluster/..."},
		"agent/gpus/software":       {"agent/config", "roles/gpu/comfyui", "roles/gpu/install", "roles/gpu/sensors", "cluster", "cluster/..."},
		"agent/invite":              {"agent/config", "agent/life", "agent/node", "agent/site", "roles/gateway/wheels", "roles/gpu/install", "ui", "cluster", "cluster/..."},
		"agent/notify":              {"agent/config", "agent/reports", "cluster", "cluster/..."},
		"agent/operator":            {"roles/gpu/install", "agent/config", "agent/gpus", "agent/node", "agent/operator/day", "agent/operator/packs", "agent/operator/rehearsal", "agent/operator/setup", "agent/operator/verda", "agent/operator/world", "agent/reports", "agent/site", "ui", "cluster", "cluster/..."},
		"agent/operator/day":        {"agent/config", "agent/operator/world", "agent/reports", "cluster", "cluster/..."},
		"agent/operator/packs":      {"agent/operator/world", "roles/comfy/inventory", "roles/gpu/install", "roles/gpu/sandbox", "cluster", "cluster/..."},
		"deploy/test/standin":       {"roles/sketch"},
		"agent/operator/rehearsal":  {"agent/life", "agent/operator/world", "roles/comfy", "roles/comfy/rawjson", "roles/comfy/saved", "roles/comfy/workflow", "roles/gateway", "roles/gateway/jobview", "roles/picture", "cluster", "cluster/..."},
		"agent/operator/setup":      {"agent/life", "agent/reports", "agent/operator/rehearsal", "agent/operator/world", "cluster", "cluster/..."},
		"agent/operator/verda":      {"cluster", "cluster/..."},
		"agent/operator/world":      {"agent/reports", "roles/gpu/install", "cluster", "cluster/..."},
		"roles/comfy/saved":         {"cluster", "cluster/written", "roles/comfy/rawjson", "roles/comfy/workflow"},
		"roles/gateway/ownpacks":    {"cluster/operations", "cluster/status", "roles/gateway/quota", "roles/gateway/web"},
		"deploy/test/verdamock":     {},
		"roles/gpu/install":         {"cluster/cure", "cluster/folder", "cluster/operations", "cluster/written", "roles/gpu/sandbox"},
		"roles/gpu/turns":           {"cluster/jobs", "roles/gpu"},
		// Programs that drive or measure the product from outside.
		"cluster/policy/sim/policysim":   {"cluster/policy", "cluster/policy/sim"},
		"cluster/policy/sim/policycheck": {},
		"deploy/test/browser":            {"deploy/test/e2e", "deploy/test/slowlink"},
		"deploy/test/diagnosticfile":     {"agent/operator/verda", "roles/comfy/validation", "roles/comfy/workflow"},
		"deploy/test/slowlink":           {},
		"deploy/check":                   {},
		"deploy/test/race":               {},
		"deploy/test/smoke":              {},
		"deploy/test/e2e":                {"roles/mediatest"},
		"deploy/bench/benchnode":         {"roles/queue", "cluster/...", "cluster"},
		"deploy/test/chaos/liar":         all(role, []string{"cluster/state", "cluster/tailnet"}),
		"deploy/test/chaos":              {"deploy/test/chaos/...", "deploy/test/chaos/liar", "deploy/test/e2e", "cluster/tailnet/controltest"},
		"deploy/test/chaos/oracle":       {"deploy/test/e2e"},
		"deploy/test/chaos/world":        {"deploy/test/chaos/oracle", "deploy/test/e2e", "cluster/tailnet/controltest"},
	}
	for _, t := range tables {
		m[t] = vocabulary
	}
	m["cluster/jobs"] = all(vocabulary, []string{"cluster/jobs/line"})
	m["cluster/takes"] = all(vocabulary, []string{"cluster/files", "cluster/jobs"}) // they are made of both
	m["cluster/sharing"] = all(vocabulary, []string{"cluster/files", "cluster/people"})
	m["cluster/course"] = all(vocabulary, []string{"cluster/catalogue", "cluster/files", "cluster/jobs", "cluster/operations", "cluster/people", "cluster/sharing", "cluster/takes"})
	m["cluster/dailies"] = all(vocabulary, []string{"cluster/jobs"})
	m["cluster/operations"] = m["cluster/dailies"]
	return m
}

// keepers says which one folder may import a large dependency.
var keepers = map[string][]string{
	"github.com/hashicorp/raft":       {"cluster/consensus"},
	"go.etcd.io/bbolt":                {"cluster/consensus"},
	"github.com/hashicorp/memberlist": {"cluster/gossip"},
	"tailscale.com":                   {"cluster/tailnet", "cluster/tailnet/controltest"},
	"github.com/valyala/fasthttp":     {"roles/gateway", "roles/gateway/..."},
	"github.com/fasthttp/websocket":   {"roles/gateway/live", "roles/comfy/client", "roles/sketch", "deploy/test/e2e", "deploy/test/chaos/oracle", "agent/comfyume-agent/local"},
	"github.com/minio":                {"roles/backup"},
	"filippo.io/age":                  {"roles/backup"},
	"github.com/chromedp":             {"deploy/test/browser"},
	"github.com/anishathalye":         {"deploy/test/chaos/oracle"},
	"github.com/alecthomas/kong":      {"agent", "agent/comfyume-agent", "agent/comfyume-agent/local/comfyume-connect"},
	"golang.org/x/image":              {"roles/picture"}, // others would unpack strangers' pictures in the agent; see drawsText
	"github.com/hhrutter/tiff":        {"roles/picture"},
	"github.com/gen2brain/avif":       {"roles/picture"},
	"image/gif":                       {"roles/picture"},
}

type pkg struct {
	ImportPath string
	Imports    []string

	TestGoFiles, XTestGoFiles []string
}

func TestProductPackagesHaveTheirOwnTests(t *testing.T) {
	for _, p := range packages(t) {
		harness := strings.HasSuffix(p.ImportPath, "test") || strings.HasPrefix(p.ImportPath, module+"deploy/")
		if !harness && len(p.TestGoFiles)+len(p.XTestGoFiles) == 0 {
			t.Errorf("%s has no tests that make test runs", p.ImportPath)
		}
	}
}

func TestArrows(t *testing.T) {
	allowed := arrows()
	for _, p := range packages(t) {
		from := strings.TrimPrefix(p.ImportPath, module)
		rules, known := allowed[from]
		if !known && isInternal(from) {
			rules, known = layersBelow(from), true
		}
		if !known {
			t.Errorf("%s is a new package: say here what it may import", from)
			continue
		}
		for _, imp := range p.Imports {
			to, ours := strings.CutPrefix(imp, module)
			if ours && !matches(to, rules) && (!isInternal(to) || !matches(to, layersBelow(from))) {
				t.Errorf("%s may not import %s", from, to)
			}
			for dep, homes := range keepers {
				if (imp == dep || strings.HasPrefix(imp, dep+"/") || strings.HasPrefix(imp, dep+"-")) && !matches(from, homes) && !drawsText(imp) {
					t.Errorf("%s may not import %s: only %s may", from, imp, strings.Join(homes, ", "))
				}
			}
		}
	}
}

// drawsText reports whether a package of x/image only draws with a built-in font, and so decodes nothing.
func drawsText(path string) bool {
	return matches(strings.TrimPrefix(path, "golang.org/x/image/"), []string{"font", "font/basicfont", "math/fixed"})
}

// isInternal reports whether Go already limits who imports the package. Such a package needs no
// row in arrows: it only has to respect the direction of the top-level folders.
func isInternal(path string) bool { return strings.Contains(path, "/internal/") }

// layersBelow returns rules that match the package's own top-level folder and those below it.
func layersBelow(path string) (rules []string) {
	for _, top := range []string{"cluster", "ui", "roles", "agent", "deploy"} {
		rules = append(rules, top, top+"/...")
		if strings.HasPrefix(path+"/", top+"/") {
			break
		}
	}
	return rules
}

func matches(path string, rules []string) bool {
	for _, r := range rules {
		if path == r {
			return true
		}
		if dir, ok := strings.CutSuffix(r, "/..."); ok && strings.HasPrefix(path, dir+"/") {
			return true
		}
	}
	return false
}

// packages lists ours as the go tool sees them. Imports leaves out those of test files.
func packages(t *testing.T) (out []pkg) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "go", "list", "-json=ImportPath,Imports,TestGoFiles,XTestGoFiles", "./...")
	cmd.Dir = ".."
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	raw, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list: %v\n%s", err, stderr.String())
	}
	for dec := json.NewDecoder(bytes.NewReader(raw)); ; {
		var p pkg
		if err := dec.Decode(&p); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			t.Fatal(err)
		}
		out = append(out, p)
	}
	if len(out) < 10 {
		t.Fatalf("go list names only %d packages", len(out))
	}
	return out
}

// TestArrowsCanFail breaks the rule on paper and sees it noticed.
func TestArrowsCanFail(t *testing.T) {
	if matches("roles/gpu", arrows()["roles/gateway"]) || !matches("cluster/jobs", arrows()["roles/gateway"]) || matches("roles/gatewayx", keepers["github.com/valyala/fasthttp"]) {
		t.Error("the rules allow what they forbid")
	}
	if rules := layersBelow("roles/gateway/internal/x"); matches("agent/config", rules) || !matches("cluster/jobs", rules) {
		t.Errorf("an internal package of roles may import %v", rules)
	}
}
