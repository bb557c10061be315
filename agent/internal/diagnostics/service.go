package diagnostics

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/gpus"
	"github.com/ahelme/comfyume/agent/internal/api"
	"github.com/ahelme/comfyume/agent/internal/connections"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/agent/operator"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/ui"
)

const verbReport peer.Verb = "diagnostics"

const (
	askTimeout   = 10 * time.Second
	refreshEvery = time.Minute
	maxKept      = 6
)

// Sources are the parts of a running agent that a Service reads.
type Sources struct {
	Node        *node.Node
	SiteToken   string
	Dashboard   ui.Source
	Checkup     func(context.Context) status.Checkup
	Fleet       *atomic.Pointer[gpus.Fleet] // empty unless the gpu role is running
	Operator    *operator.Operator
	Connections *connections.Service
}

// Service records what a diagnostic file needs while the agent runs, and builds the file.
type Service struct {
	// Verda must be the transport of the agent's Verda client.
	Verda VerdaRecorder

	cfg     *config.Config
	log     *Log
	node    *node.Node // nil until Attach
	from    Sources
	events  eventLog
	refresh chan string // names of machines that are running a check job

	building sync.Mutex // one file at a time bounds the memory

	mu   sync.Mutex
	kept []Machine // the last reports of GPU machines that may be deleted soon, oldest first
}

// New returns a service that continues the log which the agent's last run saved.
func New(cfg *config.Config, log *Log) *Service {
	if saved, err := load(cfg.StateDir); err == nil {
		log.restore(saved.Log)
	}
	return &Service{cfg: cfg, log: log, refresh: make(chan string, 16)}
}

// Attach lets servers ask for this machine's report, and returns the dashboard's operation.
func (s *Service) Attach(from Sources) api.Table {
	s.node, s.from = from.Node, from
	peer.Handle(s.node.Server, verbReport, peer.CoreOnly, func(context.Context, peer.Who, struct{}) ([]byte, error) {
		r, err := s.ownReport(s.localScrubber())
		if err != nil {
			return nil, err
		}
		return json.Marshal(r)
	})
	return api.Table{api.Op("diagnostics.get", "GET /api/diagnostics", api.Machines, api.Get(s.build), "Get the diagnostic file.")}
}

// report is one machine's contribution. Only the machine itself knows all of its secrets, so it
// scrubs the report before sending it.
type report struct {
	Machine Machine
	Verda   []Reply
	Events  []jobEvents
}

func (s *Service) localScrubber() *scrubber {
	var scrub scrubber
	scrub.addSettings(s.cfg)
	scrub.addSecret(s.from.SiteToken)
	if s.from.Connections != nil {
		for _, secret := range s.from.Connections.Secrets() {
			scrub.addSecret(secret)
		}
	}
	return &scrub
}

// fullScrubber also knows the workshop's people and files, as far as this machine does. It
// also works if the node failed to start.
func (s *Service) fullScrubber(templates []status.Template) *scrubber {
	scrub := s.localScrubber()
	if s.node == nil {
		return scrub
	}
	for _, t := range templates {
		scrub.addPublic(t.Name)
	}
	if s.node.Core != nil {
		scrub.addWorkshop(s.node.Core.Machine)
		return scrub
	}
	view, _, _ := s.node.GPUOnly.Last()
	for _, p := range view.People {
		scrub.addPerson(p.Name, "")
	}
	return scrub
}

func (s *Service) ownMachine(scrub *scrubber) (Machine, error) {
	m := describeMachine("this machine", s.cfg.Version, s.cfg)
	m.Log, _ = s.log.recent()
	if s.node != nil {
		m.Name = s.node.Self.Name
		m.addGPUs(s.from.Fleet.Load())
		m.addReport(s.from.Operator.LastReport())
	}
	m.fit()
	return scrubbed(scrub, m)
}

func (s *Service) ownReport(scrub *scrubber) (r report, err error) {
	if r.Machine, err = s.ownMachine(scrub); err != nil {
		return r, err
	}
	if r.Verda, err = scrubReplies(scrub, s.Verda.replies()); err != nil {
		return r, err
	}
	r.Events = s.events.all()
	return r, nil
}

// scrubReplies leaves Verda's catalogue alone, which a name such as Fin would otherwise corrupt.
func scrubReplies(scrub *scrubber, replies []Reply) (_ []Reply, err error) {
	for i, r := range replies {
		if r.isPublic() {
			continue
		}
		if replies[i], err = scrubbed(scrub, r); err != nil {
			return nil, err
		}
	}
	return replies, nil
}

// ask fetches another machine's report. A GPU-only machine can only report on itself.
func (s *Service) ask(ctx context.Context, n status.Node) (r report, err error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	var raw []byte
	if err := s.node.Client.Call(ctx, n.ID, verbReport, struct{}{}, &raw); err != nil {
		return r, err
	}
	isServer := n.Part != ""
	if !isServer && len(raw) > 2*maxMachineBytes {
		return r, cluster.Errorf(cluster.TooLarge, "the report is too large")
	}
	if err := json.Unmarshal(raw, &r); err != nil {
		return report{}, fmt.Errorf("read the report: %w", err)
	}
	if !isServer {
		r = report{Machine: r.Machine}
	}
	r.Machine.fit()
	r.Machine.Name = n.Name
	return r, nil
}

// Run saves this machine's report after new warnings, and keeps the reports of machines that may be
// deleted before anyone asks for a file.
func (s *Service) Run(ctx context.Context) error {
	tick := time.NewTicker(refreshEvery)
	defer tick.Stop()
	for saved := 0; ; {
		select {
		case <-ctx.Done():
			return nil
		case name := <-s.refresh:
			s.keep(ctx, name)
		case <-tick.C:
			if _, warnings := s.log.recent(); warnings != saved && s.Save() == nil {
				saved = warnings
			}
			if core := s.node.Core; core != nil && core.Raft.Leads() {
				for _, r := range core.Machine.Operations().Renting.Machines {
					if r.Joined != 0 && r.Released == 0 {
						s.keep(ctx, r.Name)
					}
				}
			}
		}
	}
}

func (s *Service) keep(ctx context.Context, name string) {
	nodes := s.from.Dashboard.View().Nodes
	i := slices.IndexFunc(nodes, func(n status.Node) bool {
		return n.Part == "" && isOnline(n) && strings.TrimPrefix(n.Name, "comfyume-") == strings.TrimPrefix(name, "comfyume-")
	})
	if i < 0 {
		return
	}
	r, err := s.ask(ctx, nodes[i])
	if err != nil {
		return // an earlier report is better than none
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.kept = slices.DeleteFunc(s.kept, func(m Machine) bool { return m.Name == r.Machine.Name })
	s.kept = newest(append(s.kept, r.Machine), maxKept)
}
