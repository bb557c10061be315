// Package notify tells a person who is not looking what needs them. It promises one message for each cause,
// with its cure, and one when it is over, also across a restart; and that a target which is down delays
// nothing but its own messages. It reads the dashboard's view and touches nothing else, so it works without
// a leader, and no job can notice it.
package notify

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/internal/connections"
	"github.com/ahelme/comfyume/agent/internal/rental/naming"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/folder"
	"github.com/ahelme/comfyume/cluster/status"
)

// Message is what a webhook gets, as JSON.
type Message struct {
	Workshop string       `json:"workshop"` // its web address, else the node's name
	Cause    string       `json:"cause"`    // the same in the message that says it is over
	Over     bool         `json:"over"`
	Level    status.Level `json:"level"`
	Title    string       `json:"title"`
	Text     string       `json:"text"`           // with the cure
	Code     string       `json:"code,omitempty"` // the kind of condition
	Link     string       `json:"link,omitempty"` // the dashboard page with the fix
}

// Notifier is that of one node.
type Notifier struct {
	cfg     *config.Config
	view    func() status.View
	targets []*target
	stored  func() (connections.Values, bool) // the form's values; nil if they don't apply
	others  func() []reports.Heard

	mu       sync.Mutex
	form     *target              // from stored, or nil
	sender   bool                 // see isSender
	released []string             // the names of rented machines that have been given back
	open     map[string]Message   // by cause, without its stage
	changed  map[string]time.Time // since when the view says otherwise
}

// New refuses a target that cannot be read, without repeating it: it may have a password.
func New(cfg *config.Config, view func() status.View) (*Notifier, error) {
	n := &Notifier{cfg: cfg, view: view, open: map[string]Message{}, changed: map[string]time.Time{}}
	for i, to := range cfg.NotifyTo {
		t, err := newTarget(string(to), string(cfg.NotifySecret), cfg.Domain)
		if err != nil {
			return nil, cluster.Errorf(cluster.Invalid, "--notify, address %d: %v", i+1, err)
		}
		n.load(t, string(to))
		n.targets = append(n.targets, t)
	}
	return n, nil
}

// load reads what a target has already been sent.
func (n *Notifier) load(t *target, address string) {
	t.file = filepath.Join(n.cfg.StateDir, fmt.Sprintf("told-%.4x.json", sha256.Sum256([]byte(address))))
	raw, _ := os.ReadFile(t.file)
	if json.Unmarshal(raw, &t.told) != nil || t.told == nil {
		t.told = map[string]Message{}
	}
	maps.Copy(n.open, t.told)
}

// all returns the targets of --notify, or else the form's.
func (n *Notifier) all() []*target {
	if t := n.followForm(); t != nil {
		return []*target{t}
	}
	return n.targets
}

// Run looks and tells until ctx ends.
func (n *Notifier) Run(ctx context.Context) error {
	pace := min(5*time.Second, max(n.cfg.NotifyAfter/2, 10*time.Millisecond))
	var all sync.WaitGroup
	defer all.Wait()
	repeat := func(do func() error) {
		for pause := pace; ; {
			select {
			case <-ctx.Done():
				return
			case <-time.After(pause):
			}
			if pause = min(2*pause, 5*time.Minute); do() == nil {
				pause = pace
			}
		}
	}
	for _, t := range n.targets {
		all.Go(func() { repeat(func() error { return n.tell(ctx, t) }) })
	}
	all.Go(func() {
		repeat(func() error {
			if t := n.followForm(); t != nil {
				return n.tell(ctx, t)
			}
			return nil
		})
	})
	repeat(func() error {
		if len(n.all()) > 0 {
			n.look(n.view())
		}
		return nil
	})
	return nil
}

// look opens the causes that have lasted, and closes those that have been gone as long.
func (n *Notifier) look(v status.View) {
	n.mu.Lock()
	defer n.mu.Unlock()
	now, changed := map[string]Message{}, map[string]time.Time{}
	for i, p := range slices.Concat(v.Unlisted, v.Attention) {
		key, _, _ := strings.Cut(p.Cause, "#")
		send := i >= len(v.Unlisted)
		if key == status.NoGPU { // as it is every night
			send = v.Counts.Waiting > 0
		}
		if _, open := n.open[key]; key != "" && (send || open) {
			now[key] = newMessage(v.Head, v.MachineNames, p)
		}
	}
	for _, key := range slices.AppendSeq(slices.Collect(maps.Keys(now)), maps.Keys(n.open)) {
		m, is := now[key]
		if m.Cause == n.open[key].Cause || !is && unseen(v, key) {
			continue
		}
		if since := cmp.Or(n.changed[key], time.Now()); time.Since(since) < n.cfg.NotifyAfter {
			changed[key] = since
		} else if is {
			n.open[key] = m
		} else {
			delete(n.open, key)
		}
	}
	n.changed, n.sender = changed, n.isSender(v)
	n.released = nil
	for _, m := range v.Machines {
		if m.Rental != nil && !m.Rental.Active {
			n.released = append(n.released, m.Name)
		}
	}
}

