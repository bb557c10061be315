package carry

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/takes"
	gatewaytakes "github.com/ahelme/comfyume/roles/gateway/takes"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

func starred(name string, frames int64, rate float64, channels int) packed {
	p := packed{location: location{Path: "Takes/Rain/" + name, Clip: name}}
	p.Mark, p.Kind = takes.Star, "film"
	if frames > 0 {
		p.video = mediafile.Description{
			Frames: frames, Seconds: float64(frames) / rate, Rate: mediafile.Fraction{Num: int64(rate * 1e6), Den: 1e6}, Audio: mediafile.Audio{Channels: channels},
		}
	}
	return p
}

// starredOf returns the timeline of the starred takes in a list, with their notes.
func starredOf(list []packed) *timeline {
	var chosen []*packed
	var all []gatewaytakes.Take
	for i := range list {
		if list[i].ID = fmt.Sprint(i); list[i].Mark == takes.Star {
			chosen, all = append(chosen, &list[i]), append(all, list[i].Take)
		}
	}
	t := starredTimeline(chosen)
	t.annotate(all, nil, nil, true)
	return &t
}

func TestEDLHasOneRateAndEveryClip(t *testing.T) {
	list := []packed{
		starred("a.mp4", 121, 24, 2), starred("b.mp4", 81, 16, 0), starred("unstarred.mp4", 9, 25, 0), starred("c.mov", 50, 25, 1),
		starred("broken.mp4", 0, 0, 0), starred("plate_[25-54].exr", 0, 0, 0), starred("still.png", 0, 0, 0),
	}
	list[1].Note = "warmer\n001 light"
	list[2].Mark = ""
	list[5].Path, list[5].Kind, list[5].Sequence = "Takes/Rain/plate_25.exr", "picture", &gatewaytakes.Sequence{Frames: make([]files.File, 30)}
	list[5].frames = make([]string, 30)
	list[6].Kind = "picture"
	const want = `TITLE: Starred clips, 24 fps
FCM: NON-DROP FRAME

001  AX       AA/V  C        00:00:00:00 00:00:05:01 01:00:00:00 01:00:05:01
* FROM CLIP NAME: a.mp4
* SOURCE FILE: Takes/Rain/a.mp4

002  AX       V     C        00:00:00:00 00:00:05:01 01:00:05:01 01:00:10:02
* FROM CLIP NAME: b.mp4
* SOURCE FILE: Takes/Rain/b.mp4
* COMMENT: warmer 001 light

003  AX       B     C        00:00:00:00 00:00:02:00 01:00:10:02 01:00:12:02
* FROM CLIP NAME: c.mov
* SOURCE FILE: Takes/Rain/c.mov

004  AX       V     C        00:00:01:01 00:00:02:07 01:00:12:02 01:00:13:08
* FROM CLIP NAME: plate_[25-54].exr
* SOURCE FILE: Takes/Rain/plate_[25-54].exr

* NOT LISTED: Takes/Rain/broken.mp4 (unknown duration)
* NOT LISTED: Takes/Rain/still.png (not a video or an image sequence)
`
	if got := starredOf(list).edls(); len(got) != 1 || string(got[0]) != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestEDLSourceStartsAtTheClipsTimecode(t *testing.T) {
	const evening = 18*3600 + 45*60 + 23
	for _, c := range []struct {
		rate  float64
		start mediafile.Timecode
		want  string
	}{
		{25, mediafile.Timecode{Frame: evening*25 + 10, Base: 25}, "\n\n001  AX       V     C        18:45:23:10 18:45:25:10 01:00:00:00 01:00:02:00\n"},
		{16, mediafile.Timecode{Frame: evening*16 + 8, Base: 16}, " 18:45:23:12 18:45:26:15 01:00:00:00 01:00:03:03\n"},
		{30000.0 / 1001, mediafile.Timecode{Frame: 1790, Base: 30, DropFrame: true}, "\nFCM: DROP FRAME\n001  AX       V     C        00:00:59;20 00:01:01;12 01:00:00:00 01:00:01:20\n"},
	} {
		clip := starred("a.mp4", 50, c.rate, 0)
		clip.video.Timecode = c.start
		got := string(starredOf([]packed{clip}).edls()[0])
		if !strings.Contains(got, c.want) || strings.HasSuffix(got, "FCM: NON-DROP FRAME\n") != c.start.DropFrame {
			t.Errorf("got\n%s\nwant it to contain\n%s", got, c.want)
		}
	}
}

func TestWholeRateHasNoDropFrameAndIgnoresAnimations(t *testing.T) {
	camera, gif := starred("camera.mp4", 30, 30000.0/1001, 0), starred("a.gif", 25, 25, 0)
	camera.video.Timecode, gif.Kind = mediafile.Timecode{Frame: 1790, Base: 30, DropFrame: true}, "picture"
	got := string(starredOf([]packed{starred("a.mp4", 30, 30, 0), starred("b.mp4", 30, 30, 0), camera, gif, gif, gif}).edls()[0])
	if !strings.Contains(got, "clips, 30 fps") || !strings.Contains(got, " 00:00:59:20 ") || strings.Contains(got, "FCM: DROP") {
		t.Errorf("got\n%s", got)
	}
}

func TestTimelineRate(t *testing.T) {
	for want, rates := range map[string][]float64{"24": {16, 16, 12}, "25": {24, 25, 25}, "23.976": {23.976, 16}, "29.97": {30000.0 / 1001}} {
		var list []packed
		for _, rate := range rates {
			list = append(list, starred("a.mp4", 100, rate, 0))
		}
		if got := formatRate(starredOf(list).rate.Float()); got != want {
			t.Errorf("clips of %v fps get a timeline of %s, want %s", rates, got, want)
		}
	}
}

func TestEDLContinuesPastTheLimitsOfTheFormat(t *testing.T) {
	var list []packed
	for range 1000 {
		list = append(list, starred("short.mp4", 24, 24, 0))
	}
	const hour = 3600 * 24
	list = append(list, starred("long.mp4", 12*hour, 24, 0), starred("long.mp4", 12*hour, 24, 0), starred("endless.mp4", 23*hour, 24, 0))
	e := starredOf(list)
	if len(e.edls()) != 3 || len(e.omitted) != 1 {
		t.Fatalf("got %d lists, omitted %v", len(e.edls()), e.omitted)
	}
	for i, want := range []int{999, 2, 1} {
		if got := strings.Count(string(e.edls()[i]), "FROM CLIP NAME"); got != want {
			t.Errorf("list %d has %d events, want %d", i+1, got, want)
		}
	}
}
