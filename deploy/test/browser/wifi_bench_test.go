//go:build real

package browser_test

import (
	"cmp"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/internal/released"
	"github.com/ahelme/comfyume/deploy/test/slowlink"
	"github.com/ahelme/comfyume/roles/mediatest"
)

const wifiBaseline = "972dcad3"

// cutRecorder times the playhead from the next click, in seconds. A freeze is a quarter of a second without a new frame.
const cutRecorder = `addEventListener("click", ({ timeStamp: clicked }) => {
	const record = window.record = { start: 0, freezes: [], total: 0 }, playhead = document.querySelector(".scrubber input");
	let frame = "0", moved = clicked;
	requestAnimationFrame(function look(now) {
		if (playhead.value !== frame) {
			if (frame === "0") record.start = (now - clicked) / 1000;
			else if (now - moved > 250) record.freezes.push((now - moved) / 1000);
			[frame, moved] = [playhead.value, now];
		}
		if (frame === "719") record.total = (now - clicked) / 1000;
		else requestAnimationFrame(look);
	});
}, { once: true, capture: true }) ?? ""`

// BenchmarkWiFi measures one laptop's share of a classroom's link, beside an earlier release.
func BenchmarkWiFi(b *testing.B) {
	if os.Getenv("COMFYUME_BENCH") == "" {
		b.Skip("a measurement, not a test: `make bench-wifi` runs it")
	}
	browser.Require(b)
	baseline, err := released.Binary(wifiBaseline)
	check(b, err)
	c := &classroom{
		certificate: e2e.TrustedCertificate(b), frontend: frontendCache(b, cmp.Or(*classroomCache, b.TempDir())),
		link: slowlink.Config{RoundTrip: 300 * time.Millisecond, Down: 3e6, Up: 1e6},
	}
	for _, version := range [][2]string{{"current", ""}, {wifiBaseline, baseline}} {
		b.Run(version[0], func(b *testing.B) {
			_, s := c.startGateway(b, e2e.Options{Binary: version[1]})
			s.name = version[0]
			b.Run("film", func(b *testing.B) { measureFilmActions(b, c.newLaptop(b, s, participant)) })
			for i, rate := range []int{2.5e6, 6e6} {
				b.Run(fmt.Sprint(rate), func(b *testing.B) { measureCut(b, c.newLaptop(b, s, username(1+i)), rate, true) })
			}
			if s.name != wifiBaseline {
				b.Run("unprepared", func(b *testing.B) { measureCut(b, c.newLaptop(b, s, username(3)), 6e6, false) })
			}
		})
	}
}

// measureCut presses Play as soon as a first visit shows six five-second clips. Small frames keep decoding cheap.
// Unless prepared is set, the clips are uploads, which like stored takes have no previews yet.
func measureCut(b *testing.B, l *laptop, rate int, prepared bool) {
	api, bytes := l.site.client(l.user), 0
	for i := range 6 {
		name, content := fmt.Sprint(i, ".mp4"), mediatest.Clip{Frames: 120, First: 200 * i, AudioSeconds: 5, BT709: true}.WithBitRate(rate).Bytes(b)
		bytes += len(content)
		_, view := addClipToCut(b, api, name, content, prepared)
		if prepared && l.site.name != wifiBaseline {
			awaitLightPreview(b, api, view)
		}
	}
	l.StartLoading(l.origin + "/" + l.user + "/workshop/cut")
	l.When(`document.querySelectorAll("[data-clip]").length === 6`)
	l.Text(cutRecorder)
	played := l.measure(fmt.Sprintf("cut-%d-%t", rate, prepared), func() { l.ClickOn(".transport .play", 1) }, "window.record?.total")
	record := readJSON[struct {
		Start, Total float64
		Freezes      []float64
	}](b, l.Page, "record")
	report("wifi_cut", "version=%s mbit=%.1f prepared=%t start_seconds=%.1f total_seconds=%.1f mb=%.1f freezes=%d %.1f",
		l.site.name, float64(bytes)*8/30e6, prepared, record.Start, record.Total, float64(played.bytes)/1e6, len(record.Freezes), record.Freezes)
}

// measureFilmActions times selecting a shot that has a take, and Queue until its tile appears.
func measureFilmActions(b *testing.B, l *laptop) {
	const template = "sketch_text_to_image.json"
	api := l.site.api
	e2e.Until(b, 2*time.Minute, "a template has a form", func() bool {
		var form struct{ Fields []any }
		api.JSON(b, "GET", "/workshop/new?template="+template, nil, &form)
		return len(form.Fields) > 0
	})
	var film struct{ Added []string }
	api.JSON(b, "POST", "/workshop/film/shots", map[string]any{"shots": []any{map[string]string{"title": "Pier"}, map[string]string{"title": "Fog"}}}, &film)
	for _, id := range film.Added {
		api.JSON(b, "POST", "/workshop/new", map[string]any{"template": template, "request": id, "count": 1, "new_seeds": true, "shot": map[string]string{"id": id}}, nil)
	}
	l.StartLoading(l.origin + "/" + l.user + "/workshop/film")
	l.When(`document.querySelectorAll(".tile .picture[title^=Take]").length === 2`)
	l.site.client(adminUser).JSON(b, "POST", "/api/do", map[string]string{"verb": "pause"}, nil) // The tile must stay.
	defer l.site.client(adminUser).JSON(b, "POST", "/api/do", map[string]string{"verb": "resume"}, nil)
	measure := func(name, selector, ready string) {
		waitForBar(l.Page)
		time.Sleep(pause)
		l.Text(fmt.Sprintf(`window.took = 0, addEventListener("click", ({ timeStamp }) => {
			const timer = setInterval(() => (%s) && (took = performance.now() - timeStamp, clearInterval(timer)), 5);
		}, { once: true, capture: true }) ?? ""`, ready))
		l.measure(name, func() { clickInView(l.Page, selector) }, "took")
		report("wifi_"+name, "version=%s ms=%.0f round_trip_ms=300", l.site.name, readJSON[float64](b, l.Page, "took"))
	}
	for i, title := range []string{"Pier", "Fog"} {
		measure("select", fmt.Sprintf(".shot h2[title=%s]", title), `document.querySelector(".prompt-bar:not([aria-busy])")`)
		measure("queue", ".prompt-bar .go .button", fmt.Sprintf(`document.querySelectorAll("[data-job=waiting]").length > %d`, i))
	}
}