// closingMessage says that a problem is over. One that only went away with its machine wasn't resolved.
func closingMessage(m Message, released []string) Message {
	title, text := "Resolved: "+m.Title, "This problem has been resolved: "+m.Title+"."
	if _, machine, _ := strings.Cut(m.Cause, "@"); slices.Contains(released, machine) || m.Code == condition.RentalFailed.Code {
		title, text = "Closed: "+m.Title, "The machine is gone, and this problem is no longer listed: "+m.Title+"."
	}
	return Message{Workshop: m.Workshop, Cause: m.Cause, Code: m.Code, Over: true, Level: status.OK, Title: title, Text: text}
}

// newMessage puts the instructor's text and a link to the fix before the administrator's details.
func newMessage(h status.Head, names map[string]string, p status.Problem) Message {
	m := Message{Workshop: cmp.Or(h.Address, h.Node), Cause: p.Cause, Level: p.Level, Title: naming.Apply(names, p.Short), Code: p.Code}
	details := strings.TrimSpace(p.What + "\n\n" + p.Cure)
	paragraphs := []string{cmp.Or(naming.Apply(names, strings.TrimSpace(p.Summary+" "+p.Advice)), details)}
	if h.Address != "" {
		// Needs attention, on the Machines page, has every button that isn't a link to another page.
		// With ?tab, the dashboard loads first and remembers the page during sign-in.
		m.Link = strings.TrimSuffix(h.Address, "/") + "/admin/?tab#" + cmp.Or(p.Button.Page, "attention")
		paragraphs = append(paragraphs, cmp.Or(p.Button.Label, "Dashboard")+": "+m.Link)
	}
	if p.Summary != "" && (p.What != p.Summary || p.Cure != p.Advice) {
		paragraphs = append(paragraphs, "For an administrator: "+details)
	}
	m.Text = strings.Join(paragraphs, "\n\n")
	return m
}

// unseen reports whether who would know of a cause is silent: then it is not known to be over.
func unseen(v status.View, cause string) bool {
	kind, node, _ := strings.Cut(cause, "@")
	if kind == "backup" && slices.ContainsFunc(v.Attention, func(p status.Problem) bool { return p.Cause == "backups-stopped" }) {
		return true
	}
	return v.Head.Leader == "" || slices.ContainsFunc(v.Nodes, func(n status.Node) bool { return n.Name == node && n.State != reports.StateAlive })
}

// tell brings a target up to date.
func (n *Notifier) tell(ctx context.Context, t *target) error {
	n.mu.Lock()
	due, standby, released := maps.Clone(n.open), t == n.form && !n.sender, n.released
	n.mu.Unlock()
	for key, m := range t.told {
		if is, open := due[key]; !open {
			due[key] = closingMessage(m, released)
		} else if is.Cause == m.Cause {
			delete(due, key)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(due)) {
		if standby && !due[key].Over { // A former sender still resolves its own messages.
			continue
		}
		if err := t.send(ctx, due[key]); err != nil {
			return err
		}
		if t.told[key] = due[key]; due[key].Over {
			delete(t.told, key)
		}
		raw, _ := json.Marshal(t.told)
		_ = folder.Write(t.file, raw) // on a full disk it is said again after a restart
	}
	return nil
}

// Test sends each target a message now, and names them.
func (n *Notifier) Test(ctx context.Context, _ struct{}) (sent struct {
	To []string `json:"to"`
}, err error,
) {
	targets := n.all()
	if len(targets) == 0 {
		return sent, cluster.Errorf(cluster.Conflict, "Notifications are not set up on this machine. Set them up on the Connections page, or restart the agent with --notify.")
	}
	for _, t := range targets {
		sent.To = append(sent.To, t.name)
		_ = t.send(ctx, n.testMessage()) // see Err
	}
	return sent, n.Err()
}

func (n *Notifier) testMessage() Message {
	head := n.view().Head
	return Message{Workshop: cmp.Or(head.Address, head.Node), Cause: "test", Level: status.OK, Title: "Test", Text: "This is a test. Workshop notifications will be sent here."}
}

// Err says which targets did not take their last message.
func (n *Notifier) Err() error {
	var all []string
	for _, t := range n.all() {
		if why := t.failed.Load(); why != nil {
			all = append(all, t.name+": "+*why)
		}
	}
	if all == nil {
		return nil
	}
	return cluster.Errorf(cluster.Unavailable, "cannot deliver notifications to %s", strings.Join(all, "; "))
}
