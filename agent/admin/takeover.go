package admin

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/agent/internal/publicaddress"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/consensus"
)

// previewTakeover is the dashboard's forecast. Unlike the raft commands, it picks the verb itself, and
// also asks the usual address: a server that is cut off from the tailnet may still be teaching.
func (a *API) previewTakeover(ctx context.Context) (Forecast, error) {
	c, err := a.core()
	if err != nil {
		return Forecast{}, err
	}
	verb := "promote"
	if slices.ContainsFunc(c.Raft.Status().Servers, func(v consensus.Server) bool { return v.Voter && v.Node == a.node.Self.ID }) {
		verb = "recover"
	}
	found, detail := publicaddress.Absent, ""
	if c.Raft.Leader() == "" && (a.cfg.Standby() || !a.cfg.Has(cluster.Gateway)) {
		found, detail = a.Address.Check(ctx, a.node.UsualAddress())
	}
	f := a.Foresee(ctx, c, verb) // after the slow check, in case the leader has returned
	switch {
	case !f.Allowed:
		return f, nil
	case found == publicaddress.Serving:
		return Forecast{Verb: verb, Text: fmt.Sprintf("%s, so the class can continue there. Check the Tailscale connection between %s and the main server.", detail, a.node.Self.Name)}, nil
	case found == publicaddress.Unknown:
		f.Unconfirmed = detail
	}
	f.Risks = a.takeoverRisks()
	return f, nil
}

func (a *API) takeoverRisks() (risks []string) {
	c, name := a.node.Core, a.node.Self.Name
	if _, lastChange := c.Machine.Applied(); lastChange > 0 {
		at := c.Machine.TimeZone().Stamp(time.UnixMilli(lastChange), "2 January, 15:04")
		risks = append(risks, fmt.Sprintf("%s has the workshop's data up to %s.", name, at))
	}
	risks = append(risks, "Changes that never reached this machine will be missing. If the main server returns, you can recover that work.")
	if a.currentBackups() == nil {
		risks = append(risks, name+" shares no backups with the main server. If that server returns while "+name+" is offline, it will continue from its old data.")
	}
	if !a.cfg.Has(cluster.Gateway) {
		risks = append(risks, name+" can't serve participants, so they will need another server to connect to.")
	}
	if c.Mirror == nil {
		risks = append(risks, name+" has no copy of the uploads and takes.")
	} else if n := c.Mirror.Missing(); n > 0 {
		risks = append(risks, fmt.Sprintf("%s is missing %s, which only the main server or a backup can bring back.", name, english.Plural(n, "file", "")))
	}
	return risks
}

func (a *API) takeOver(ctx context.Context) (Forecast, error) {
	a.taking.Lock()
	defer a.taking.Unlock()
	f, err := a.previewTakeover(ctx)
	if err != nil {
		return f, err
	}
	return a.lead(ctx, f)
}

// continueHere starts a generation after the one that superseded this server.
func (a *API) continueHere(ctx context.Context) (Forecast, error) {
	a.taking.Lock()
	defer a.taking.Unlock()
	if len(a.guard.Problems()) == 0 {
		return Forecast{}, cluster.Errorf(cluster.Conflict, "%s isn't waiting for another server. If the warning is still shown, open the leader's own dashboard.", a.node.Self.Name)
	}
	return a.lead(ctx, Forecast{Verb: "recover", Allowed: true})
}

// newerBackup returns Forecast.NewerBackup. A server that has just started may still be opening its backups.
func (a *API) newerBackup(ctx context.Context) string {
	const openingTime = 3 * time.Second
	for a.manager != nil && a.currentBackups() == nil && len(a.manager.Vaults()) > 0 && time.Since(a.node.Started()) < openingTime {
		time.Sleep(50 * time.Millisecond)
	}
	if b := a.currentBackups(); b != nil {
		return b.TakeoverRisk(ctx)
	}
	return ""
}
