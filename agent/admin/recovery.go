package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/ahelme/comfyume/agent/backups"
	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/internal/salvage"
	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/state"
)

// verbRecovery passes a recoveryRequest to the server that can read its source. Without a name, it lists the
// sources. The reply is JSON, because a report can be longer than CBOR's limits allow.
const verbRecovery peer.Verb = "recovery"

const recoveryTimeout = time.Hour

type recoveryRequest struct {
	Name   string `json:"name"`             // of an archive or backup
	Server string `json:"server,omitempty"` // from the list; this one by default
	Kit    []byte `json:"kit,omitempty"`    // the recovery kit's bytes, which are only held in memory
	Key    string `json:"key,omitempty"`    // or just its key
	DryRun bool   `json:"dry_run,omitempty"`
	// Dismiss ends the warning without recovering anything.
	Dismiss bool `json:"dismiss,omitempty"`
	salvage.Options
}

type forwardedRecovery struct {
	Request recoveryRequest
	Actor   string
}

// ServeRecovery lets other servers' dashboards use this server's archives.
func (a *API) ServeRecovery() {
	peer.Handle(a.node.Server, verbRecovery, peer.CoreOnly, func(ctx context.Context, _ peer.Who, in forwardedRecovery) ([]byte, error) {
		var reply any
		var err error
		if in.Request.Name == "" {
			reply, err = a.listSources(ctx, false)
		} else {
			reply, err = a.recoverHere(cluster.ActedBy(ctx, in.Actor), in.Request)
		}
		if err != nil {
			return nil, err
		}
		return json.Marshal(reply)
	})
}

func (a *API) askServer(ctx context.Context, id cluster.NodeID, in recoveryRequest, out any) error {
	var raw []byte
	if err := a.node.Client.Call(ctx, id, verbRecovery, forwardedRecovery{in, cluster.Actor(ctx)}, &raw); err != nil {
		return err
	}
	return json.Unmarshal(raw, out)
}

func (a *API) otherServers() []state.Node {
	return slices.DeleteFunc(a.node.Core.Machine.Nodes(), func(n state.Node) bool {
		return !n.Core() || n.Left > 0 || n.ID == a.node.Self.ID || !a.node.Here(n.ID)
	})
}

// leftBehind lists this server's archives with their contents, and the abandoned backups.
func (a *API) leftBehind(ctx context.Context) (LeftBehind, error) { return a.listSources(ctx, true) }

func (a *API) listSources(ctx context.Context, preview bool) (LeftBehind, error) {
	defer a.lockArchives()()
	out := LeftBehind{Schema: 1, Left: []Left{}}
	sources, err := a.sources(ctx, true)
	for _, s := range sources {
		if preview && !s.source.Backup {
			if err := s.readArchive(ctx); err != nil {
				if s.source.Settled {
					continue
				}
				return out, fmt.Errorf("could not read the archive %s: %w", s.source.Name, err)
			}
			s.config.QueueJobs = true
			s.run(ctx, nil)
		}
		out.Left = append(out.Left, s.List())
	}
	return out, err
}

// missingWork lists every online server's unsettled sources. Archives come first, because they need no kit and
// include their backups' work.
func (a *API) missingWork(ctx context.Context) (LeftBehind, error) {
	all, err := a.listSources(ctx, false)
	if err != nil {
		return all, err
	}
	ctx, cancel := context.WithTimeout(ctx, listBackupsTimeout)
	defer cancel()
	for _, n := range a.otherServers() {
		var theirs LeftBehind
		if a.askServer(ctx, n.ID, recoveryRequest{}, &theirs) != nil {
			all.Unanswered = append(all.Unanswered, n.Name)
		}
		all.Left = append(all.Left, theirs.Left...)
	}
	all.Left = slices.DeleteFunc(all.Left, func(l Left) bool { return l.Settled })
	rank := map[bool]int{true: 1}
	slices.SortStableFunc(all.Left, func(a, b Left) int { return cmp.Or(rank[a.Backup]-rank[b.Backup], cmp.Compare(b.Name, a.Name)) })
	all.Left = slices.CompactFunc(all.Left, func(a, b Left) bool { return a.Name == b.Name })
	return all, nil
}

func (a *API) recoverWork(ctx context.Context, in recoveryRequest) (out Left, err error) {
	if in.Name == "" || in.DryRun && in.Dismiss {
		return out, cluster.Errorf(cluster.Invalid, "Choose an archive or backup, and either preview, recover or dismiss it.")
	}
	if in.Server == "" || in.Server == a.node.Self.Name || a.node.Core == nil {
		return a.recoverHere(ctx, in)
	}
	for _, n := range a.otherServers() {
		if n.Name == in.Server {
			err = a.askServer(ctx, n.ID, in, &out)
			return out, err
		}
	}
	return out, cluster.Errorf(cluster.NotFound, "The server %q isn't online. Start it, then try again.", in.Server)
}

type salvageRequest struct {
	Name string `query:"name"`
}

// salvage recovers an archive and queues its unfinished jobs. Unlike recoverWork, it fails if any item does.
func (a *API) salvage(ctx context.Context, in salvageRequest) (Left, error) {
	out, err := a.recoverHere(ctx, recoveryRequest{Name: in.Name, Options: salvage.Options{QueueJobs: true}})
	if err == nil {
		err = out.Report.Err()
	}
	return out, err
}

func (a *API) recoverHere(ctx context.Context, in recoveryRequest) (Left, error) {
	defer a.lockArchives()()
	sources, err := a.sources(ctx, false)
	if err != nil {
		return Left{}, err
	}
	i := slices.IndexFunc(sources, func(s *Salvage) bool { return s.source.Name == in.Name })
	if i < 0 {
		return Left{}, cluster.Errorf(cluster.NotFound, "there is no archive %q on this server; %s", in.Name, cure.SeeSalvage.Say())
	}
	s := sources[i]
	if err := a.openSource(ctx, s, in); err != nil && !in.Dismiss { // An unreadable one can be dismissed.
		return Left{}, err
	}
	if in.DryRun {
		s.run(ctx, nil)
		return s.List(), nil
	}
	if !in.Dismiss {
		writing, cancel := context.WithTimeout(context.WithoutCancel(ctx), recoveryTimeout)
		defer cancel()
		s.run(writing, s.core.Propose.As(cluster.Actor(ctx)))
	}
	if s.report.Err() == nil && ctx.Err() == nil { // The warning stays until someone has received the report.
		if err := s.settle(ctx); err != nil && in.Dismiss {
			return Left{}, err
		} else if err != nil {
			s.report.Failed = append(s.report.Failed, salvage.Item{Kind: "record of this recovery", Note: life.Sentence(err)})
		}
		clear(a.archives.withWork)
		if err := a.reviewArchives(ctx); err != nil {
			a.cfg.Logger.Warn("could not update the warning after a recovery", "err", err)
		}
	}
	return s.List(), nil
}

func (a *API) openSource(ctx context.Context, s *Salvage, in recoveryRequest) error {
	if err := cmp.Or(s.core.Raft.Held(ctx), s.core.CaughtUp(ctx)); err != nil {
		return err
	}
	s.config.Options = in.Options
	s.config.SamePeople = append(in.SamePeople, config.OwnName(cluster.User(a.cfg.AdminUsername))) // That account is created on first use.
	if !s.source.Backup {
		return s.readArchive(ctx)
	}
	b, err := a.ownBackups()
	if err == nil {
		s.config.Other, s.config.InBackup, err = b.OpenHistory(ctx, backups.Asked{Name: in.Name, Key: in.Key}, in.Kit)
	}
	return err
}
