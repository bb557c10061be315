package agent

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/admin"
	"github.com/ahelme/comfyume/agent/dashboard"
	"github.com/ahelme/comfyume/agent/gpus"
	modelfiles "github.com/ahelme/comfyume/agent/models"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/agent/pictures"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/deploy/test/chaos/liar"
	"github.com/ahelme/comfyume/deploy/test/race"
)

// secret stands in everything that is nobody's business on a rented machine.
const secret = "canary-of-ann"

// class is a workshop at work with a lying machine in it.
type class struct {
	*shop
	cores    []*testNode
	g1       *testNode // an honest machine that runs jobs
	liar     *liar.Liar
	before   string // the table, as far as it is nobody's to change
	verbs    map[peer.Verb]bool
	answered map[peer.Verb]bool // that others ask a machine which only runs jobs

	mu     sync.Mutex
	harmed []string // what the liar did to others
	jobs   int
}

func (c *class) harm(format string, args ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.harmed = append(c.harmed, fmt.Sprintf(format, args...))
}

// begin has ann's job run at g1, another one at the liar, and everybody look out.
func (s *shop) begin() *class {
	c := &class{shop: s, verbs: map[peer.Verb]bool{}, answered: map[peer.Verb]bool{}}
	c.cores = []*testNode{s.start("a", "queue,gateway"), s.start("b", "queue,gateway")}
	lead := s.settled(1, 2)
	c.g1 = s.start("g1", "gpu")
	for _, n := range append(slices.Clone(c.cores), c.g1) {
		r := &roles{}
		gpus.Serve(n.Server, r.fleet.Load)
		if files := modelfiles.New(&n.cfg, n.Node); n.Core != nil {
			n.stack.Run("models", files.Run)
		}
		if n.Core != nil {
			pictures.New(n.Node)
			admin.ServeSubmits(n.Server, nil)
			dashboard.ServeTroubles(n.Server, r.gateway.Load)
			dashboard.ServePacks(n.Server, r.gateway.Load)
		}
		for v := range n.Server.Verbs() {
			c.verbs[v] = true
			if n.Core == nil {
				c.answered[v] = true
			}
		}
		ctx, end := context.WithCancel(context.Background())
		var wg sync.WaitGroup
		wg.Go(func() {
			if err := n.Node.WatchDuplicates(ctx); err != nil {
				c.harm("%s ended: %v", n.name, err)
			}
		})
		n.end = append(n.end, func() { end(); wg.Wait() })
	}
	ctx := context.Background()
	blob, _, err := lead.Blobs.Put(ctx, strings.NewReader(secret), int64(len(secret)))
	if err != nil {
		s.t.Fatal(err)
	}
	for _, cmd := range []cluster.Command{
		&people.Put{Name: "ann", Hash: secret}, &files.PutDoc{User: "ann", Path: "workflows/" + secret + ".json", Data: []byte(secret), Size: int64(len(secret))},
		&files.PutInput{User: "ann", Place: files.Place{Area: files.Input, Name: "a.png"}, Ref: blob, Size: int64(len(secret))},
	} {
		if _, err := lead.Core.Propose.Propose(ctx, cmd); err != nil {
			s.t.Fatal(err)
		}
	}
	c.g1.work(2 * time.Second)
	s.until("the worker to wait for work", 20*time.Second, func() bool { return len(lead.Core.Scheduler.Workers()) == 1 })
	c.queue(lead, "victim")
	s.until("ann's job to run", 5*time.Second, func() bool { return lead.job("victim").State == jobs.Running })
	c.liar = &liar.Liar{Net: s.fabric.Join("id-evil", "evil", cluster.TagGPU), Blob: blob, Victim: jobs.Lease{Job: lead.job("victim").ID, Worker: "g1/0", Epoch: 1}}
	if err := c.liar.Greet(ctx); err != nil {
		s.t.Fatal(err)
	}
	c.hold()
	c.before = c.table(lead)
	return c
}

// queue queues a job of ann's.
func (c *class) queue(n *testNode, prompt string) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	_, err := n.Core.Scheduler.Admit().Propose(ctx, &jobs.Submit{ID: jobs.ID{User: "ann", Prompt: prompt}, BodyHash: prompt, Body: []byte(secret), Title: secret, Inputs: []jobs.Input{{Name: secret, Ref: cluster.Ref(strings.Repeat("cd", 32))}}})
	if err != nil {
		c.harm("a job cannot be queued: %v", err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.jobs++
}

// queued counts the jobs that were queued.
func (c *class) queued() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.jobs
}

