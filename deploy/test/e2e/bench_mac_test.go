//go:build e2e

package e2e_test

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"image/color"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/slowlink"
)

// bridge joins two loopback registries, so that the agents of one reach those of the other across
// the classroom's link. Gossip datagrams bypass the link, and stop while it is cut.
type bridge struct {
	servers, classroom string
	outbound, inbound  *slowlink.Link // by who opens the connection: the classroom, or a server
	cut                atomic.Bool
	relays             map[string]string // by an agent's own address
}

func newBridge(t *testing.T, servers string) *bridge {
	t.Helper()
	reversed := slowlink.Classroom
	reversed.Down, reversed.Up = reversed.Up, reversed.Down
	b := &bridge{servers: servers, classroom: e2e.Hall(t), outbound: slowlink.New(slowlink.Classroom), inbound: slowlink.New(reversed), relays: map[string]string{}}
	if err := errors.Join(os.Link(filepath.Join(servers, "secret"), filepath.Join(b.classroom, "secret")), b.sync()); err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	var syncing sync.WaitGroup
	syncing.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
			if err := b.sync(); err != nil {
				t.Error(err)
				return
			}
		}
	})
	t.Cleanup(func() { stop(); syncing.Wait(); b.outbound.Close(); b.inbound.Close() })
	return b
}

func (b *bridge) setCut(cut bool) {
	b.cut.Store(cut)
	b.outbound.Cut(cut)
	b.inbound.Cut(cut)
}

func (b *bridge) sync() error {
	return errors.Join(b.advertise(b.servers, b.classroom, b.outbound), b.advertise(b.classroom, b.servers, b.inbound))
}

// advertise lists the agents of one registry in the other, with relays in place of their TCP addresses.
func (b *bridge) advertise(from, to string, link *slowlink.Link) error {
	entries, err := os.ReadDir(from)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		id, ok := strings.CutSuffix(entry.Name(), ".node")
		if !ok {
			continue
		}
		var node map[string]any
		if raw, err := os.ReadFile(filepath.Join(from, entry.Name())); err != nil || json.Unmarshal(raw, &node) != nil || node["relayed"] != nil {
			continue
		}
		ports, _ := node["tcp"].(map[string]any)
		for port, value := range ports {
			addr := fmt.Sprint(value)
			if b.relays[addr] == "" {
				if b.relays[addr], err = link.Listen(addr); err != nil {
					return err
				}
			}
			ports[port] = b.relays[addr]
		}
		if node["relayed"] = true; b.cut.Load() {
			delete(node, "udp")
		}
		if err := os.Symlink(filepath.Join(from, id+".alive"), filepath.Join(to, id+".alive")); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
		raw, err := json.Marshal(node)
		temp := filepath.Join(to, "relayed.tmp")
		if err := errors.Join(err, os.WriteFile(temp, raw, 0o600), os.Rename(temp, filepath.Join(to, entry.Name()))); err != nil {
			return err
		}
	}
	return nil
}

// macBench runs jobs at the server's gateway. Their images are small, so that encoding them adds little noise.
type macBench struct {
	client  *e2e.Client
	socket  *e2e.Socket
	seed    int
	results []string // SHA-256 digests
}

// macTimes are in milliseconds: an upload, and from Run to the result and to the job's end.
type macTimes struct{ upload, result, end float64 }

