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
func footage(b *testing.B) []byte { return noisyClip(b, "12", "-b:v", "6M") }

// masterFootage returns a lightly compressed clip with enough grain that ComfyUI's encoder writes about 4 MB.
func masterFootage(b *testing.B) []byte { return noisyClip(b, "13", "-qp", "18") }

func noisyClip(b *testing.B, noise, rateOption, rate string) []byte {
	file := filepath.Join(b.TempDir(), "footage.mp4")
	runTool(b, "ffmpeg", "-v", "error", "-f", "lavfi", "-i", "testsrc2=size=1280x720:rate=24:duration=5", "-vf", "noise=all_strength="+noise+":all_flags=t",
		"-codec:v", "libx264", "-preset", "ultrafast", rateOption, rate, "-pix_fmt", "yuv420p", file)
	content, err := os.ReadFile(file)
	check(b, err)
	return content
}

// The nodes that saveVideo can connect to SaveVideo.
const (
	copiedVideo  = "1" // the footage's own packets
	encodedVideo = "4" // its frames, which ComfyUI encodes as it does a model's
)

// saveVideo has ComfyUI's SaveVideo save a video. It returns the result's path below /api, and its size.
func (s *site) saveVideo(b *testing.B, name string, video []byte, node string) (path string, size int) {
	upload(b, s.api, nil, name+".mp4", video)
	var job struct {
		ID string `json:"prompt_id"`
	}
	s.api.JSON(b, "POST", "/prompt", map[string]any{"prompt": e2e.Graph{
		"1": {Class: "LoadVideo", Inputs: map[string]any{"file": name + ".mp4"}},
		"2": {Class: "SaveVideo", Inputs: map[string]any{"video": e2e.Link(node, 0), "filename_prefix": name + "-" + s.name, "format": "auto", "codec": "auto"}},
		"3": {Class: "GetVideoComponents", Inputs: map[string]any{"video": e2e.Link("1", 0)}},
		"4": {Class: "CreateVideo", Inputs: map[string]any{"images": e2e.Link("3", 0), "fps": 24}},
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
// video before, as a participant's has after an earlier result. Both have been idle since. The Film page
// downloads its newest video unasked, so the player is also measured with an older one.
func (c *classroom) video(b *testing.B) {
	source, master := footage(b), masterFootage(b)
	paths, encodedPaths := map[*site]string{}, map[*site]string{}
	var size, encodedSize int
	c.ours.saveVideo(b, "older", source, copiedVideo)
	for _, s := range c.sites() {
		encodedPaths[s], encodedSize = s.saveVideo(b, "encoded", master, encodedVideo)
		paths[s], size = s.saveVideo(b, "clip", source, copiedVideo)
	}
	c.waitForPosters(b, 3)
	for _, connection := range []string{"new", "used"} {
		prepare := func(l *laptop) {
			if connection == "used" {
				l.Text(`fetch(` + l.site.uncachedURL(paths[l.site]) + `, { headers: { Range: "bytes=0-" } }).then((response) => response.blob()).then(() => "")`)
			}
			time.Sleep(pause)
		}
		encoded := c.loadVideo(b, "video-encoded-"+connection, encodedPaths, prepare)
		reportVideo("video_encoded_"+connection, encodedSize, encoded[c.ours], encoded[c.peer])
		canvas := c.loadVideo(b, "video-canvas-"+connection, paths, prepare)
		reportVideo("video_canvas_"+connection, size, canvas[c.ours], canvas[c.peer])
		reportVideo("video_player_"+connection, size, c.openTake(b, "video-player-"+connection, "clip", prepare), canvas[c.peer])
		if connection == "new" {
			older := c.openTake(b, "video-player-older", "older", func(*laptop) { time.Sleep(2 * pause) }) // the newest loads, then the connection idles
			reportVideo("video_player_older", size, older, canvas[c.peer])
		}
	}
}

// uncachedURL returns a JavaScript expression for a result's address as the canvas builds it.
func (s *site) uncachedURL(path string) string {
	return fmt.Sprintf(`%q + Math.random()`, s.prefix+"/api"+path+"&rand=")
}

// loadVideo measures a video element until its first frame, on each site.
func (c *classroom) loadVideo(b *testing.B, measurement string, paths map[*site]string, prepare func(*laptop)) map[*site]loads {
	runs := map[*site]loads{}
	repeat(b, c.sites(), func(b *testing.B, s *site) {
		l := c.newLaptop(b, s, participant)
		l.Goto(l.origin + s.prefix + "/materialdesignicons.min.css") // opens a connection, without the canvas's CPU load
		prepare(l)
		runs[s] = append(runs[s], l.measure(measurement, func() {
			l.Text(`window.clip = document.createElement("video"), clip.preload = "auto", clip.src = ` + s.uncachedURL(paths[s]) + `, document.body.replaceChildren(clip), ""`)
		}, `clip.readyState >= clip.HAVE_CURRENT_DATA`))
		keep(l.Page, "classroom-video-canvas-"+s.name)
	})
	return runs
}

// openTake measures a click on the Film page until the first frame of the video that was saved under a name.
func (c *classroom) openTake(b *testing.B, measurement, name string, prepare func(*laptop)) (runs loads) {
	repeat(b, []*site{c.ours}, func(b *testing.B, s *site) {
		l := c.newLaptop(b, s, participant)
		l.Goto(l.origin + s.prefix + "/user.css")
		l.Text(`localStorage["workshop.link"] = "50e6"`) // An unmeasured link would get the light preview.
		l.StartLoading(l.origin + s.prefix + "/workshop/film")
		l.When(takesReady)
		prepare(l)
		click := fmt.Sprintf(`document.querySelector('.tile .picture[title*="%s-%s"]').click(), ""`, name, s.name)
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
