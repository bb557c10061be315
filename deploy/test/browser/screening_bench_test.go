//go:build real

package browser_test

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/slowlink"
)

// screeningRecorder notes, in milliseconds, how long each clip took to start moving after the click or the previous
// clip's end, and each time that a moving clip had to wait for data. It also turns the title cards off.
const screeningRecorder = `(() => {
	const record = window.record = { starts: [], stalls: 0, ended: 0 };
	let since = 0;
	const on = (type, handle) => document.addEventListener(type, handle, true);
	document.querySelector("[name=titles]").click();
	on("click", (e) => { since = e.timeStamp; });
	on("ended", (e) => { since = e.timeStamp; record.ended++; });
	on("waiting", (e) => { if (e.target.moving) record.stalls++; });
	on("play", ({ target: video }) => {
		const frame = (_, { mediaTime, expectedDisplayTime }) => {
			if (mediaTime === 0) return video.requestVideoFrameCallback(frame);
			video.moving = true;
			record.starts.push(expectedDisplayTime - since);
		};
		video.requestVideoFrameCallback(frame);
	});
	return "";
})()`

// BenchmarkScreening plays one clip of each participant in the projector window, over a distant classroom's link.
func BenchmarkScreening(b *testing.B) {
	if os.Getenv("COMFYUME_BENCH") == "" {
		b.Skip("a measurement, not a test: `make bench-screening` runs it")
	}
	const target = 200 // milliseconds
	browser.Require(b)
	c := &classroom{certificate: e2e.TrustedCertificate(b), frontend: frontendCache(b, cmp.Or(*classroomCache, b.TempDir()))}
	_, s := c.startGateway(b, e2e.Options{})
	silent, clip := filepath.Join(b.TempDir(), "silent.mp4"), filepath.Join(b.TempDir(), "clip.mp4")
	check(b, os.WriteFile(silent, footage(b), 0o600))
	runTool(b, "ffmpeg", "-v", "error", "-i", silent, "-f", "lavfi", "-i", "sine=duration=5", "-codec:v", "copy", "-codec:a", "aac", clip)
	content, err := os.ReadFile(clip)
	check(b, err)
	var playlist []string
	for i := range classSize {
		playlist = append(playlist, shareFile(b, s.client(username(i)), "clip.mp4", content))
	}
	address := projectorLink(b, s.client(adminUser), playlist)
	link, origin := s.across(b, slowlink.Classroom)

	p := browser.Open(b, browser.Options{URL: "about:blank", FrontendLabel: "projector", Browser: browser.NewDiskBrowser(b, c.certificate.Certificate)})
	p.Screen(1280, 720, false)
	p.StartLoading(origin + address[strings.Index(address, "/workshop/"):])
	p.When(`document.querySelector("[name=titles]")`)
	p.Text(screeningRecorder)
	p.ClickOn(".title-card .button", 1)
	p.When(`document.querySelector("[data-phase=closing]")`)

	record := readJSON[struct {
		Starts        []float64
		Stalls, Ended int
	}](b, p, "record")
	if record.Ended != classSize || len(record.Starts) != classSize {
		b.Fatalf("of %d clips, %d started and %d ended", classSize, len(record.Starts), record.Ended)
	}
	gaps := record.Starts[1:]
	report("screening_gaps", "ms=%.0f", gaps)
	report("screening", "clips=%d mb=%.0f first_clip_seconds=%.1f stalls=%d median_gap_ms=%.0f max_gap_ms=%.0f target_gap_ms=%d met=%s",
		record.Ended, float64(link.Stats().Down)/1e6, record.Starts[0]/1000, record.Stalls,
		median(gaps, func(ms float64) float64 { return ms }), slices.Max(gaps), target, yesNo(record.Stalls == 0 && slices.Max(gaps) < target))
}
