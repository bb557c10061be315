// Package repository checks the documents and the imports of the whole repository. Go can never cache
// these tests, because they list its root, so no slow test belongs here.
package repository_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

const (
	module = "github.com/ahelme/comfyume/"
	root   = "../../.."

	gatewayInternal = "roles/gateway/internal"
)

// A trailing "/..." in these lists matches everything below a folder.
var (
	// layers are the top-level folders. A package imports only its own layer and those before it.
	layers = []string{"cluster", "ui", "roles", "agent", "deploy"}
	// gatewayLayers ranks the folders of roles/gateway/internal. Each imports only itself and lower ranks.
	gatewayLayers = map[string]int{"base": 1, "media": 2, "jobs": 3, "films": 4, "class": 4, "comfyui": 4}
	// sharedByRoles is all that one role may import from the others' folders.
	sharedByRoles = []string{"roles/comfy", "roles/comfy/...", "roles/picture", "roles/gpu/sandbox", "roles/internal/..."}
	// The replicated tables import only each other and the vocabulary, which imports only itself.
	vocabulary = []string{"cluster", "cluster/cure", "cluster/folder", "cluster/written"}
	tables     = []string{
		"cluster/jobs", "cluster/jobs/line", "cluster/files", "cluster/people", "cluster/models", "cluster/classroom", "cluster/takes",
		"cluster/dailies", "cluster/catalogue", "cluster/operations", "cluster/sharing", "cluster/course",
	}
	// independent packages check the product, so they share no code with it.
	independent = []string{"cluster/policy/sim/policycheck", "deploy/test/e2e", "deploy/test/verdamock", "deploy/test/chaos/oracle"}
)

// keepers says which one folder may import a large dependency.
var keepers = map[string][]string{
	"github.com/hashicorp/raft":       {"cluster/consensus"},
	"go.etcd.io/bbolt":                {"cluster/consensus"},
	"github.com/hashicorp/memberlist": {"cluster/gossip"},
	"tailscale.com":                   {"cluster/tailnet", "cluster/tailnet/controltest"},
	"github.com/valyala/fasthttp":     {"roles/gateway", "roles/gateway/..."},
	"github.com/fasthttp/websocket":   {"roles/gateway", "roles/gateway/live", "agent/internal/publicaddress", "roles/comfy/client", "roles/sketch", "deploy/test/e2e", "deploy/test/chaos/oracle", "agent/comfyume-agent/local"},
	"github.com/minio":                {"roles/backup"},
	"filippo.io/age":                  {"roles/backup"},
	"github.com/letsencrypt":          {"deploy/test/acmetest"},
	"github.com/chromedp":             {"deploy/test/browser"},
	"github.com/anishathalye":         {"deploy/test/chaos/oracle"},
	"github.com/alecthomas/kong":      {"agent", "agent/comfyume-agent", "agent/comfyume-agent/local/comfyume-connect"},
	"golang.org/x/image":              {"roles/picture"}, // others would unpack strangers' pictures in the agent; see drawsText
	"github.com/hhrutter/tiff":        {"roles/picture"},
	"github.com/gen2brain/avif":       {"roles/picture"},
	"github.com/gen2brain/heic":       {"roles/picture"},
	"github.com/kovidgoyal":           {"roles/picture"},
	"github.com/xiatechs/jsonata-go":  {"roles/gateway/internal/base/paidnodes"}, // which runs it in a subprocess
	"github.com/yuin/goldmark":        {"agent/internal/manual", gatewayInternal + "/class/helppage"},
	"image/gif":                       {"roles/picture"},
}

type pkg struct {
	ImportPath string
	Imports    []string
}

// mayImport reports whether the layer rules let one of our packages import another.
func mayImport(from, to string) bool {
	folder := func(path string, depth int) string {
		parts := strings.Split(path, "/")
		return strings.Join(parts[:min(depth, len(parts))], "/")
	}
	switch {
	case to == "deploy": // It only embeds the manual.
		return from == "agent/internal/manual" || from == gatewayInternal+"/class/helppage"
	case matches(from, independent):
		return matches(to, []string{"deploy/test/...", "roles/mediatest"})
	case matches(from, vocabulary):
		return matches(to, vocabulary)
	case matches(from, tables):
		return matches(to, vocabulary) || matches(to, tables)
	case folder(from, 3) == gatewayInternal && folder(to, 3) == gatewayInternal:
		a, b := strings.Split(from, "/")[3], strings.Split(to, "/")[3]
		return a == b || 0 < gatewayLayers[b] && gatewayLayers[b] < gatewayLayers[a]
	case folder(from, 1) == "roles" && folder(to, 1) == "roles":
		return folder(from, 2) == folder(to, 2) || matches(to, sharedByRoles)
	}
	return slices.Index(layers, folder(to, 1)) <= slices.Index(layers, folder(from, 1))
}

func mayUse(from, dependency string) bool {
	for name, homes := range keepers {
		if dependency == name || strings.HasPrefix(dependency, name+"/") || strings.HasPrefix(dependency, name+"-") {
			return matches(from, homes) || drawsText(dependency)
		}
	}
	return true
}

func TestImportsFollowTheRules(t *testing.T) {
	for _, p := range packages(t) {
		from := strings.TrimPrefix(p.ImportPath, module)
		for _, imported := range p.Imports {
			if to, ours := strings.CutPrefix(imported, module); ours && !mayImport(from, to) || !mayUse(from, imported) {
				t.Errorf("%s may not import %s", from, to)
			}
		}
	}
}

func TestImportRulesCanFail(t *testing.T) {
	for _, pair := range [][2]string{
		{"roles/gateway", "roles/gpu"},
		{"roles/gateway/internal/x", "agent/config"},
		{"roles/gateway/internal/jobs/shots", "roles/gateway/internal/films/film"},
		{"roles/gateway/internal/class/capture", "roles/gateway/internal/films/film"},
		{"cluster/state", "ui"},
		{"agent/backups", "deploy"},
		{"agent/internal/manual", "deploy/check"},
		{"cluster/jobs", "cluster/state"},
		{"cluster", "cluster/jobs"},
		{"deploy/test/e2e", "cluster"},
	} {
		if mayImport(pair[0], pair[1]) {
			t.Errorf("%s may import %s", pair[0], pair[1])
		}
	}
	if mayUse("roles/gatewayx", "github.com/valyala/fasthttp") {
		t.Error("a package outside the gateway may import fasthttp")
	}
}

// drawsText reports whether a package of x/image only draws with a built-in font, and so decodes nothing.
func drawsText(path string) bool {
	return matches(strings.TrimPrefix(path, "golang.org/x/image/"), []string{"font", "font/basicfont", "math/fixed"})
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
	cmd := exec.CommandContext(t.Context(), "go", "list", "-json=ImportPath,Imports", "./...")
	cmd.Dir = root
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
