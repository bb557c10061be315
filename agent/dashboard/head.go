package dashboard

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/ahelme/comfyume/agent/reports"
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
		Mode: string(cmp.Or(policy.Mode(set.Mode), policy.Default)), Survives: v.survives(s), ReadOnly: v.readOnly(s),
	}
	if s.Lineage.Cluster != "" && s.Stopped == "" {
		h.Alone = s.Alone
	}
	for _, srv := range s.Servers {
		if srv.Voter && !v.Node.Here(srv.Node) {
			h.Lost = append(h.Lost, v.name(srv.Node))
		}
	}
	h.Address, h.Certificate = address(all, v.Now())
	zone := v.Node.TimeZone()
	h.TimeZone = zone.Name()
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

// readOnly is why nothing can be changed, in a sentence.
func (v *Core) readOnly(s consensus.Status) string {
	switch {
	case s.Lineage.Cluster == "":
		return cmp.Or(v.Node.Core.Forming.WaitsFor(), "This node does not hold the workshop data yet.")
	case s.Stopped != "":
		return s.Stopped
	case s.Leader == "":
		return "There is no leader, so nothing can be queued or changed: too few of the nodes that vote answer. Everything can be read."
	}
	return ""
}

// survives says what the workshop would survive now.
func (v *Core) survives(s consensus.Status) string {
	var voters, silent, standby []string
	for _, srv := range s.Servers {
		away := !v.Node.Here(srv.Node)
		switch {
		case srv.Voter && away:
			silent = append(silent, v.name(srv.Node))
		case srv.Voter:
			voters = append(voters, v.name(srv.Node))
		case v.Node.Core.Membership.Holder(srv.Node) && !away:
			standby = append(standby, v.name(srv.Node))
		}
	}
	switch n := len(voters) + len(silent); {
	case n == 0:
		return ""
	case n == 1 && len(silent) == 1:
		return fmt.Sprintf("Only %s can accept changes, and it does not answer; %s.", silent[0], cure.Promote.Say())
	case n == 1 && len(standby) > 0:
		return fmt.Sprintf("%s votes, %s stands by: the workshop data survives any crash or power cut, and the loss of %s's machine for all that was acknowledged with two copies (%s).", voters[0], standby[0], voters[0], cure.Promote.Say())
	case n == 1:
		return fmt.Sprintf("One machine (%s) holds the workshop data: it survives any crash or power cut as long as that machine's disk works, but not the loss of the machine.", voters[0])
	case n == 2:
		return "Two nodes vote: losing either stops all changes. This lasts for a moment only; it becomes one or three by itself."
	case len(silent) >= (n+1)/2:
		return fmt.Sprintf("%d nodes vote and %s do not answer: nothing can be changed until one of them is back, and nothing that was accepted is lost.", n, strings.Join(silent, " and "))
	case len(silent) > 0:
		return fmt.Sprintf("%d nodes vote and %s does not answer: the workshop data is safe, but one more loss stops all changes.", n, silent[0])
	}
	return fmt.Sprintf("%d nodes vote: the workshop data survives the loss of any one machine.", len(voters))
}
