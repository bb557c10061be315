package connections

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/ahelme/comfyume/agent/internal/nodetest"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/state"
)

const planted = "planted-secret"

// server is a node with a running Service.
type server struct {
	*Service
	t    *testing.T
	node *node.Node
}

// tryStorage stands for an outside service. The key decides how it answers.
func tryStorage(ctx context.Context, v Values) (Result, error) {
	switch key := v["key"]; {
	case strings.HasPrefix(key, "wrong"):
		return Result{Command: "allow " + key}, cluster.Errorf(cluster.Unauthorized, "the key %s was refused", key)
	case key == "hangs":
		<-ctx.Done()
		return Result{}, errors.New("no answer")
	}
	return Result{Message: "Signed in with " + v["key"], Values: Values{"note": "corrected"}}, nil
}

func attach(t *testing.T, n *node.Node) *server {
	s := &server{New(n, t.TempDir(), slog.New(slog.DiscardHandler)), t, n}
	k := storageKind()
	k.Test = tryStorage
	s.Register(k)
	var wg sync.WaitGroup
	wg.Go(func() { _ = s.Run(t.Context()) })
	t.Cleanup(wg.Wait)
	return s
}

// replaceKind swaps in a copy, because the running service reads a registered kind without a lock.
func (s *server) replaceKind(k Kind) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.kinds = []*Kind{&k}
}

func (s *server) request(route string, body any) (int, string) {
	raw, err := json.Marshal(body)
	if err != nil {
		s.t.Fatal(err)
	}
	method, path, _ := strings.Cut(route, " ")
	w := httptest.NewRecorder()
	s.Operations().Room()[route](w, httptest.NewRequestWithContext(cluster.ActedBy(s.t.Context(), "admin"), method, path, bytes.NewReader(raw)))
	if strings.Contains(w.Body.String(), planted) {
		s.t.Errorf("%s returned a secret: %s", route, w.Body)
	}
	return w.Code, w.Body.String()
}

// expect makes a request about the storage connection, and checks the status and part of the reply.
func (s *server) expect(action string, v Values, status int, text string) {
	s.t.Helper()
	route := "POST /api/connections/" + action
	if action == "list" {
		route = "GET /api/connections"
	}
	if got, body := s.request(route, request{Name: "storage", Values: v}); got != status || !strings.Contains(body, text) {
		s.t.Fatalf("%s: got %d %s, want %d with %q", action, got, body, status, text)
	}
}

func bucket(key string) Values {
	return Values{"place": "bucket", "address": "https://a.test", "key": key}
}

func (s *server) has(key string) bool {
	v, ok := s.Values("storage")
	return ok && v["key"] == key
}

