package survey_test

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/client"
	"github.com/ahelme/comfyume/roles/comfy/inventory"
	"github.com/ahelme/comfyume/roles/gpu/survey"
)

// surveyPacks serves files as a ComfyUI does and returns the packs that a gateway would see. The
// lists come in a different order on each call.
func surveyPacks(t *testing.T, files map[string]string, listsFolders bool) map[string]*inventory.NodePack {
	t.Helper()
	return (&inventory.Description{Capabilities: surveyServer(t, files, listsFolders)}).Packs()
}

func surveyServer(t *testing.T, files map[string]string, listsFolders bool) *inventory.Capabilities {
	t.Helper()
	var scripts, all []string
	for at := range files {
		if !strings.HasPrefix(at, "/extensions/") {
			continue
		}
		escaped := (&url.URL{Path: at}).EscapedPath()
		all = append(all, escaped)
		if path.Ext(at) == ".js" {
			scripts = append(scripts, escaped)
		}
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, found := files[r.URL.Path]
		switch {
		case r.URL.Path == "/api/object_info":
			_, _ = io.WriteString(w, `{"Node": {"input": {}, "output": [], "name": "Node"}}`)
		case r.URL.Path == "/api/extensions":
			_ = json.NewEncoder(w).Encode(scripts)
		case r.URL.Path == "/api/comfyume/web" && listsFolders:
			_ = json.NewEncoder(w).Encode(map[string][]string{"files": all})
		case found:
			_, _ = io.WriteString(w, body)
		default:
			http.NotFound(w, r)
		}
	}))
	defer server.Close()
	from, err := client.New(client.Config{BaseURL: server.URL})
	if err != nil {
		t.Fatal(err)
	}
	caps, _, err := survey.Ask(t.Context(), from, survey.NewMirror(), server, comfy.SystemStats{})
	if err != nil {
		t.Fatal(err)
	}
	return caps
}

func checkFiles(t *testing.T, p *inventory.NodePack, want ...string) {
	t.Helper()
	slices.Sort(want)
	if diff := cmp.Diff(want, slices.Sorted(maps.Keys(p.Files))); diff != "" {
		t.Error(diff)
	}
}

func TestWholeWebFolderIsMirrored(t *testing.T) {
	files := map[string]string{
		"/extensions/Film Tools/a.js":                  `load(import.meta.url.replace(/js$/, "css"))`,
		"/extensions/Film Tools/a.css":                 "p{}",
		"/extensions/Film Tools/sounds/done #1.mp3":    "sound",
		"/extensions/Film Tools/.git/index":            "changes",
		"/extensions/Film Tools/__pycache__/nodes.pyc": "changes",
	}
	checkFiles(t, surveyPacks(t, files, true)["Film Tools"],
		"/extensions/Film Tools/a.js", "/extensions/Film Tools/a.css", "/extensions/Film Tools/sounds/done #1.mp3")
	checkFiles(t, surveyPacks(t, files, false)["Film Tools"], "/extensions/Film Tools/a.js")
}

func TestImportedStaticFilesBelongToTheirPack(t *testing.T) {
	packs := surveyPacks(t, map[string]string{
		"/extensions/tools/a.js": `import "../../toolkit/common/menu.js"; import "../../scripts/app.js"; load('vendor_js/marked.js');
			fetch("/toolkit/api/state.json"); fetch("https://example.com/toolkit/remote.js"); import "../borrower/b.js"`,
		"/toolkit/common/menu.js":   `import "./dom.js"; css("toolkit/css/menu.css")`,
		"/toolkit/common/dom.js":    "dom",
		"/toolkit/css/menu.css":     "p{background:url(/rgthree/logo.svg?fg=red)}",
		"/toolkit/api/state.json":   "{}",
		"/toolkit/remote.js":        "not referred to",
		"/vendor_js/marked.js":      "marked",
		"/scripts/app.js":           "the frontend's",
		"/rgthree/logo.svg":         "downloaded",
		inventory.RgthreeLogo:       "<svg/>",
		"/extensions/borrower/b.js": `import "../../toolkit/common/dom.js"`,
	}, true)
	checkFiles(t, packs["tools"], "/extensions/tools/a.js", "/toolkit/common/menu.js", "/toolkit/common/dom.js",
		"/toolkit/css/menu.css", "/vendor_js/marked.js", inventory.RgthreeLogo)
	checkFiles(t, packs["borrower"], "/extensions/borrower/b.js")
}

func TestLargeWebFolderKeepsItsDigestAndLeavesRoomForOthers(t *testing.T) {
	files := map[string]string{"/extensions/big/a.js": "", "/extensions/big/z.css": "p{}", "/extensions/small/a.js": "", "/extensions/small/a.css": "p{}"}
	for i := range 450 {
		files[fmt.Sprintf("/extensions/big/docs/%d.md", i)] = "text"
	}
	digest := func() string {
		packs := surveyPacks(t, files, true)
		checkFiles(t, packs["small"], "/extensions/small/a.js", "/extensions/small/a.css")
		if big := packs["big"]; len(big.Files) != 401 || big.Files["/extensions/big/z.css"] == nil {
			t.Errorf("the large pack has %d files, or lacks its style sheet", len(big.Files))
		}
		_, digest, err := packs["big"].Encode()
		if err != nil {
			t.Fatal(err)
		}
		return digest
	}
	if first, second := digest(), digest(); first != second {
		t.Errorf("the digest changed from %s to %s", first, second)
	}
}

func TestEmptyModelFilesAreNotInspected(t *testing.T) {
	for size, want := range map[int]int{0: 0, 8: 1} {
		caps := surveyServer(t, map[string]string{
			"/api/experiment/models":       `[{"name": "loras"}]`,
			"/api/experiment/models/loras": fmt.Sprintf(`[{"name": "a.safetensors", "size": %d}]`, size),
			"/api/view_metadata/loras":     `{"title": "a"}`,
		}, false)
		if len(caps.Metadata) != want {
			t.Errorf("a file of %d bytes has the metadata %s", size, caps.Metadata)
		}
	}
}
