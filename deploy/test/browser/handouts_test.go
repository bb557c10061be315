//go:build browser

package browser_test

import (
	"bytes"
	"fmt"
	"image"
	"image/png"
	"mime/multipart"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// rain is a workflow as a page saves it; it loads plate.png of the instructor's.
const rain = `{"last_node_id":2,"last_link_id":1,"nodes":[
{"id":1,"type":"LoadImage","pos":[60,80],"size":[315,314],"flags":{},"order":0,"mode":0,"inputs":[],"outputs":[{"name":"IMAGE","type":"IMAGE","links":[1]},{"name":"MASK","type":"MASK","links":null}],"properties":{"Node name for S&R":"LoadImage"},"widgets_values":["plate.png","image"]},
{"id":2,"type":"SaveImage","pos":[460,80],"size":[315,270],"flags":{},"order":1,"mode":0,"inputs":[{"name":"images","type":"IMAGE","link":1}],"outputs":[],"properties":{},"widgets_values":["rain"]}],
"links":[[1,1,0,2,0,"IMAGE"]],"groups":[],"config":{},"extra":{},"version":0.4}`

// own gives the instructor's own ComfyUI a picture.
func own(t *testing.T, a *e2e.Agent, name string) {
	t.Helper()
	token, err := exec.Command(e2e.Binary(t), "user", "token", "instructor", "--state-dir", a.StateDir).Output()
	if err != nil {
		t.Fatal(err)
	}
	var body bytes.Buffer
	w := multipart.NewWriter(&body)
	part, err := w.CreateFormFile("image", name)
	if err == nil {
		err = png.Encode(part, image.NewGray(image.Rect(0, 0, 48, 32)))
	}
	if err != nil {
		t.Fatal(err)
	}
	_ = w.Close()
	fields := strings.Fields(string(token))
	c := e2e.Client{Base: a.URL + "/instructor", Token: fields[len(fields)-1]}
	if code, _, raw, err := c.Do("POST", "/upload/image", body.Bytes(), "Content-Type", w.FormDataContentType()); err != nil || code != 200 {
		t.Fatalf("%d, %v: %s", code, err, raw)
	}
}

// A workflow that is handed out comes into pages that are open: with a card to open it, in the
// frontend's own list, with its picture, ready to run. What somebody works on and has not saved
// is as it was.
func TestHandoutComesIntoAnOpenPage(t *testing.T) {
	t.Parallel()
	for _, version := range versions() {
		t.Run(version, func(t *testing.T) { handedOut(t, version) })
	}
}

func handedOut(t *testing.T, version string) {
	a := start(t, version)
	own(t, a, "plate.png")
	file := filepath.Join(t.TempDir(), "Rain on glass.json")
	if err := os.WriteFile(file, []byte(rain), 0o600); err != nil {
		t.Fatal(err)
	}
	steer := func(args ...string) {
		t.Helper()
		if out, err := exec.Command(e2e.Binary(t), append(args, "--state-dir", a.StateDir)...).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", args, err, out)
		}
	}
	p := visit(t, a, "user001", "prefix", version, nil)
	p.CloseDialogs()
	e2e.Until(t, 2*time.Minute, "the workshop's first workflow is open", func() bool { return strings.Contains(p.ActiveWorkflow().Path, "first_picture") && len(p.Nodes()) > 0 })
	node := p.Nodes()[0].ID
	p.DragNode(node, 60, 40)
	place := fmt.Sprintf(`String((window.app.rootGraph || window.app.graph).nodes.find(n => String(n.id) === %q)?.pos)`, node)
	moved := p.Text(place)
	e2e.Until(t, time.Minute, "the change is noticed", func() bool { return p.ActiveWorkflow().Modified })

	begin := time.Now()
	steer("class", "handout", file, "--note", "Look at line 3")
	p.WaitText("sent a workflow: Rain on glass. Look at line 3")
	seen := time.Since(begin)
	steer("class", "handout", file, "--name", "Too early")
	inList := func(name string) bool {
		return p.Text(fmt.Sprintf(`String(!!window.app.extensionManager.workflow.getWorkflowByPath('workflows/Class/' + %q + '.json'))`, name)) == "true"
	}
	e2e.Until(t, time.Minute, "the second one is in the list", func() bool { return inList("02 Too early") })
	steer("class", "recall", "2")
	e2e.Until(t, time.Minute, "it is taken back", func() bool { return !inList("02 Too early") })
	keep(p, "handout-"+version)

	p.Click("^Open$")
	e2e.Until(t, 2*time.Minute, "the handout is in front", func() bool { return p.ActiveWorkflow().Path == "workflows/Class/01 Rain on glass.json" })
	p.WaitQuiet()
	if red, text := p.RedNodes(), p.DialogText(); len(red) > 0 || text != "" {
		t.Errorf("red nodes %q; the page says %q", red, text)
	}
	p.QueueByButton()
	if w, h := p.WaitExecutedImage("2"); w != 48 || h != 32 {
		t.Errorf("the picture that came with it gives one of %d x %d", w, h)
	}
	keep(p, "handout-run-"+version)
	p.ClickTab("first_picture (2)")
	e2e.Until(t, time.Minute, "what was not saved is as it was", func() bool { return p.Read(place) == moved && p.ActiveWorkflow().Modified })
	judge(t, p, version)
	fmt.Printf("handout frontend=%s seen_ms=%d\n", version, seen.Milliseconds())
}
