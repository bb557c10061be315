package agent

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/internal/connections"
	modelfiles "github.com/ahelme/comfyume/agent/models"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/hub/hubtest"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/cluster/tailnet"
	"github.com/ahelme/comfyume/cluster/weights/weightstest"
	"github.com/ahelme/comfyume/deploy/test/race"
	"github.com/ahelme/comfyume/roles/gpu/names"
	"github.com/ahelme/comfyume/roles/library"
)

const (
	plantedHFToken    = "hf_plantedPlantedPlantedPlanted"
	plantedCivitaiKey = "0123456789abcdef0123456789abcdef"
	signatureMark     = "X-Amz-Signature"
)

// byteRecorder collects bytes from several goroutines.
type byteRecorder struct {
	mu  sync.Mutex
	all []byte
}

func (r *byteRecorder) Write(p []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.all = append(r.all, p...)
	return len(p), nil
}

func (r *byteRecorder) contains(text string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return bytes.Contains(r.all, []byte(text))
}

// recordedNetwork records what a machine reads from its connections. GPU-only machines receive no datagrams.
type recordedNetwork struct {
	tailnet.Network
	to *byteRecorder
}

type recordedListener struct {
	net.Listener
	to *byteRecorder
}

type recordedConn struct {
	net.Conn
	to *byteRecorder
}

func (n recordedNetwork) Dial(ctx context.Context, addr string) (net.Conn, error) {
	c, err := n.Network.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	return recordedConn{c, n.to}, nil
}

func (n recordedNetwork) Listen(port uint16) (net.Listener, error) {
	l, err := n.Network.Listen(port)
	if err != nil {
		return nil, err
	}
	return recordedListener{l, n.to}, nil
}

func (l recordedListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return recordedConn{c, l.to}, nil
}

func (c recordedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	_, _ = c.to.Write(p[:n])
	return n, err
}

// hubWorkshop is three servers and a GPU machine, with a mock of each hub.
type hubWorkshop struct {
	*shop
	models         map[string]*modelfiles.Models
	connections    map[string]*connections.Service
	gpu            *testNode
	folder         string // of the GPU machine's models
	received, logs byteRecorder
	shown          byteRecorder // replies to the dashboard
}

func startHubWorkshop(s *shop, huggingFace, civitai *hubtest.Server) *hubWorkshop {
	w := &hubWorkshop{shop: s, models: map[string]*modelfiles.Models{}, connections: map[string]*connections.Service{}, folder: filepath.Join(s.root, "models")}
	logged := func(c *config.Config) {
		c.Logger = slog.New(slog.NewTextHandler(&w.logs, &slog.HandlerOptions{Level: slog.LevelDebug}))
	}
	for _, name := range []string{"a", "b", "c"} {
		n := s.start(name, "queue", logged, func(c *config.Config) { c.HuggingFaceURL, c.CivitaiURL = huggingFace.URL, civitai.URL })
		w.connections[name] = connections.New(n.Node, n.cfg.StateDir, n.cfg.Logger)
		w.models[name] = modelfiles.NewConnected(&n.cfg, n.Node, w.connections[name])
		n.stack.Run("connections", w.connections[name].Run)
		n.stack.Run("models", w.models[name].Run)
	}
	s.settled(3, 3)
	s.wrapNetwork = func(n tailnet.Network) tailnet.Network { return recordedNetwork{n, &w.received} }
	w.gpu = s.start("g", "gpu", logged)
	if err := os.Mkdir(w.folder, 0o755); err != nil {
		s.t.Fatal(err)
	}
	dirs := []string{w.folder}
	w.gpu.stack.Run("library", modelfiles.New(&w.gpu.cfg, w.gpu.Node).Library(library.Config{
		Dirs: dirs, Into: dirs, Own: dirs, Volume: w.folder, Memory: filepath.Join(w.gpu.cfg.StateDir, "models.json"), Rooms: names.NewRooms([]byte("g"), ""),
		Rendering: func() bool { return false }, Changed: func(context.Context, bool) {},
	}).Run)
	return w
}

func (w *hubWorkshop) add(row catalogue.Model) {
	w.t.Helper()
	if err := cluster.Commit(w.t.Context(), w.leader().Core.Propose, &catalogue.Put{Model: row}); err != nil {
		w.t.Fatal(err)
	}
}

