package render

import (
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
	"github.com/ahelme/comfyume/roles/mediatest"
)

func TestExpectedTimesAreThoseOfTheTurns(t *testing.T) {
	q := newQueue()
	q.speed = 1
	for i, own := range []struct {
		user  cluster.User
		costs []float64
	}{{"ann", []float64{5, 5, 5, 9}}, {"bob", []float64{1, 2}}, {"ann", []float64{3}}, {"cy", []float64{7, 7, 7, 7, 7, 7, 7}}, {"bob", []float64{4, 4, 4}}} {
		j := &job{id: string(rune('a' + i)), user: own.user}
		for _, cost := range own.costs {
			j.steps = append(j.steps, step{cost: cost})
		}
		q.add(j)
	}
	expected := map[*job]float64{}
	for _, j := range q.all() {
		expected[j] = q.secondsLeft(j)
	}
	order, now := "", 0.0
	for j := q.next(); j != nil; j = q.next() {
		order, now, j.steps = order+j.id, now+j.steps[0].cost, j.steps[1:]
		q.endTurn(j.user)
		if len(j.steps) == 0 {
			q.remove(j)
			if expected[j] != now {
				t.Errorf("%s ended at %v, and was expected at %v", j.id, now, expected[j])
			}
		}
	}
	if want := "cbdabdaedaedaeddd"; order != want {
		t.Errorf("the turns were %s, want %s", order, want)
	}
}

func TestSpeedFollowsLargeStepsOnly(t *testing.T) {
	q := newQueue()
	q.measure(startCost, 5) // a slow start of a tiny shot
	if q.speed > 1.1*initialSpeed {
		t.Errorf("one tiny step changed the speed to %v", q.speed)
	}
	for range 60 {
		q.measure(turnCost, 0.05*turnCost)
	}
	if math.Abs(q.speed-0.05) > 0.001 {
		t.Errorf("the speed is %v, want 0.05", q.speed)
	}
}

// hold appends one still for some seconds.
func (f *fixture) hold(seconds int64) {
	f.add("still", mediatest.FFmpeg(f.t, nil, "-i", mediatest.Clip{First: 7}.File(f.t), "-frames:v", "1", "-f", "image2pipe", "-c:v", "png", "-"), 0, 24*seconds)
}

func TestShortCutEndsWhileALongOneRenders(t *testing.T) {
	t.Parallel()
	f := newFixture(t, mediafile.Fraction{Num: 24, Den: 1})
	f.service.turnCost = 5
	f.hold(MaxMinutes * 60)
	f.call("bob", f.service.Start, 200)
	f.step()
	f.timeline.Clips = nil
	f.hold(2)
	f.call("ann", f.service.Start, 200)
	if ann, bob := f.status("ann"), f.status("bob"); ann.Others != 1 || ann.Seconds < 1 || bob.Seconds <= ann.Seconds {
		t.Errorf("ann %+v, bob %+v", ann, bob)
	}
	for range 4 {
		f.step()
	}
	if ann, bob := f.status("ann"), f.status("bob"); ann.State != done || bob.State != rendering || bob.Rendered == 0 {
		t.Fatalf("ann %+v, bob %+v", ann, bob)
	}

	list := f.service.List()
	if len(list) != 1 || list[0].User != "bob" || list[0].Length != MaxMinutes*60 || list[0].SecondsLeft == 0 {
		t.Fatalf("the instructor sees %+v", list)
	}
	if first, again := f.service.Stop(list[0].ID), f.service.Stop(list[0].ID); first != "bob" || again != "" {
		t.Errorf("stopping gave %q, then %q", first, again)
	}
	if bob := f.status("bob"); bob.State != failed || !strings.Contains(bob.Error, "instructor") || f.step() {
		t.Errorf("bob %+v", bob)
	}
}

func TestRenderThatCannotFinishIsRefused(t *testing.T) {
	t.Parallel()
	f := newFixture(t, mediafile.Fraction{Num: 24, Den: 1})
	f.timeline.Width, f.timeline.Height = 1920, 1080
	f.hold(MaxMinutes * 60)
	f.service.queue.speed = 0.1
	if got := f.call("ann", f.service.Start, 413); !strings.Contains(got, "the limit is 30") {
		t.Errorf("got %s", got)
	}
	f.service.queue.speed = 0.05 // about 27 minutes each
	for _, user := range []cluster.User{"a", "b", "c", "d"} {
		f.call(user, f.service.Start, 200)
	}
	if got := f.call("ann", f.service.Start, 503); !strings.Contains(got, "over 2 hours") || len(f.service.List()) != 4 {
		t.Errorf("got %s", got)
	}
	f.timeline.Clips = nil
	f.hold(2)
	f.call("ann", f.service.Start, 200)
}

func TestSplitClipsKeepEveryFrame(t *testing.T) {
	t.Parallel()
	f := newFixture(t, mediafile.Fraction{Num: 24, Den: 1})
	f.service.turnCost = 0.001
	var want []int
	for _, source := range []mediatest.Clip{{Rate: "16", Frames: 56}, {Rate: "24000/1001", Frames: 80}, {Rate: "30000/1001", Frames: 100}, {Rate: "7", Frames: 20}, {Rate: "35/2", Frames: 60}} {
		f.add("clip", source.Bytes(t), 5, int64(source.Frames))
		clip := f.timeline.Clips[len(f.timeline.Clips)-1]
		if parts := f.service.newEncoder("ann", &f.timeline).partsOf(&clip); len(parts) < 2 {
			t.Fatalf("the clip at %s fps has %d parts", source.Rate, len(parts))
		}
		for i := range clip.Length {
			want = append(want, int(f.timeline.SourceFrame(clip, i)))
		}
	}
	if _, path := f.render(); !slices.Equal(mediatest.Numbers(t, path), want) {
		t.Errorf("the frames are\n%v, want\n%v", mediatest.Numbers(t, path), want)
	}
}