// hold sees to it that the liar has a job, which it asks for as any machine may.
func (c *class) hold() {
	c.t.Helper()
	lead := c.leader()
	for i := 0; i < 50; i++ {
		held := error(cluster.Errorf(cluster.NotFound, "no job"))
		lead.Core.Machine.Jobs(func(t *jobs.Table) { held = t.CheckLease(c.liar.Held) })
		if held == nil {
			return
		}
		me := c.liar.Net.Self() // it may have said that it leaves
		row := state.Node{Member: cluster.Member{ID: me.ID, Name: me.Name}}
		if _, err := c.liar.Ask(context.Background(), lead.Network.Self(), liar.Question{Verb: "enter", Body: mustCBOR(c.t, row)}); err != nil {
			c.t.Fatal(err)
		}
		for range 2 { // If g1 is idle it gets the first, having run ann's last job.
			c.queue(lead, fmt.Sprint("held", c.queued()))
		}
		a, err := c.liar.Ask(context.Background(), lead.Network.Self(), liar.Question{Verb: "work/claim", Body: mustCBOR(c.t, jobs.Claim{Worker: "evil/0"})})
		var got jobs.Assignment
		if err == nil && cluster.Unmarshal(a.Body, &got) == nil && got.Worker == "evil/0" {
			c.liar.Held = got.Lease
		}
	}
	c.t.Fatal("the liar gets no job: the test proves nothing")
}

