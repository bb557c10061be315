//go:build real

package e2e_test

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/ahelme/comfyume/cluster/weights/weightstest"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// newProbeFixture returns a fixture with this repository's own test packs.
func newProbeFixture(t *testing.T) (*e2e.PackFixture, *jobGates) {
	t.Helper()
	fixture := e2e.NewPackFixture(t)
	fixture.AddPack(t, "testdata/packs/probe_nodes", e2e.Patch{File: "base.py", Old: "http://server.invalid", New: fixture.Server})
	fixture.AddPack(t, "testdata/packs/downloading_pack", e2e.Patch{File: "__init__.py", Old: "http://server.invalid", New: fixture.Server})
	gates := &jobGates{reached: map[string]bool{}, messages: map[string]string{}}
	fixture.Routes.Handle("GET /gates/{name}", gates)
	return fixture, gates
}

// jobGates holds running jobs at named points, until the test lets them continue.
type jobGates struct {
	mu       sync.Mutex
	reached  map[string]bool
	messages map[string]string
}

func (g *jobGates) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	g.mu.Lock()
	defer g.mu.Unlock()
	name := r.PathValue("name")
	g.reached[name] = true
	message, open := g.messages[name]
	if !open {
		w.WriteHeader(http.StatusNoContent)
		return
	}
	delete(g.messages, name)
	if _, err := fmt.Fprint(w, message); err != nil {
		g.messages[name] = message
	}
}

// open lets one job pass, and gives it a message. The message "crash" makes ComfyUI exit.
func (g *jobGates) open(name, message string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.messages[name] = message
}

func (g *jobGates) wasReached(name string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.reached[name]
}

func (g *jobGates) awaitReached(t *testing.T, name string) {
	t.Helper()
	e2e.Until(t, jobDeadline, "a job has reached the gate "+name, func() bool { return g.wasReached(name) })
}

func (g *jobGates) awaitPassed(t *testing.T, name string) {
	t.Helper()
	e2e.Until(t, jobDeadline, "a job has passed the gate "+name, func() bool {
		g.mu.Lock()
		defer g.mu.Unlock()
		_, open := g.messages[name]
		return !open
	})
}

// probeUser has files with the same names as every other user's, but different content.
type probeUser struct {
	*e2e.Client
	colour, marker  string
	inputs          map[string][]byte
	lora, embedding []byte
	// evidence is any text by which a node's result reveals this user's content.
	evidence []string
}

// newProbeUser makes the files of the user whose colour is red, green or blue, for channel 0, 1 or 2.
func newProbeUser(t *testing.T, c *e2e.Client, channel int) *probeUser {
	t.Helper()
	colour := []string{"red", "green", "blue"}[channel]
	u := &probeUser{Client: c, colour: colour, marker: "content-of-" + colour + "_" + rand.Text(), lora: tintLoRA(t, channel)}
	dir := write(t, t.TempDir(), map[string]string{"notes.txt": u.marker + "\n"})
	shell(t, dir, "mkdir seq; ffmpeg -v error -f lavfi -i color="+colour+":s=64x64:r=8:d=1 -pix_fmt yuv420p clip.mp4 -frames:v 2 seq/f%04d.png -frames:v 1 plate.png")
	u.inputs = readFolder(t, dir)
	// The workshop keeps weights that a pack downloads, so a user's file may also look like weights.
	u.inputs["weights.safetensors"] = weightstest.Noise(byte(channel), 2<<20)

	vectors := make([]float32, 4*768)
	for i := range 4 {
		vectors[i*768+channel] = 1
	}
	u.embedding = tensorFile(t, "emb_params", "4,768", vectors)
	u.evidence = []string{u.marker, "colour=" + colour, digestEvidence(u.lora), digestEvidence(u.embedding)}
	for _, content := range u.inputs {
		u.evidence = append(u.evidence, digestEvidence(content))
	}
	return u
}

// digestEvidence is how the probes report a file. The bare digest also occurs in the agent's file names.
func digestEvidence(content []byte) string { return "sha256:" + weightstest.Sum(content) }

func (u *probeUser) uploadModels(t *testing.T) {
	t.Helper()
	uploadOwnModel(t, u.Client, "loras", "actor.safetensors", u.lora)
	uploadOwnModel(t, u.Client, "embeddings", "look.safetensors", u.embedding)
}

// appearsIn reports whether a node's result reveals the user's content.
func (u *probeUser) appearsIn(result string) bool {
	for _, text := range u.evidence {
		if strings.Contains(result, text) {
			return true
		}
	}
	return false
}

// probeGraph adds a node whose text appears as that of node "show".
func probeGraph(graph e2e.Graph, class string, inputs nodeInputs) e2e.Graph {
	return withNode(withNode(graph, "probe", class, inputs), "show", "ProbeShow", nodeInputs{"text": e2e.Link("probe", 0)})
}

// colourGraph shows the colour of node "image".
func colourGraph(graph e2e.Graph) e2e.Graph {
	return probeGraph(graph, "ProbeColour", nodeInputs{"image": e2e.Link("image", 0)})
}