func (w *hubWorkshop) save(name, token string) string {
	w.t.Helper()
	return w.post("save", name, map[string]string{"token": token})
}

func (w *hubWorkshop) post(verb, name string, values map[string]string) string {
	w.t.Helper()
	body, err := json.Marshal(map[string]any{"name": name, "values": values})
	if err != nil {
		w.t.Fatal(err)
	}
	reply := httptest.NewRecorder()
	request := httptest.NewRequestWithContext(cluster.ActedBy(w.t.Context(), "admin"), http.MethodPost, "/", bytes.NewReader(body))
	request.Header.Set("Content-Type", "application/json")
	w.connections[w.leader().name].Operations().Room()["POST /api/connections/"+verb](reply, request)
	if _, _ = w.shown.Write(reply.Body.Bytes()); reply.Code != http.StatusOK {
		w.t.Fatalf("saving %s: %s", name, reply.Body)
	}
	return reply.Body.String()
}

// await waits until the dashboard shows a model in a state, with some advice.
func (w *hubWorkshop) await(id catalogue.ID, state status.ModelState, advice string) {
	w.t.Helper()
	var last status.Models
	for range 300 {
		time.Sleep(time.Second) // virtual
		last, _ = w.models[w.leader().name].All(w.t.Context())
		_, _ = fmt.Fprint(&w.shown, last)
		for _, m := range last.Models {
			if m.ID == id && m.State == state && strings.Contains(m.Cure, advice) {
				return
			}
		}
	}
	w.t.Fatalf("%s is not %s with the advice %q: %+v", id, state, advice, last)
}

func (w *hubWorkshop) has(id catalogue.ID, want []byte) {
	w.t.Helper()
	if got, err := os.ReadFile(filepath.Join(w.folder, id.String())); !bytes.Equal(got, want) {
		w.t.Errorf("%s has %d bytes, want %d: %v", id, len(got), len(want), err)
	}
}

// checkSecrets searches for tokens everywhere, and for signed addresses everywhere but on the way to the GPU machine.
func (w *hubWorkshop) checkSecrets(others ...string) {
	var stored byteRecorder
	err := filepath.WalkDir(w.root, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			raw, _ := os.ReadFile(path) // a temporary file may be gone
			_, _ = stored.Write(raw)
		}
		return nil
	})
	if err != nil || !stored.contains("org/repo/resolve") || !w.logs.contains("model downloaded") || !w.received.contains(signatureMark) {
		w.t.Fatalf("the search misses what must be there: %v", err)
	}
	for place, r := range map[string]*byteRecorder{"what the GPU machine received": &w.received, "the logs": &w.logs, "the replies": &w.shown, "the disks": &stored} {
		for _, secret := range append(others, plantedHFToken, plantedCivitaiKey, signatureMark) {
			if r.contains(secret) && (r != &w.received || secret != signatureMark) {
				w.t.Errorf("%s is in %s", secret, place)
			}
		}
	}
}