func TestSaveTestAndDisconnect(t *testing.T) {
	nodetest.Run(t, func(t *testing.T, c *nodetest.Cluster) {
		s := attach(t, c.StartServer("a"))
		s.expect("test", nil, http.StatusConflict, "nothing to test")
		s.expect("save", bucket("wrong-"+planted), http.StatusBadRequest, `"the key [hidden] was refused","command":"allow [hidden]"`)
		s.expect("save", bucket("hangs"), http.StatusBadRequest, `within 45 seconds.","detail":"no answer"`)
		s.expect("test", bucket(planted), http.StatusOK, "Signed in with [hidden]")
		if v, ok := s.Values("storage"); ok {
			t.Fatalf("a test or a refused save stored %v", v)
		}
		if status, body := s.request("POST /api/connections/save", map[string]int{planted: 1}); status != http.StatusBadRequest {
			t.Errorf("a malformed request: %d %s", status, body)
		}

		changed := s.Changed()
		s.expect("save", bucket(" “"+planted+"”\n"), http.StatusOK, "Signed in")
		<-changed
		s.expect("save", bucket(""), http.StatusOK, "Signed in")
		s.expect("test", nil, http.StatusOK, "Signed in")
		s.expect("test", Values{"place": "bucket", "address": "https://b.test"}, http.StatusBadRequest, "address has changed")
		s.expect("list", nil, http.StatusOK, `"values":{"address":"https://a.test","note":"corrected","place":"bucket"},"secrets":["key"]`)
		var snapshot bytes.Buffer
		if err := s.node.Core.Machine.Snapshot()(&snapshot); err != nil || !s.has(planted) || strings.Contains(snapshot.String(), planted) {
			t.Fatalf("the secret is missing, or readable in the snapshot: %v", err)
		}

		k := *s.registered()[0]
		k.Override = func() string { return "--storage" }
		k.Allow = func(_ context.Context, was, next Values) error {
			return cluster.Errorf(cluster.Conflict, "%s is in use (%d new values)", was["key"], len(next))
		}
		s.replaceKind(k)
		s.expect("list", nil, http.StatusOK, `"connected":true,"override":"--storage"`)
		s.expect("save", bucket("another"), http.StatusConflict, "[hidden] is in use (4 new")
		s.expect("disconnect", nil, http.StatusConflict, "[hidden] is in use (0 new")
		k.Allow, changed = nil, s.Changed()
		s.replaceKind(k)
		s.expect("disconnect", nil, http.StatusOK, "")
		<-changed
		s.expect("list", nil, http.StatusOK, `"connected":false`)
		log := fmt.Sprint(s.node.Core.Machine.Audits(10))
		if strings.Count(log, "saved the storage connection") != 2 || !strings.Contains(log, "removed the storage connection") || strings.Contains(log, "a.test") {
			t.Errorf("the activity log: %s", log)
		}
	})
}

func TestConnectionSurvivesFailoverAndReachesALateServer(t *testing.T) {
	nodetest.Run(t, func(t *testing.T, c *nodetest.Cluster) {
		a, b, third := attach(t, c.StartServer("a")), attach(t, c.StartServer("b")), attach(t, c.StartServer("c"))
		c.Until("three servers vote", func() bool {
			voters := 0
			for _, v := range b.node.Core.Raft.Status().Servers {
				if v.Voter {
					voters++
				}
			}
			return voters == 3
		})
		a.expect("save", bucket(planted), http.StatusOK, "")
		c.Kill("a")
		c.Until("the others can read it", func() bool { return b.has(planted) && third.has(planted) })
		c.Until("another server leads", func() bool { return b.node.Core.Raft.Leads() || third.node.Core.Raft.Leads() })
		b.expect("save", bucket(planted+"-2"), http.StatusOK, "")
		late := attach(t, c.StartServer("d"))
		c.Until("the late server can read it", func() bool { return late.has(planted + "-2") })
	})
}

func TestTwoServersCreateKeysAtOnce(t *testing.T) {
	nodetest.Run(t, func(t *testing.T, c *nodetest.Cluster) {
		servers := []*server{attach(t, c.StartServer("a")), attach(t, c.StartServer("b"))}
		k := storageKind()
		var rows []state.Connection
		for _, s := range servers {
			row, err := s.keys.seal(&k, bucket(string(s.node.Self.ID)))
			if err != nil {
				t.Fatal(err)
			}
			rows = append(rows, row)
		}
		if rows[0].KeyID == rows[1].KeyID {
			t.Fatal("both servers created the same key")
		}
		for i, s := range servers {
			if err := cluster.Commit(t.Context(), s.node.Core.Propose.As("admin"), &state.PutConnection{Connection: rows[i]}); err != nil {
				t.Fatal(err)
			}
			want := string(s.node.Self.ID)
			c.Until("both can read it", func() bool { return servers[0].has(want) && servers[1].has(want) })
		}
	})
}

func TestSaveNeedsASecondCopyOfTheKey(t *testing.T) {
	nodetest.Run(t, func(t *testing.T, c *nodetest.Cluster) {
		a, b := attach(t, c.StartServer("a")), attach(t, c.StartServer("b"))
		if err := os.Mkdir(b.keys.path, 0o700); err != nil { // b can't store keys.
			t.Fatal(err)
		}
		a.expect("save", bucket(planted), http.StatusServiceUnavailable, "second server")
		if rows := a.node.Core.Machine.Connections(); len(rows) > 0 {
			t.Fatalf("a refused save stored %v", rows)
		}
		if err := os.Remove(b.keys.path); err != nil {
			t.Fatal(err)
		}
		a.expect("save", bucket(planted), http.StatusOK, "")
		if file, err := os.ReadFile(b.keys.path); err != nil || !bytes.Equal(file, a.keys.encoded()) {
			t.Errorf("the save was acknowledged before b had the key: %v", err)
		}
	})
}

