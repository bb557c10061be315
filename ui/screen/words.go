package screen

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/dustin/go-humanize/english"
)

// Age is a span of milliseconds as the dashboard says it: 4s, 3m12, 2h05, 3d.
func Age(ms int64) string {
	s := max(0, (ms+500)/1000)
	switch {
	case s < 60:
		return fmt.Sprintf("%ds", s)
	case s < 3600:
		return fmt.Sprintf("%dm%02d", s/60, s%60)
	case s < 86400:
		return fmt.Sprintf("%dh%02d", s/3600, s%3600/60)
	}
	return fmt.Sprintf("%dd", s/86400)
}

// justNow is how old a report may be to be called that: nodes report every
// second or so.
const justNow = 3000

// ago is how long before now something was, 0 = never.
func ago(now, at int64) string {
	switch {
	case at == 0:
		return "-"
	case now-at < justNow:
		return "now"
	}
	return Age(now-at) + " ago"
}

// seen is when a node was last heard of. One that reports all the while has no
// time of it.
func seen(v status.View, n status.Node) string {
	if n.Seen == 0 && (n.State == "alive" || n.State == "slow") {
		return "now"
	}
	return ago(v.Now, n.Seen)
}

// Moment is a time in milliseconds since 1970 as this machine's clock says it, "" for 0.
func Moment(ms int64) string { return MomentIn(cluster.TimeZone{}, ms) }

// MomentIn formats a time in milliseconds since 1970 with its date and zone, "" for 0.
func MomentIn(zone cluster.TimeZone, ms int64) string {
	if ms == 0 {
		return ""
	}
	return zone.Stamp(time.UnixMilli(ms), time.DateTime)
}

// Dash is s, or a dash if there is nothing to say.
func Dash(s string) string {
	if s == "" {
		return "-"
	}
	return s
}

// Short keeps a list of names readable.
func Short(names []string, most int) string {
	if over := len(names) - most; over > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), over)
	}
	return strings.Join(names, ", ")
}

// Leader says who leads.
func Leader(v status.View) string {
	if v.Head.Leader == "" {
		return "no leader"
	}
	return fmt.Sprintf("leader %s (term %d, %s)", v.Head.Leader, v.Head.Term, english.Plural(v.Head.Voters, "voter", "voters"))
}

// Notes says what one must know to read a view right: whose it is, how old,
// and why nothing can be changed.
func Notes(out io.Writer, v status.View) {
	if v.Head.Via != "" {
		fmt.Fprintf(out, "reported by %s %s ago\n", v.Head.Via, Age(v.Now-v.Head.Seen))
	}
	now := time.UnixMilli(v.Now)
	_, workshop := v.TimeZone().In(now).Zone()
	if _, here := now.Zone(); workshop != here { // reasons mention times without a zone
		fmt.Fprintf(out, "times are in %s\n", v.Head.TimeZone)
	}
	if v.Head.ReadOnly != "" {
		fmt.Fprintf(out, "READ-ONLY  %s\n", v.Head.ReadOnly)
	}
}

// Files is what a person's files take, and may take.
func Files(p status.Person) string {
	if p.Bound == 0 {
		return Size(p.Disk)
	}
	return Size(p.Disk) + " of " + Size(p.Bound)
}

// Called is a person's full name, a dash if nobody gave one.
func Called(p status.Person) string {
	if p.Title == string(p.Name) {
		return "-"
	}
	return Dash(p.Title)
}
