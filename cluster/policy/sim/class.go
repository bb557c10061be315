package sim

import (
	"fmt"
	"slices"

	"github.com/ahelme/comfyume/cluster/policy"
)

// Class is a three-hour class of twenty. Each person queues one job, waits for the result and
// thinks for 150 to 450 seconds. Videos take 60 to 120 seconds and images 5 to 30.
type Class struct {
	Models int // 1: videos only; 2: one model for videos and one for images; 4: two for each
	GPUs   int
	Switch int64 // seconds to load another model
}

// longestImage separates images from videos by their run time.
const longestImage = 30 * second

// Scenario returns the class in the form that Run plays.
func (c Class) Scenario() Scenario {
	seconds := []int64{60, 75, 90, 105, 120}
	if c.Models > 1 {
		seconds = append(seconds, 5, 10, 15, 20, 30)
	}
	var work []Work
	for i, n := range seconds {
		w := Work{Model: "video", Run: n * second}
		if w.Run <= longestImage {
			w.Model = "image"
		}
		if c.Models > 2 {
			w.Model += fmt.Sprint(i % 2)
		}
		work = append(work, w)
	}
	s := Scenario{Name: "class", GPUs: c.GPUs, Swap: c.Switch * second, Length: 3 * hour, Think: 5 * minute}
	for i := range 20 {
		s.People = append(s.People, Person{Name: user(i), At: int64(i) * 15 * second, Batch: 1, Loop: true, Work: work})
	}
	return s
}

// ClassFigures are the results of a class, pooled over seeds. Waits are in whole seconds, and
// include loading the job's own models.
type ClassFigures struct {
	JobsPerHour float64
	Median, P95 int64
	Longest     int64 // includes the jobs that are still waiting at the end
	ImageMedian int64
	Switching   int64 // percent of the GPUs' time
}

// Measure plays the class in the fair order with the seeds 1 to seeds.
func (c Class) Measure(seeds int, b policy.Bounds) ClassFigures {
	s := c.Scenario()
	var f ClassFigures
	var waits, images []int64
	var switching int64
	for seed := range seeds {
		for _, j := range Run(Config{Scenario: s, Mode: policy.Fair, Seed: uint64(seed) + 1, Stage: policy.StageAhead.Milliseconds(), Bounds: b}) {
			if j.Started < 0 {
				f.Longest = max(f.Longest, (s.Length-j.Arrived)/second)
				continue
			}
			var load int64
			if j.Swapped {
				load = s.Swap
			}
			wait := (j.Started + load - j.Arrived) / second
			f.Longest = max(f.Longest, wait)
			if j.Ended < 0 {
				continue
			}
			waits, switching = append(waits, wait), switching+load
			if j.Work.Run <= longestImage {
				images = append(images, wait)
			}
		}
	}
	slices.Sort(waits)
	slices.Sort(images)
	played := max(1, int64(seeds)*s.Length)
	f.JobsPerHour = float64(int64(len(waits))*hour) / float64(played)
	f.Median, f.P95, f.ImageMedian = quantile(waits, 50), quantile(waits, 95), quantile(images, 50)
	f.Switching = switching * 100 / (played * int64(c.GPUs))
	return f
}

// String returns the class as key=value pairs.
func (c Class) String() string {
	return fmt.Sprintf("models=%d gpus=%d switch=%ds", c.Models, c.GPUs, c.Switch)
}

// String returns the figures as key=value pairs.
func (f ClassFigures) String() string {
	return fmt.Sprintf("jobs_per_hour=%.1f p50=%d p95=%d longest=%d image_p50=%d switching=%d%%", f.JobsPerHour, f.Median, f.P95, f.Longest, f.ImageMedian, f.Switching)
}