func TestMissingKeyAsksForTheSecretAgain(t *testing.T) {
	nodetest.Run(t, func(t *testing.T, c *nodetest.Cluster) {
		n := c.StartServer("a")
		attach(t, n).expect("save", bucket(planted), http.StatusOK, "")
		s := attach(t, n) // It has an empty state folder.
		if v, ok := s.Values("storage"); ok || v != nil || s.Status()[0].Connected {
			t.Errorf("without the key: %v, %+v", v, s.Status())
		}
		s.expect("list", nil, http.StatusOK, `"address":"https://a.test"`)
		s.expect("test", nil, http.StatusConflict, "Enter them again")
		s.expect("save", bucket(""), http.StatusBadRequest, "“Key” is required")
		s.expect("save", bucket("entered again"), http.StatusOK, "")
		if !s.has("entered again") || s.Status()[0].Problem != "" {
			t.Errorf("after entering it again: %+v", s.Status())
		}
	})
}

func TestOnlyCurrentServersGetKeys(t *testing.T) {
	nodetest.Run(t, func(t *testing.T, c *nodetest.Cluster) {
		a, removed := attach(t, c.StartServer("a")), c.StartServer("b")
		gpu := attach(t, c.Start("rented", "gpu"))
		c.Until("the GPU machine has joined", func() bool { _, ok := a.node.Core.Machine.Node(gpu.node.Self.ID); return ok })
		for _, action := range []string{"list", "test", "save", "disconnect"} {
			gpu.expect(action, bucket(planted), http.StatusForbidden, "GPU-only")
		}

		var offered atomic.Int64
		peer.Handle(gpu.node.Server, VerbKeys, peer.CoreOnly, func(context.Context, peer.Who, []byte) ([]byte, error) {
			offered.Add(1)
			return nil, nil
		})
		c.Kill("b")
		liar := state.Node{Member: gpu.node.Self, Incarnation: "made-up", Vote: string(consensus.VoteNever)}
		liar.Roles = []cluster.Role{cluster.Queue, cluster.Gateway}
		c.Commit(a.node, &state.LeaveNode{ID: removed.Self.ID}, &state.PutNode{Node: liar})
		a.expect("save", bucket(planted), http.StatusOK, "")
		var keys []byte
		err := gpu.node.Client.Call(t.Context(), a.node.Self.ID, VerbKeys, keys, &keys)
		if _, ok := gpu.Values("storage"); ok || cluster.CodeOf(err) != cluster.Forbidden || offered.Load() > 0 {
			t.Errorf("a GPU machine that is listed as a server: %v; it was offered keys %d times", err, offered.Load())
		}
		if _, err := a.serveKeys(t.Context(), peer.Who{Node: removed.Self.ID, Core: true}, nil); cluster.CodeOf(err) != cluster.Forbidden {
			t.Errorf("a removed server: %v", err)
		}
	})
}

func TestSaveNamesTheServerToUpgrade(t *testing.T) {
	nodetest.Run(t, func(t *testing.T, c *nodetest.Cluster) {
		s := attach(t, c.Start("old", "queue", func(n *node.Node) { n.Self.Level = 12 }))
		c.Until("the workshop exists", func() bool { return s.node.Core.Machine.Level() == 12 })
		s.expect("save", bucket(planted), http.StatusConflict, "Upgrade old")
	})
}

func TestValuesAreAbsentOnAGPUOnlyMachine(t *testing.T) {
	for _, s := range []*Service{nil, New(&node.Node{}, t.TempDir(), slog.New(slog.DiscardHandler))} {
		if v, ok := s.Values("storage"); ok {
			t.Errorf("got %v", v)
		}
	}
}