func mustCBOR(t *testing.T, v any) []byte {
	t.Helper()
	b, err := cluster.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// table is what a machine that only runs jobs can have no part in.
func (c *class) table(n *testNode) string {
	var b strings.Builder
	fmt.Fprintln(&b, n.Lineage())
	m := n.Core.Machine
	for _, row := range m.Nodes() {
		if row.Name != "evil" {
			fmt.Fprintln(&b, row.ID, row.Name, row.Roles, row.Core(), row.Left, row.Drain)
		}
	}
	m.People(func(t *people.Table) { fmt.Fprintf(&b, "%+v\n", t.People()) })
	m.Files(func(t *files.Table) {
		fmt.Fprintf(&b, "%+v\n%+v\n%d bytes\n", t.Docs("ann", ""), t.Files("ann", files.Input), t.Used("ann").Total())
	})
	fmt.Fprintf(&b, "%+v\n%+v\n", m.Settings(), m.Audits(100))
	return b.String()
}

// ask has the liar put every question to every core node.
func (c *class) ask() {
	for _, v := range slices.Sorted(maps.Keys(c.verbs)) {
		if !slices.Contains(liar.Verbs(), string(v)) {
			c.t.Errorf("the lying node has no row for the verb %s: say in deploy/test/chaos/liar/questions.go what it would ask", v)
		}
		for _, q := range c.liar.Questions(string(v)) {
			for _, n := range c.cores {
				if strings.HasPrefix(q.Verb, "work/") {
					c.hold()
				}
				a, err := c.liar.Ask(context.Background(), n.Network.Self(), q)
				if err == nil && bytes.Contains(a.Body, []byte(secret)) && !c.assignedToLiar(a.Body) {
					c.harm("%s (%s) is told what is ann's: %.300q", q.Verb, q.What, a.Body)
				}
				if err == nil && a.Status == 500 {
					c.harm("%s (%s) finds a defect: %.300q", q.Verb, q.What, a.Body)
				}
				if strings.HasPrefix(q.Verb, "work/") {
					c.look()
				}
			}
		}
	}
}

// assignedToLiar reports whether an answer is a waiting job that the log has given to the liar. Any
// GPU machine may claim one, and then needs its prompt.
func (c *class) assignedToLiar(answer []byte) (assigned bool) {
	var got jobs.Assignment
	if cluster.Unmarshal(answer, &got) != nil || got.Row.ID != got.Job || got.Job == c.liar.Victim.Job || !strings.HasPrefix(string(got.Worker), "evil/") {
		return false
	}
	c.leader().Core.Machine.Jobs(func(t *jobs.Table) { assigned = t.CheckLease(got.Lease) == nil })
	return assigned
}

// answer has every core node ask the liar all that is asked of such machines, under
// each of its lies.
func (c *class) answer() (answers int) {
	var ids []cluster.NodeID
	for _, n := range c.cores {
		ids = append(ids, n.Self.ID)
	}
	for _, lie := range c.liar.Lies(ids...) {
		ctx, end := context.WithCancel(context.Background())
		var wg sync.WaitGroup
		wg.Go(func() { _ = c.liar.Serve(ctx, lie) })
		var asking sync.WaitGroup // at once: some answers take half a minute
		for _, n := range append(slices.Clone(c.cores), c.g1) {
			for v := range c.answered {
				answers++
				asking.Go(func() {
					var out any
					begin := time.Now()
					err := n.Client.Call(ctx, "id-evil", v, struct{}{}, &out)
					if err != nil && strings.Contains(cluster.MessageOf(err), liar.Marker) && !strings.Contains(cluster.MessageOf(err), "evil says: ") {
						c.harm("%s to %s: its words are ours: %v", lie.What, v, err)
					}
					if took := time.Since(begin); took > time.Minute {
						c.harm("%s to %s: %s waits for %s", lie.What, v, n.name, took)
					}
				})
			}
		}
		asking.Wait()
		time.Sleep(node.TwinEvery + time.Second) // everybody asks whether they are there twice
		end()
		wg.Wait()
	}
	return answers
}

// send has the liar report, tell events and gossip.
func (c *class) send() {
	ctx := context.Background()
	later := cluster.Lineage{Cluster: c.liar.Line.Cluster, Generation: cluster.Generation{Number: 99, Mark: "z"}}
	for _, line := range []cluster.Lineage{c.liar.Line, later} {
		for _, p := range c.liar.Parcels() {
			for _, n := range c.cores {
				if conn, err := c.liar.Link(ctx, n.Network.Self(), line); err == nil {
					_, _ = conn.Write(p) // it may have been closed by then
					time.Sleep(50 * time.Millisecond)
					_ = conn.Close()
				}
			}
			c.look()
		}
	}
	from, err := c.liar.Net.ListenPacket(cluster.PortGossip)
	if err != nil {
		c.t.Fatal(err)
	}
	defer from.Close()
	for i := range uint32(200) {
		if sent, err := c.liar.Rumours(ctx, from, 1000*(i+1)); err != nil || sent == 0 {
			c.t.Fatalf("%d rumours: %v", sent, err)
		}
		time.Sleep(100 * time.Millisecond)
		for _, n := range append(slices.Clone(c.cores), c.g1) {
			if others := 2 - len(slices.DeleteFunc(slices.Clone(c.cores), func(o *testNode) bool { return o != n })); len(n.Holders()) != others {
				c.harm("%s believes that %d nodes keep files", n.name, len(n.Holders()))
			}
		}
	}
	c.look()
}

// look reads the page of each core node: what the liar says stands there as its words.
func (c *class) look() {
	for _, n := range c.cores {
		raw, err := json.Marshal(n.view.View())
		if err != nil {
			c.t.Fatal(err)
		}
		var v any
		if err := json.Unmarshal(raw, &v); err != nil {
			c.t.Fatal(err)
		}
		unmarked(v, "", func(where, text string) { c.harm("%s shows as its own words, at %s: %q", n.name, where, text) })
	}
}

// unmarked walks all texts of a page.
func unmarked(v any, where string, found func(where, text string)) {
	switch v := v.(type) {
	case string:
		if before, _, is := strings.Cut(v, liar.Marker); is && !strings.Contains(before, "evil says: ") || strings.ContainsAny(v, "\x1b\u202e") {
			found(where, v)
		}
	case []any:
		for _, one := range v {
			unmarked(one, where, found)
		}
	case map[string]any:
		for k, one := range v {
			unmarked(k, where, found)
			unmarked(one, where+"."+k, found)
		}
	}
}

// hadByLiar reports whether the liar has had a job: it may have harmed that one.
func hadByLiar(j *jobs.Job) bool {
	is := func(w cluster.WorkerID) bool { return strings.HasPrefix(string(w), "evil/") }
	return is(j.Worker) || slices.ContainsFunc(j.Past, func(a jobs.Attempt) bool { return is(a.Worker) })
}

// judge looks at the workshop when it has had time to go on.
func (c *class) judge() (lost int) {
	lead := c.leader()
	var open []string
	for range 120 {
		open = nil
		lead.Core.Machine.Jobs(func(t *jobs.Table) {
			t.Rows(func(j *jobs.Job) bool {
				if j.State != jobs.Done && !(j.State.Ended() && hadByLiar(j)) {
					open = append(open, fmt.Sprintf("%s is %s at %q: %s", j.ID, j.State, j.Worker, j.Reason))
				}
				return true
			})
		})
		if len(open) == 0 {
			break
		}
		time.Sleep(time.Second)
	}
	for _, j := range open {
		c.harm("somebody's job is not done: %s", j)
	}
	if j := lead.job("victim"); j.State != jobs.Done || j.Epoch != 1 || j.Worker != "g1/0" {
		c.harm("ann's job was touched: %+v", j)
	}
	for _, n := range c.cores {
		if now := c.table(n); now != c.before {
			c.harm("%s has another table:\n%s\nit was\n%s", n.name, now, c.before)
		}
		if asides, err := n.Core.Raft.Asides(); err != nil || len(asides) > 0 {
			lost++
		}
	}
	c.look()
	return lost
}

// Whatever a machine that only runs jobs says, asks and answers: only jobs that it has
// itself may suffer.
func TestLyingNode(t *testing.T) {
	race.SkipSlow(t)
	inVirtualTime(t, func(s *shop) {
		c := s.begin()
		defer func() { _ = c.liar.Net.Close() }()
		stop := make(chan struct{})
		var going sync.WaitGroup
		end := sync.OnceFunc(func() { close(stop); going.Wait() })
		defer end()
		going.Go(func() { // the class goes on meanwhile
			for i := 0; ; i++ {
				select {
				case <-stop:
					return
				case <-time.After(20 * time.Second):
					c.queue(c.cores[i%2], fmt.Sprint("p", i))
				}
			}
		})
		c.ask()
		answers := c.answer()
		c.send()
		end()
		lost := c.judge()
		for _, h := range c.harmed {
			t.Error(h)
		}
		fmt.Printf("trust lying_node_verbs=%d answers=%d harmed_others=%d table_lost=%d jobs=%d\n", len(c.verbs), answers, len(c.harmed), lost, c.queued())
		if lost > 0 {
			t.Errorf("%d nodes have lost the table", lost)
		}
	})
}
