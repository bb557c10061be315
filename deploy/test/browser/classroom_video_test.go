//go:build real

package browser_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// renderTakes gives the participant n more video takes, each with a different poster.
func (c *classroom) renderTakes(b *testing.B, n int) {
	for i := range n {
		c.ours.api.JSON(b, "POST", "/prompt", map[string]any{"prompt": e2e.Video(0x204080+i*0x0b0703, 256, 4, 24, "shot")}, nil)
		if i%5 == 4 { // stays below the limit on queued jobs
			allEnded(b, c.ours.api)
		}
	}
	c.waitForPosters(b, n)
}

// waitForPosters waits until the participant's jobs have ended and there are at least n takes, all with a poster.
func (c *classroom) waitForPosters(b *testing.B, n int) {
	allEnded(b, c.ours.api)
	e2e.Until(b, time.Minute, "every take has a poster", func() bool {
		var list struct{ Takes []classTake }
		c.ours.api.JSON(b, "GET", "/workshop/takes", nil, &list)
		return len(list.Takes) >= n && !slices.ContainsFunc(list.Takes, func(t classTake) bool { return !t.Poster })
	})
}

// footage returns five seconds of 720p H.264, about 4 MB.
func footage(b *testing.B) []byte {
	file := filepath.Join(b.TempDir(), "footage.mp4")
	runTool(b, "ffmpeg", "-v", "error", "-f", "lavfi", "-i", "testsrc2=size=1280x720:rate=24:duration=5", "-vf", "noise=all_strength=12:all_flags=t",
		"-codec:v", "libx264", "-preset", "ultrafast", "-b:v", "6M", "-pix_fmt", "yuv420p", file)
	content, err := os.ReadFile(file)
	check(b, err)
	return content
}

// saveVideo has ComfyUI's SaveVideo save a video. It returns the result's path below /api, and its size.
func (s *site) saveVideo(b *testing.B, name string, video []byte) (path string, size int) {
	upload(b, s.api, nil, "footage.mp4", video)
	var job struct {
		ID string `json:"prompt_id"`
	}
	s.api.JSON(b, "POST", "/prompt", map[string]any{"prompt": e2e.Graph{
		"1": {Class: "LoadVideo", Inputs: map[string]any{"file": "footage.mp4"}},
		"2": {Class: "SaveVideo", Inputs: map[string]any{"video": e2e.Link("1", 0), "filename_prefix": name + "-" + s.name, "format": "auto", "codec": "auto"}},
	}}, &job)
	var history map[string]e2e.Entry
	e2e.Until(b, 2*time.Minute, "the video is saved", func() bool {
		s.api.JSON(b, "GET", "/history/"+job.ID, nil, &history)
		return len(history) > 0
	})
	saved := s.api.Fetch(b, history[job.ID], "2")
	if bytes.LastIndex(saved, []byte("moov")) < len(saved)/2 {
		b.Fatalf("%s: the saved video does not have its index at the end", s.name)
	}
	return history[job.ID].Outputs["2"]["images"][0].Path(), len(saved)
}

// video measures the first frame on a connection that has carried only a small page, and on one that has carried the
// video before, as a participant's has after an earlier result. Both have been idle since. The Takes page
// downloads its newest video unasked, so the player is also measured with an older one.
func (c *classroom) video(b *testing.B) {
	source, paths, size := footage(b), map[*site]string{}, 0
	c.ours.saveVideo(b, "older", source)
	for _, s := range c.sites() {
		paths[s], size = s.saveVideo(b, "clip", source)
	}
	c.waitForPosters(b, 2)
	for _, connection := range []string{"new", "used"} {
		address := func(s *site) string { return fmt.Sprintf(`%q + Math.random()`, s.prefix+"/api"+paths[s]+"&rand=") }
		prepare := func(l *laptop) {
			if connection == "used" {
				l.Text(`fetch(` + address(l.site) + `, { headers: { Range: "bytes=0-" } }).then((response) => response.blob()).then(() => "")`)
			}
			time.Sleep(pause)
		}
		canvas := map[*site]loads{}
		repeat(b, c.sites(), func(b *testing.B, s *site) {
			l := c.newLaptop(b, s, participant)
			l.Goto(l.origin + s.prefix + "/materialdesignicons.min.css") // opens a connection, without the canvas's CPU load
			prepare(l)
			canvas[s] = append(canvas[s], l.measure("video-canvas-"+connection, func() {
				l.Text(`window.clip = document.createElement("video"), clip.preload = "auto", clip.src = ` + address(s) + `, document.body.replaceChildren(clip), ""`)
			}, `clip.readyState >= clip.HAVE_CURRENT_DATA`))
			keep(l.Page, "classroom-video-canvas-"+s.name)
		})
		reportVideo("video_canvas_"+connection, size, canvas[c.ours], canvas[c.peer])
		reportVideo("video_player_"+connection, size, c.openTake(b, "video-player-"+connection, "clip", prepare), canvas[c.peer])
		if connection == "new" {
			older := c.openTake(b, "video-player-older", "older", func(*laptop) { time.Sleep(2 * pause) }) // the newest loads, then the connection idles
			reportVideo("video_player_older", size, older, canvas[c.peer])
		}
	}
}

// openTake measures a click on the Takes page until the first frame of the video that was saved under a name.
func (c *classroom) openTake(b *testing.B, measurement, name string, prepare func(*laptop)) (runs loads) {
	repeat(b, []*site{c.ours}, func(b *testing.B, s *site) {
		l := c.newLaptop(b, s, participant)
		l.StartLoading(l.origin + s.prefix + "/workshop/takes")
		l.When(takesReady)
		prepare(l)
		click := fmt.Sprintf(`document.querySelector('.cell[title*="%s-%s"]').click(), ""`, name, s.name)
		runs = append(runs, l.measure(measurement, func() { l.Text(click) },
			`[...document.querySelectorAll(".stage video")].some((v) => v.readyState >= v.HAVE_CURRENT_DATA && v.duration > 4)`))
		keep(l.Page, "classroom-video-player-"+s.name)
	})
	return runs
}

func reportVideo(name string, size int, ours, peer loads) {
	const target = 0.6
	if len(peer) == 0 {
		report(name, "file_mb=%.1f %s target_ratio=%g met=unknown", float64(size)/1e6, ours.figures(""), target)
		return
	}
	ratio := ours.seconds() / peer.seconds()
	report(name, "file_mb=%.1f %s %s ratio=%.2f target_ratio=%g met=%s",
		float64(size)/1e6, ours.figures(""), peer.figures("peer_"), ratio, target, yesNo(ratio <= target))
}
