package cut

import (
	"encoding/json"
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"testing"

	"github.com/ahelme/comfyume/roles/gateway/internal/films/film"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

func rate(num, den int64) mediafile.Fraction { return mediafile.Fraction{Num: num, Den: den} }

func timelineOf(shots ...shot) Timeline {
	var clips []Clip
	for _, s := range shots {
		clips = append(clips, clipOf(s))
	}
	return layOut("", clips)
}

func TestRateAndSize(t *testing.T) {
	video := func(r mediafile.Fraction, width int) shot { return shot{Out: 48, Rate: r, Width: width, Height: 100} }
	still := shot{Out: 72, Rate: stillRate, Still: true, Width: 4000, Height: 3000}
	for want, shots := range map[string][]shot{
		"{24 1} 1920x1080 0":       nil,
		"{24 1} 4000x3000 72":      {still},
		"{24 1} 200x100 144":       {still, video(rate(16, 1), 200)},
		"{24 1} 300x100 168":       {video(rate(16, 1), 300), video(rate(24, 1), 200), video(rate(24000, 1001), 100)},
		"{24000 1001} 300x100 120": {video(rate(16, 1), 300), video(rate(24000, 1001), 100)},
		"{30000 1001} 100x100 48":  {video(rate(29982, 1000), 100)},
		"{60 1} 100x100 12":        {video(rate(240, 1), 100)},
		"{30 1} 100x100 49":        {{Out: 48, Rate: rate(2951, 100), Variable: true, Width: 100, Height: 100}},
	} {
		line := timelineOf(shots...)
		if got := fmt.Sprintf("%v %dx%d %d", line.Rate, line.Width, line.Height, line.Frames()); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestTheFilmSetsRateAndShape(t *testing.T) {
	for _, c := range []struct {
		shape         string
		width, height int
		want          string
	}{
		{"16:9", 320, 192, "640x360"},
		{"16:9", 1280, 736, "1280x720"},
		{"16:9", 2160, 3840, "1920x1080"},
		{"2.39:1", 1280, 536, "1280x536"},
		{"4:3", 640, 480, "960x720"},
		{"1:1", 1024, 1024, "1080x1080"},
		{"9:16", 720, 1280, "720x1280"},
	} {
		lib := library{film: film.Film{Format: film.Format{Shape: c.shape, FPS: 25}}}
		line := lib.layOut("", []Clip{
			clipOf(shot{Out: 60, Rate: rate(60, 1), Width: c.width, Height: c.height}),
			clipOf(shot{Out: 24, Rate: stillRate, Still: true, Width: 4000, Height: 3000}),
		}, &format{FollowsFilm: true})
		if got := fmt.Sprintf("%dx%d", line.Width, line.Height); got != c.want || line.Rate != rate(25, 1) || line.Frames() != 50 {
			t.Errorf("%+v gives %s with %d frames at %v", c, got, line.Frames(), line.Rate)
		}
	}
}

// Each clip keeps its duration to half a frame, and shows the frame that covers each moment, inside its trim.
// It starts on its first frame and, unless it is much faster than the timeline, ends on its last.
func TestSourceFrames(t *testing.T) {
	random := rand.New(rand.NewPCG(54, 3))
	rates := []mediafile.Fraction{rate(8, 1), rate(16, 1), rate(24000, 1001), rate(24, 1), rate(25, 1), rate(30000, 1001), rate(30, 1), rate(120, 1), rate(maxRateTerm, 9973), rate(14991, 500), rate(500, 31), rate(59953, 1000)}
	for range 600 {
		var shots []shot
		for range 1 + random.IntN(4) {
			in := random.Int64N(1000)
			shots = append(shots, shot{In: in, Out: in + 1 + random.Int64N(1<<(2+random.IntN(9))), Rate: rates[random.IntN(len(rates))]})
		}
		line := layOutIn(format{Rate: StandardRates()[random.IntN(len(StandardRates()))]}, "", timelineOf(shots...).Clips)
		for _, c := range line.Clips {
			step := big.NewRat(c.Rate.Num*line.Rate.Den, c.Rate.Den*line.Rate.Num) // source frames per timeline frame
			exact, _ := new(big.Rat).Quo(big.NewRat(c.Out-c.In, 1), step).Float64()
			if off := float64(c.Length) - exact; off < -0.5 || off > 0.5 && c.Length > 1 {
				t.Fatalf("%+v at %v is %d frames long, want about %f", c.saved, line.Rate, c.Length, exact)
			}
			speed, _ := step.Float64()
			phase, first, last := line.Phase(c), line.SourceFrame(c, 0), line.SourceFrame(c, c.Length-1)
			if first != c.In || speed <= 1.3 && last != c.Out-1 {
				t.Fatalf("%+v at %v shows %d to %d with phase %d", c.saved, line.Rate, first, last, phase)
			}
			if isMeasuredRate(c.Rate) {
				for _, at := range []float64{0, float64(c.Length-1) * speed} {
					if _, into := math.Modf(at + float64(phase)/PhaseUnits); into < 0.02 || into > 0.98 {
						t.Fatalf("%+v at %v has an end %f into its frame", c.saved, line.Rate, into)
					}
				}
			} else if unshifted := c.In + int64(float64(c.Length-1)*speed+1e-9); phase != 0 && (unshifted == c.Out-1 || speed > 1.3) {
				t.Fatalf("%+v at %v has the needless phase %d", c.saved, line.Rate, phase)
			}
			for i := range c.Length {
				at, got := new(big.Rat).Mul(big.NewRat(i, 1), step), line.SourceFrame(c, i)
				at.Add(at, big.NewRat(phase, PhaseUnits))
				if want := c.In + new(big.Int).Quo(at.Num(), at.Denom()).Int64(); got != want || got >= c.Out {
					t.Fatalf("frame %d of %+v at %v is %d, want %d", i, c.saved, line.Rate, got, want)
				}
			}
		}
	}
}

// A document can be written through /userdata. Whatever validate accepts must lay out within the limits.
func TestAcceptedDocumentsLayOut(t *testing.T) {
	random := rand.New(rand.NewPCG(54, 4))
	values := []int64{-1, 0, 1, 1, 2, 24, 24, 1001, 24000, maxRateTerm, maxFrame, 1 << 62}
	pick := func() int64 { return values[random.IntN(len(values))] }
	accepted := 0
	for range 20000 {
		raw := fmt.Sprintf(`{"clips":[{"id":"a","in":%d,"out":%d,"rate":{"num":%d,"den":%d},"width":%d},{"id":"b","out":1,"rate":{"num":60,"den":1}}]}`, pick(), pick(), pick(), pick(), pick())
		var d document
		if json.Unmarshal([]byte(raw), &d) != nil || d.validate() != nil {
			continue
		}
		accepted++
		line := timelineOf(d.Shots...)
		c := line.Clips[0]
		if last := line.SourceFrame(c, c.Length-1); line.Frames() > MaxMinutes*60*60+2 || last < c.In || last >= c.Out {
			t.Fatalf("%s has %d frames, and its first clip ends on frame %d", raw, line.Frames(), last)
		}
	}
	if accepted < 100 {
		t.Errorf("only %d documents were accepted", accepted)
	}
}
