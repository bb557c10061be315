//go:build real

package browser_test

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/browser"
)

var (
	classroomRows       = flag.String("classroom.rows", "", "comma-separated rows to measure (default: all)")
	classroomRuns       = flag.Int("classroom.runs", 3, "runs of each measurement")
	classroomPeer       = flag.Bool("classroom.peer", true, "also measure ComfyUI behind Caddy")
	classroomLockstep   = flag.Bool("classroom.lockstep", false, "count round trips independently of the machine's load, instead of timing them")
	classroomPackets    = flag.Bool("classroom.packets", false, "delay packets of the kernel's TCP instead of modelling it")
	classroomWaterfalls = flag.String("classroom.waterfalls", "", "folder for a list of each page's requests")
	classroomCache      = flag.String("classroom.cache", "", "folder that keeps the unpacked frontend between runs")
)

// The conditions under which a page counts as ready.
const (
	canvasReady    = `window.app?.graph?.nodes?.length > 0 && window.app.extensionManager?.workflow?.activeWorkflow && !document.getElementById("splash-loader")`
	dashboardReady = `document.querySelector("canvas[data-picture]")`
	takesReady     = `((stills) => stills.length > 0 && stills.every((still) => still.querySelector("img")?.naturalWidth > 0))(
		[...document.querySelectorAll(".tile .still")].filter((still) => still.getBoundingClientRect().top < innerHeight))`
)

// BenchmarkClassroom measures the pages over a distant classroom's link, as deploy/guide/performance.md describes.
// It is a benchmark so that no test stage selects it.
func BenchmarkClassroom(b *testing.B) {
	if os.Getenv("COMFYUME_BENCH") == "" {
		b.Skip("a measurement, not a test: `make bench-classroom` runs it")
	}
	// The canvas comes first, while neither server has a job history. The video comes after the takes, which it would add to.
	names := []string{"canvas", "laptops", "dashboard", "takes", "video", "result", "memory"}
	rows := map[string]func(*classroom, *testing.B){
		"canvas": (*classroom).canvas, "laptops": (*classroom).laptops, "dashboard": (*classroom).dashboard,
		"takes": (*classroom).takes, "video": (*classroom).video, "result": (*classroom).result, "memory": (*classroom).memory,
	}
	if *classroomLockstep {
		names = []string{"canvas", "dashboard", "takes"} // the other targets are not counts
	}
	selected := names
	if *classroomRows != "" {
		selected = strings.Split(*classroomRows, ",")
	}
	for _, name := range selected {
		if !slices.Contains(names, name) {
			b.Fatalf("cannot measure the row %q: choose from %s", name, strings.Join(names, ","))
		}
	}
	if *classroomLockstep && *classroomPackets {
		b.Fatal("LOCKSTEP and PACKETS can't be combined")
	}
	if *classroomRuns < 1 {
		b.Fatal("RUNS must be at least 1")
	}
	began := time.Now()
	c := newClassroom(b, *classroomPeer && (slices.Contains(selected, "canvas") || slices.Contains(selected, "video") || slices.Contains(selected, "result")))
	report("setup", "frontend=%s runs=%d seconds=%.0f", usual, *classroomRuns, time.Since(began).Seconds())
	for _, name := range names {
		if slices.Contains(selected, name) {
			b.Run(name, func(b *testing.B) { rows[name](c, b) })
		}
	}
}

// repeat runs a measurement RUNS times on each site, taking turns so that they share any change in the machine's load.
func repeat(b *testing.B, sites []*site, measure func(*testing.B, *site)) {
	for range *classroomRuns {
		for _, s := range sites {
			if !b.Run(s.name, func(b *testing.B) { measure(b, s) }) {
				b.FailNow()
			}
		}
	}
}

func (c *classroom) canvas(b *testing.B) {
	cold, warm := map[*site]loads{}, map[*site]loads{}
	repeat(b, c.sites(), func(b *testing.B, s *site) {
		first, second := c.newLaptop(b, s, participant).visitTwice("canvas", s.prefix+"/", canvasReady)
		cold[s], warm[s] = append(cold[s], first), append(warm[s], second)
	})
	c.recording = cold[c.ours][0].requests
	for _, row := range []struct {
		name   string
		loads  map[*site]loads
		target float64
	}{{"canvas_cold", cold, 20}, {"canvas_warm", warm, 10}} {
		ours, peer := row.loads[c.ours], row.loads[c.peer]
		met := ours.roundTrips() <= row.target
		figures := ours.figures("")
		if c.peer != nil {
			figures += " " + peer.figures("peer_")
			met = met && ours.roundTrips() <= peer.roundTrips() && (*classroomLockstep || ours.seconds() <= peer.seconds())
		}
		report(row.name, "%s target_round_trips=%.0f met=%s", figures, row.target, yesNo(met))
	}
}

func (c *classroom) dashboard(b *testing.B) {
	c.warmPage(b, "dashboard", adminUser, "", dashboardReady)
}

func (c *classroom) takes(b *testing.B) {
	c.renderTakes(b, 20)
	c.warmPage(b, "takes", participant, "workshop/film", takesReady)
}

// warmPage measures one of the gateway's own pages, whose address is relative to where the user's session starts.
func (c *classroom) warmPage(b *testing.B, name, user, page, ready string) {
	const target = 4
	var cold, warm loads
	repeat(b, []*site{c.ours}, func(b *testing.B, s *site) {
		l := c.newLaptop(b, s, user)
		first, second := l.visitTwice(name, l.home+page, ready)
		cold, warm = append(cold, first), append(warm, second)
	})
	report(name+"_warm", "%s %s target_round_trips=%d met=%s", warm.figures(""), cold.figures("cold_"), target, yesNo(warm.roundTrips() <= target))
}

// load is one measured action of a browser.
type load struct {
	took       time.Duration
	roundTrips int
	bytes      int64
	requests   browser.Waterfall
}

// loads are the runs of one measurement.
type loads []load

func (l loads) roundTrips() float64 {
	return median(l, func(l load) float64 { return float64(l.roundTrips) })
}

func (l loads) seconds() float64 { return median(l, func(l load) float64 { return l.took.Seconds() }) }

func (l loads) figures(prefix string) string {
	return fmt.Sprintf("%[1]sround_trips=%[2]g %[1]sseconds=%.2[3]f %[1]srequests=%[4]g %[1]smb=%.2[5]f", prefix, l.roundTrips(), l.seconds(),
		median(l, func(l load) float64 { return float64(len(l.requests.Network())) }),
		median(l, func(l load) float64 { return float64(l.bytes) / 1e6 }))
}

func median[T any](runs []T, figure func(T) float64) float64 {
	values := make([]float64, len(runs))
	for i, run := range runs {
		values[i] = figure(run)
	}
	slices.Sort(values)
	return (values[(len(values)-1)/2] + values[len(values)/2]) / 2
}

// report prints a row, followed by the machine's load average.
func report(name, format string, args ...any) {
	average, _ := os.ReadFile("/proc/loadavg")
	lastMinute, _, _ := strings.Cut(string(average), " ")
	if *classroomLockstep {
		name += "_lockstep"
	}
	if *classroomPackets {
		name += "_packets"
	}
	fmt.Printf("classroom %s %s load=%s\n", name, fmt.Sprintf(format, args...), lastMinute)
}

func yesNo(met bool) string {
	if met {
		return "yes"
	}
	return "no"
}