func TestGatedModelsReachAMachineWithoutTheToken(t *testing.T) {
	large, small, grain := weightstest.Noise(1, 12<<20), weightstest.Noise(2, 3<<19), weightstest.Noise(3, 5001)
	huggingFace, civitai := hubtest.New(t), hubtest.New(t)
	huggingFace.Token, civitai.Token = plantedHFToken, plantedCivitaiKey
	link := huggingFace.AddGated("org/repo", "large.safetensors", large)
	huggingFace.SetAccepted("org/repo", false)
	huggingFace.Repositories["org/old"] = hubtest.Repository{RenamedTo: "org/small"}
	huggingFace.Repositories["org/small"] = hubtest.Repository{Gated: true, NoLFS: true, Revisions: map[string]map[string][]byte{"main": {"small.safetensors": small}}}
	civitai.Models = []hubtest.Model{{ID: 1, Versions: []hubtest.Version{{ID: 2, RequireAuth: true, Files: []hubtest.File{{ID: 3, Name: "grain.safetensors", Type: "Model", Data: grain}}}}}}
	var recovered atomic.Bool
	huggingFace.Storage = func(nth, _ int64) int {
		if nth > 8 && !recovered.Load() { // part of the large file has arrived
			return http.StatusBadGateway
		}
		return 0
	}
	lora := func(name string) catalogue.ID { return catalogue.ID{Folder: "loras", Name: name + ".safetensors"} }
	inVirtualTime(t, func(s *shop) {
		t, w := s.t, startHubWorkshop(s, huggingFace, civitai)
		w.add(catalogue.Model{ID: lora("large"), Link: link, Templates: []string{"video"}, Wanted: 1})
		w.await(lora("large"), status.ModelFailed, "terms at "+huggingFace.URL+"/org/repo and add that account's token on the Connections page")
		if reply := w.save("huggingface", ` HF_TOKEN="`+plantedHFToken+`" `); !strings.Contains(reply, "large.safetensors at "+huggingFace.URL+"/org/repo") {
			t.Errorf("the test doesn't name the licence: %s", reply)
		}
		w.await(lora("large"), status.ModelFailed, "with the account that is on the Connections page")
		huggingFace.SetAccepted("org/repo", true)
		w.await(lora("large"), status.ModelFailed, "retried automatically")

		// The address expires in mid-download, and the server that signed it is lost.
		huggingFace.Expire()
		w.leader().kill()
		recovered.Store(true)
		w.await(lora("large"), status.ModelVerified, "")
		w.has(lora("large"), large)

		w.add(catalogue.Model{ID: lora("small"), Link: huggingFace.URL + "/org/old/resolve/main/small.safetensors", Wanted: 2})
		w.await(lora("small"), status.ModelUnverified, "")
		w.has(lora("small"), small)

		w.add(catalogue.Model{ID: lora("grain"), Link: civitai.URL + "/api/download/models/2", Wanted: 3})
		w.await(lora("grain"), status.ModelFailed, civitai.URL+"/model-versions/2")
		w.save("civitai", plantedCivitaiKey)
		w.await(lora("grain"), status.ModelVerified, "")
		w.has(lora("grain"), grain)

		own := lora("own")
		own.Owner = "user001"
		w.add(catalogue.Model{ID: own, Link: link, AskedBy: own.Owner, Wanted: 4})
		w.await(own, status.ModelFailed, "can't use the workshop's accounts")
		w.add(catalogue.Model{ID: lora("unrequested"), Link: link, Templates: []string{"other"}})
		for _, id := range []catalogue.ID{own, lora("unrequested"), lora("large"), lora("unknown")} {
			leader := w.leader().Self.ID
			if err := w.gpu.Client.Call(t.Context(), leader, "models/sign", id, nil); cluster.CodeOf(err) != cluster.Forbidden {
				t.Errorf("an address for %s, which the machine is not to download: %v", id, err)
			}
			request := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/?folder=loras&from=0&to=9&name="+id.Name, nil)
			request.RequestURI = ""
			if _, err := w.gpu.Client.Do(leader, "models/relay", request); cluster.CodeOf(err) != cluster.Forbidden {
				t.Errorf("the bytes of %s: %v", id, err)
			}
		}
		w.checkSecrets()
	})
}

func TestDeniedDownloadRestartsOnceAfterItsMachineHasGone(t *testing.T) {
	race.SkipSlow(t)
	huggingFace, civitai := hubtest.New(t), hubtest.New(t)
	huggingFace.Token = plantedHFToken
	id := catalogue.ID{Folder: "loras", Name: "grain.safetensors"}
	link := huggingFace.AddGated("org/repo", id.Name, weightstest.Noise(1, 5001))
	inVirtualTime(t, func(s *shop) {
		w := startHubWorkshop(s, huggingFace, civitai)
		w.add(catalogue.Model{ID: id, Link: link, Wanted: 1})
		w.await(id, status.ModelFailed, "")
		time.Sleep(5 * time.Second)
		w.gpu.kill()
		if err := cluster.Commit(s.t.Context(), w.leader().Core.Propose, &state.LeaveNode{ID: w.gpu.Self.ID}); err != nil {
			s.t.Fatal(err)
		}
		w.save("huggingface", plantedHFToken)
		time.Sleep(11 * time.Minute)
		if attempt := w.leader().Core.Machine.Catalogue().Model(id).Wanted; attempt != 2 {
			s.t.Errorf("the download is at attempt %d, want 2", attempt)
		}
	})
}
