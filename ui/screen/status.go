package screen

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"
)

// Status writes everything that matters in one look.
func Status(out io.Writer, v status.View) error {
	state := "ready"
	if !v.Head.Ready {
		state = "NOT READY"
	} else if len(v.Head.Degraded) > 0 {
		state = "ready, but degraded: " + strings.Join(v.Head.Degraded, ", ")
	}
	queue := "queue running"
	if v.Head.Paused {
		queue = "queue PAUSED"
	}
	fmt.Fprintf(out, "workshop   %s   %s   %s, %s\n", Leader(v), state, queue, Dash(v.Head.Mode))
	Notes(out, v)
	if v.Head.Survives != "" {
		fmt.Fprintf(out, "fault tolerance: %s\n", v.Head.Survives)
	}
	Pauses(out, v)
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
	Nodes(w, v)
	if err := w.Flush(); err != nil {
		return err
	}
	Workers(w, WithMachineStates(v, v.Workers))
	PaidServices(w, v)
	if err := w.Flush(); err != nil {
		return err
	}
	fmt.Fprintf(out, "QUEUE      %d waiting, %d running, %d done, %d failed, %d cancelled\n", v.Counts.Waiting, v.Counts.Running, v.Counts.Done, v.Counts.Failed, v.Counts.Cancelled)
	fmt.Fprintf(out, "USERS      %d of %d online\n", v.Counts.Online, v.Counts.People)
	for _, b := range v.Backups {
		fmt.Fprintf(out, "BACKUP     %s\n", BackupIn(v.TimeZone(), b))
	}
	for _, t := range v.Templates {
		if t.Lacks != "" && len(t.Runs) > 0 {
			fmt.Fprintf(out, "- template %s can only run on %s; other GPUs are missing %s\n", t.Name, workerNames(v.Workers, t.Runs), t.Lacks)
		}
	}
	for _, p := range v.Attention {
		what := p.What
		if p.User != "" {
			what = string(p.User) + ": " + what
		}
		if p.Cure != "" {
			what += "   -> " + p.Cure
		}
		fmt.Fprintf(out, "! %s\n", what)
	}
	return nil
}

// Backup say how the backups in a place are.
func Backup(b status.Backup) string { return BackupIn(cluster.TimeZone{}, b) }

// BackupIn is Backup with times in the given zone.
func BackupIn(zone cluster.TimeZone, b status.Backup) string {
	text := b.Place + ": no backups yet"
	if b.Made > 0 {
		text = fmt.Sprintf("%s: %s, %s, %s", b.Place, humanize.Time(time.UnixMilli(b.Made)), english.Plural(b.Files, "file", "files"), humanize.Bytes(uint64(max(0, b.Bytes))))
	}
	if b.Lost > 0 {
		text += ", without " + english.Plural(b.Lost, "lost file", "")
	}
	if b.Proven > 0 {
		text += ", last restore drill passed " + MomentIn(zone, b.Proven)
	} else {
		text += ", restore not tested yet"
	}
	if b.Problem != "" {
		text += "; " + b.Problem
	}
	return text
}

// workerNames are workers as people call them.
func workerNames(all []status.Worker, ids []cluster.WorkerID) string {
	var names []string
	for _, w := range all {
		if slices.Contains(ids, w.ID) {
			names = append(names, w.Name)
		}
	}
	return english.WordSeries(names, "and")
}