func (m *macBench) job(t *testing.T) (took macTimes) {
	t.Helper()
	m.seed++
	r := rand.New(rand.NewPCG(uint64(m.seed), 0))
	noise := picture(t, 64, func(int, int) color.Color {
		return color.RGBA{uint8(r.Uint32()), uint8(r.Uint32()), uint8(r.Uint32()), 255}
	})
	began := time.Now()
	name := upload(t, m.client, fmt.Sprintf("noise-%d.png", m.seed), noise)
	took.upload = ms(time.Since(began))
	var accepted struct {
		PromptID string `json:"prompt_id"`
	}
	began = time.Now()
	m.client.JSON(t, "POST", "/prompt", map[string]any{"client_id": "page", "prompt": soon(name, m.seed)}, &accepted)
	for took.end == 0 {
		switch message, err := m.socket.Next(time.Minute); {
		case err != nil:
			t.Fatal(err)
		case message.Type == "executed":
			took.result = ms(time.Since(began))
		case message.EndOf(accepted.PromptID):
			took.end = ms(time.Since(began))
		}
	}
	var history map[string]e2e.Entry
	m.client.JSON(t, "GET", "/history/"+accepted.PromptID, nil, &history)
	digest := sha256.Sum256(m.client.Fetch(t, history[accepted.PromptID], "9"))
	m.results = append(m.results, hex.EncodeToString(digest[:]))
	return took
}

// medians returns the median of three jobs.
func (m *macBench) medians(t *testing.T) macTimes {
	t.Helper()
	var uploads, results, ends []float64
	for range 3 {
		took := m.job(t)
		uploads, results, ends = append(uploads, took.upload), append(results, took.result), append(ends, took.end)
	}
	return macTimes{at(uploads, 50), at(results, 50), at(ends, 50)}
}

// awaitCopies waits until an agent stores every result so far.
func (m *macBench) awaitCopies(t *testing.T, holder *e2e.Agent) {
	t.Helper()
	for _, digest := range m.results {
		e2e.Until(t, time.Minute, "the Mac has a second copy", func() bool {
			_, err := os.Stat(filepath.Join(holder.StateDir, "blobs", "blobs", digest[:2], digest))
			return err == nil
		})
	}
}

// TestBenchMac measures how much a Mac in the classroom delays the users of the server's gateway,
// while it is connected and from the moment its link falls silent. It must still get every result.
func TestBenchMac(t *testing.T) {
	benchAlone(t)
	if os.Getenv("COMFYUME_BENCH") == "short" {
		t.Skip("it has no short form: `make bench-classroom` runs it")
	}
	for _, roles := range []string{"queue,backup", "queue,gateway"} {
		t.Run(strings.TrimPrefix(roles, "queue,"), func(t *testing.T) {
			hall := e2e.Hall(t)
			server := e2e.Start(t, e2e.Options{Roles: "queue,gateway", Hall: hall, Name: "mello"})
			e2e.Start(t, e2e.Options{Roles: "gpu", Hall: hall, Name: "verda", Args: []string{"--comfyui-url", "sketch"}})
			m := &macBench{client: server.Client("user001")}
			e2e.Until(t, time.Minute, "the worker's nodes are known", func() bool {
				_, _, raw, err := m.client.Do("GET", "/object_info/SketchSlow", nil)
				return err == nil && len(raw) > 10
			})
			m.socket = m.client.Socket(t, "page")
			m.job(t) // warms up
			var alone macTimes
			measure := func(state string) {
				before := spent(t)
				took := m.medians(t)
				if state == "absent" {
					alone = took
				}
				fmt.Printf("classroom mac roles=%s state=%s n=3 upload_ms=%.0f result_ms=%.0f end_ms=%.0f added_upload_ms=%.0f added_result_ms=%.0f added_end_ms=%.0f others_cores=%.2f goal_added_ms=100\n",
					roles, state, took.upload, took.result, took.end, took.upload-alone.upload, took.result-alone.result, took.end-alone.end, before.others(t))
			}
			measure("absent")

			link, args := newBridge(t, hall), []string{"--voter=never"}
			if strings.Contains(roles, "backup") {
				args = append(args, "--backup-to=dir:"+t.TempDir())
			}
			mac := e2e.Start(t, e2e.Options{Roles: roles, Hall: link.classroom, Name: "mac", Args: args})
			m.awaitCopies(t, mac)
			time.Sleep(5 * time.Second) // The leader needs ten heartbeats to tell that the Mac is distant.
			measure("connected")
			link.setCut(true)
			measure("cut_off")
			link.setCut(false)
			m.awaitCopies(t, mac)
		})
	}
}
