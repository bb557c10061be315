package dashboard

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/ahelme/comfyume/agent/internal/dynamicvram"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/policy"
	"github.com/ahelme/comfyume/cluster/status"
)

// head says whose page it is, who leads and what holds for everybody.
func (v *Core) head(s consensus.Status, all []reports.Heard) status.Head {
	set := v.Node.Core.Machine.Settings()
	h := status.Head{
		Node: v.Node.Self.Name, Version: v.Node.Self.Version, Term: s.Term, Voters: s.Voters(), Leader: v.name(s.Leader), Level: v.Node.Core.Machine.Level(),
		Mode: string(cmp.Or(policy.Mode(set.Mode), policy.Default)),
	}
	h.Survives, h.SurvivesSummary = v.survives(s)
	h.ReadOnly, h.ReadOnlySummary = v.readOnly(s)
	if s.Lineage.Cluster != "" && s.Stopped == "" {
		h.Alone = s.Alone
	}
	for _, srv := range s.Servers {
		if srv.Voter && !v.Node.Here(srv.Node) {
			h.Lost = append(h.Lost, v.name(srv.Node))
		}
	}
	h.Address, h.Certificate = address(all, v.Now())
	h.SpareAddress, h.TakenOver = v.Node.SpareAddress(), v.Node.TakenOver()
	if h.TakenOver && h.SpareAddress != "" {
		h.Address, h.Certificate = h.SpareAddress, 0
	}
	zone := v.Node.TimeZone()
	h.TimeZone = zone.Name()
	vram, _ := set.Option(dynamicvram.Key)
	h.DynamicVRAM = vram.Value
	h.Renting = v.Node.Core.Machine.Operations().Renting.Settings.On
	h.Class, h.Doing = classWords(set.Class, zone), string(policy.FreeRun)
	if c := set.Class; c != nil {
		h.Doing, h.Until = cmp.Or(c.Mode, h.Doing), c.Until
	}
	for _, p := range set.Pauses {
		h.Pauses = append(h.Pauses, status.Pause{Scope: string(p.Scope), Actor: p.Actor, Why: p.Why, At: p.At})
		h.Paused = h.Paused || p.Scope == "all"
	}
	for _, r := range all {
		if r.Member.ID == v.Node.Self.ID {
			h.Ready, h.Degraded = r.Health.Ready, r.Health.Degraded
		}
	}
	return h
}

// address is where people come in, and until when its certificate is good: a gateway with
// one is named before others.
func address(all []reports.Heard, now time.Time) (url string, until int64) {
	for _, h := range all {
		if h.Door != "" && now.Sub(h.At) <= reports.Fresh && (url == "" || strings.HasPrefix(h.Door, "https:") && !strings.HasPrefix(url, "https:")) {
			url, until = h.Door, h.DoorUntil
		}
	}
	return url, until
}

// readOnly is why nothing can be changed, for an administrator and for the instructor.
func (v *Core) readOnly(s consensus.Status) (detail, summary string) {
	switch {
	case s.Lineage.Cluster == "":
		return cmp.Or(v.Node.Core.Forming.WaitsFor(), "This machine does not have the workshop data yet."), "This server hasn't joined the workshop yet, so you can't make changes."
	case s.Stopped != "":
		return s.Stopped, "This server can't save changes at the moment. See Needs attention."
	case s.Leader == "":
		return "There is no leader, usually because too few voting servers are responding. You can view everything, but you cannot queue jobs or make changes.",
			"Too few servers are responding. You can view everything, but you can't queue jobs or make changes."
	}
	return "", ""
}

// survives says what the workshop would survive now, for an administrator and for the instructor.
func (v *Core) survives(s consensus.Status) (detail, summary string) {
	var voters, silent, standby []string
	limit := " It can't serve participants: for that, add a standby under Machines."
	for _, srv := range s.Servers {
		away := !v.Node.Here(srv.Node)
		switch {
		case srv.Voter && away:
			silent = append(silent, v.name(srv.Node))
		case srv.Voter:
			voters = append(voters, v.name(srv.Node))
		case v.Node.Core.Membership.Holder(srv.Node) && !away:
			standby = append(standby, v.name(srv.Node))
			if n, _ := v.Node.Core.Machine.Node(srv.Node); n.HasRole(cluster.Gateway) {
				standby[0], limit = n.Name, ""
			}
			if v.Node.IsStandby(srv.Node) {
				limit = " Setup > Machines shows what it could take over."
			}
		}
	}
	switch n := len(voters) + len(silent); {
	case n == 0:
		return "", ""
	case n == 1 && len(silent) == 1:
		return fmt.Sprintf("Only %s can accept changes, and it is not responding; %s.", silent[0], cure.Promote.Say()),
			fmt.Sprintf("The main server, %s, is not responding. Changes are blocked until it returns or another server takes over.", silent[0])
	case n == 1 && len(standby) > 0:
		return fmt.Sprintf("%s is the leader and %s is on standby. The workshop data would survive a crash or power cut. Replicated data would also survive the loss of %s (%s).", voters[0], standby[0], voters[0], cure.Promote.Say()),
			fmt.Sprintf("The workshop is running on %s, and %s keeps a copy of its data.%s", voters[0], standby[0], limit)
	case n == 1:
		detail = fmt.Sprintf("The workshop data is stored on one machine (%s). It would survive a crash or power cut, but not the loss of that machine or its disk.", voters[0])
		return detail, detail
	case n == 2:
		return "There are 2 voting servers, so losing either would block all changes. This is temporary: the workshop automatically adjusts to 1 or 3 voting servers.",
			"Losing either of two servers would block all changes. This clears automatically."
	case len(silent) >= (n+1)/2:
		return fmt.Sprintf("There are %d voting servers, and %s are not responding. Changes are blocked until a majority of the voting servers are online. No saved data has been lost.", n, strings.Join(silent, " and ")),
			"Too few servers are responding, so changes are blocked. No saved data has been lost."
	case len(silent) > 0:
		return fmt.Sprintf("There are %d voting servers, and %s is not responding. The workshop data is safe, but losing another server would block all changes.", n, silent[0]),
			fmt.Sprintf("The server %s is not responding. The workshop data is safe, but losing another server would block all changes.", silent[0])
	}
	return fmt.Sprintf("There are %d voting servers, so the workshop data would survive the loss of any one machine.", len(voters)),
		"The workshop data would survive the loss of any one server."
}
