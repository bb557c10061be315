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
func (s *site) saveVideo(b *testing.B, video []byte) (path string, size int) {
	upload(b, s.api, nil, "footage.mp4", video)
	var job struct {
		ID string `json:"prompt_id"`
	}
	s.api.JSON(b, "POST", "/prompt", map[string]any{"prompt": e2e.Graph{
		"1": {Class: "LoadVideo", Inputs: map[string]any{"file": "footage.mp4"}},
		"2": {Class: "SaveVideo", Inputs: map[string]any{"video": e2e.Link("1", 0), "filename_prefix": "clip-" + s.name, "format": "auto", "codec": "auto"}},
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

func (c *classroom) video(b *testing.B) {
	const target = 0.6
	source, paths, size := footage(b), map[*site]string{}, 0
	for _, s := range c.sites() {
		paths[s], size = s.saveVideo(b, source)
	}
	c.waitForPosters(b, 1)
	canvas, player := map[*site]loads{}, loads{}
	repeat(b, c.sites(), func(b *testing.B, s *site) {
		l := c.newLaptop(b, s, participant)
		l.Goto(l.origin + s.prefix + "/materialdesignicons.min.css") // opens a connection, without the canvas's CPU load
		time.Sleep(pause)
		canvas[s] = append(canvas[s], l.measure("video-canvas", func() {
			l.Text(fmt.Sprintf(`window.clip = document.createElement("video"), clip.preload = "auto", clip.src = %q + Math.random(), document.body.replaceChildren(clip), ""`,
				s.prefix+"/api"+paths[s]+"&rand="))
		}, `clip.readyState >= clip.HAVE_CURRENT_DATA`))
		keep(l.Page, "classroom-video-canvas-"+s.name)
	})
	repeat(b, []*site{c.ours}, func(b *testing.B, s *site) {
		l := c.newLaptop(b, s, participant)
		l.StartLoading(l.origin + s.prefix + "/workshop/takes")
		l.When(takesReady)
		time.Sleep(pause)
		player = append(player, l.measure("video-player", func() { l.Text(`document.querySelector(".cell").click(), ""`) },
			`[...document.querySelectorAll(".stage video")].some((v) => v.readyState >= v.HAVE_CURRENT_DATA && v.duration > 4)`))
		keep(l.Page, "classroom-video-player-"+s.name)
	})
	for i, ours := range []loads{canvas[c.ours], player} {
		name := []string{"video_canvas", "video_player"}[i]
		if c.peer == nil {
			report(name, "file_mb=%.1f %s target_ratio=%g met=unknown", float64(size)/1e6, ours.figures(""), target)
			continue
		}
		ratio := ours.seconds() / canvas[c.peer].seconds()
		report(name, "file_mb=%.1f %s %s ratio=%.2f target_ratio=%g met=%s",
			float64(size)/1e6, ours.figures(""), canvas[c.peer].figures("peer_"), ratio, target, yesNo(ratio <= target))
	}
}
