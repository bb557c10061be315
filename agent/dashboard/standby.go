package dashboard

import (
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/status"
)

const (
	// standbyOverhead allows for the frontend, the binaries and the workshop data.
	standbyOverhead = 2e9
	// A standby is normally this many changes or files behind during a class.
	usualLag = 20
)

// addStandbys describes each standby. Its problems only affect readiness, so a sleeping laptop raises no alarm.
func (v *Core) addStandbys(out *status.View, log consensus.Status, all []reports.Heard) {
	for _, n := range out.Nodes {
		if !n.Standby {
			continue
		}
		row := status.StandbyServer{Node: n.ID, Name: n.Name, Seen: n.Seen, SpareOn: v.Node.SpareAllowed(), SpareAddress: v.Node.SpareAddressOf(n.ID)}
		measureStandby(&row, out, all)
		for _, server := range log.Servers {
			if server.Node == n.ID && row.Online && server.Index > 0 && server.Index+usualLag < log.Last {
				row.ChangesBehind = log.Last - server.Index
			}
		}
		row.Summary = standbySummary(row, n.Leader)
		if len(out.Backups) > 0 && !slices.ContainsFunc(out.Backups, func(b status.Backup) bool { return b.Node == n.Name || strings.Contains(b.Place, "://") }) {
			row.Summary += " Backups to the server's folder stop while that server is down."
		}
		out.Standbys = append(out.Standbys, row)
		args := condition.Args{Node: n.Name}
		if !row.Online {
			out.Readiness = append(out.Readiness, condition.StandbyOffline.New(args))
			continue
		}
		if !n.Leader && (len(row.Lacks) > 0 || isCopying(row)) {
			out.Readiness = append(out.Readiness, condition.StandbyIncomplete.New(condition.Args{Node: n.Name, Detail: n.Name + ": " + strings.Join(append([]string{row.Summary}, row.Lacks...), " ")}))
		}
		if args.Detail = row.SpareProblem; args.Detail != "" && n.Leader {
			out.Attention = append(out.Attention, condition.SpareAddressFailing.New(args))
		} else if args.Detail != "" {
			out.Readiness = append(out.Readiness, condition.SpareAddressFailing.New(args))
		}
	}
}

func measureStandby(row *status.StandbyServer, view *status.View, all []reports.Heard) {
	var own reports.Heard
	var stored int64
	now := time.UnixMilli(view.Now)
	for _, h := range all {
		if h.Member.ID == row.Node {
			own = h
		}
		if h.Space != nil && h.Space.Keeper && now.Sub(h.At) <= reports.Fresh {
			stored = max(stored, h.Space.Bytes)
		}
	}
	row.DiskNeeded = (stored + standbyOverhead) / 1e8 * 1e8
	if own.Standby == nil {
		return
	}
	row.Online = now.Sub(own.At) <= reports.Fresh && own.Ended.IsZero()
	row.Lacks, row.FilesBehind = slices.Clone(own.Standby.Lacks), own.Missing
	if row.SpareOn {
		row.SpareChecked, row.SpareProblem = own.Standby.SpareChecked, own.Standby.SpareProblem
	}
	if space := own.Space; space != nil && space.Total > 0 {
		row.DiskFree = spaceShown(*space).Free
		if space.Free-max(0, stored-space.Bytes) <= space.Total/100*(100-blob.NewUntil) {
			row.Lacks = append(row.Lacks, "Its disk is too full to hold every file and accept new jobs. Free some space on it.")
		}
	}
	if own.Waits != "" || own.Frontend == "" {
		row.Lacks = append(row.Lacks, "It is still starting, or hasn't received the workshop's data.")
	} else if served := view.Frontend.Current.Version; served != "" && served != own.Frontend {
		row.Lacks = append(row.Lacks, "It doesn't have version "+served+" of ComfyUI's frontend, so it would serve "+own.Frontend+".")
	}
}

func isCopying(row status.StandbyServer) bool {
	return row.ChangesBehind > 0 || row.FilesBehind > usualLag
}

func standbySummary(row status.StandbyServer, leads bool) string {
	switch {
	case leads:
		return "It has taken over from the main server."
	case !row.Online:
		return "Offline or asleep. It has none of the work done since it was last online."
	case isCopying(row):
		return "Still copying. Some work would be missing if it took over now."
	case !row.SpareOn:
		return "It could take over the queue and files, but participants couldn't connect without a spare address."
	case row.SpareProblem != "":
		return "It could take over the queue and files, but its spare address isn't working."
	case row.SpareChecked == 0:
		return "It could take over the queue and files. Its spare address hasn't been checked, so try opening it on a phone."
	case len(row.Lacks) > 0:
		return "It could continue the class at its spare address, with some limits."
	}
	return "It could continue the class at its spare address."
}
