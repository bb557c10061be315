package recommend

import (
	"cmp"
	"fmt"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

// What is assumed about a class, as in sim.Class. The run times are an H100's, and a rehearsal
// replaces them and the load time.
const (
	assumedParticipants = 20
	assumedVideo        = 90 * time.Second
	assumedImage        = 15 * time.Second
	assumedPaidVideo    = 2 * time.Minute // at the provider, whatever the GPU
	assumedPaidImage    = 30 * time.Second
	assumedLoad         = 40 * time.Second // from disk
	assumedSwitch       = 10 * time.Second // from RAM
	thinkTime           = 5 * time.Minute  // between a result and that person's next job
	jobsPerSwitch       = 4                // the scheduler groups jobs by model
	acceptableWait      = 2 * time.Minute
	negligibleWait      = time.Minute // not worth another machine
)

// Sizing estimates a class's waits on one GPU type.
type Sizing struct {
	workload Workload
	offer    status.Offer
	gpu      gpuSpec
	jobTime  time.Duration // on average, with its share of loading models
	// slowdown is how much longer a render takes than on an H100. It counts as waiting, or else a slow
	// GPU would look cheap because the class gets fewer takes from it.
	slowdown  time.Duration
	rehearsed int // templates whose times come from a rehearsal
	measured  int // of those, the ones with a second take on this type
}

// Sizing estimates the templates' times on a type. Without a type, it assumes machines with one H100.
func (w Workload) Sizing(o status.Offer) Sizing {
	s, mix := Sizing{workload: w, offer: o, gpu: w.hardwareOf(o).gpuSpec}, w.templates
	if o.Type == "" {
		s.gpu = specOf("H100")
	}
	if len(mix)+len(w.paid) == 0 {
		mix = []template{{makes: templates.MakesVideo}, {makes: templates.MakesImage}}
	}
	for _, t := range mix {
		s.add(t, len(mix))
	}
	if len(w.paid) > 0 {
		total := s.jobTime * time.Duration(len(mix))
		for _, wait := range w.paid {
			total += wait
		}
		s.jobTime = total / time.Duration(len(mix)+len(w.paid))
	}
	return s
}

func assumedPaidTime(makes string) time.Duration {
	if makes == templates.MakesImage || makes == templates.MakesAudio {
		return assumedPaidImage
	}
	return assumedPaidVideo
}

// HasPaidJobs reports whether jobs that only call a paid service would hold GPUs.
func (w Workload) HasPaidJobs() bool { return len(w.paid) > 0 }

// WithoutPaidJobs assumes that there is a machine for paid services.
func (w Workload) WithoutPaidJobs() Workload {
	w.paid = nil
	return w
}

// add counts one of n equally popular templates.
func (s *Sizing) add(t template, n int) {
	run, load, speed := assumedVideo, assumedLoad, s.gpu.speedFor(t)
	if t.makes == templates.MakesImage || t.makes == templates.MakesAudio {
		run = assumedImage
	}
	var saving time.Duration // the part of run that a faster GPU doesn't shorten
	timing, sameType := s.workload.timingFor(t, s.offer)
	if timing.Warm() > 0 {
		run = time.Duration(timing.Warm()) * time.Millisecond
		load = max(0, time.Duration(timing.Millis)*time.Millisecond-run)
		saving = min(run, time.Duration(timing.Phases.Saving)*time.Millisecond)
		s.rehearsed++
	}
	switch {
	case timing.Warm() == 0:
		run = scale(run, 1/speed)
	case !sameType:
		run = saving + scale(run-saving, s.workload.timedGPU(timing).speedFor(t)/speed)
	case timing.SecondMillis > 0:
		s.measured++
	}
	s.slowdown += scale(run-saving, max(0, 1-speed)/float64(n))
	switch {
	case !staysLoaded(t.size, s.offer) && !sameType: // A second take on this type would include the reloading.
		run += load
	case n == 1:
	case staysLoaded(s.workload.total, s.offer):
		run += min(load, assumedSwitch) / jobsPerSwitch
	default:
		run += load / jobsPerSwitch
	}
	s.jobTime += run / time.Duration(n)
}

// timingFor returns the latest timing on a type, or else the latest on a GPU of known speed, if any.
func (w Workload) timingFor(t template, o status.Offer) (found operations.Timing, sameType bool) {
	for _, timing := range t.timings {
		if o.Type != "" && cmp.Or(timing.Type, timing.Device) == o.Type {
			found, sameType = timing, true
		} else if !sameType && w.timedGPU(timing).known() {
			found = timing
		}
	}
	return found, sameType
}

func (w Workload) timedGPU(t operations.Timing) gpuSpec {
	return w.hardwareOf(status.Offer{Type: cmp.Or(t.Type, t.Device)}).gpuSpec
}

func scale(d time.Duration, factor float64) time.Duration { return time.Duration(float64(d) * factor) }

// JobTime returns the average time that a job occupies a GPU.
func (s Sizing) JobTime() time.Duration { return s.jobTime }

func (s Sizing) participants() int { return cmp.Or(s.workload.participants, assumedParticipants) }

// Wait returns the average wait for a job to start. It solves the finite-source queue M/M/c//N, in
// which everyone queues one job, waits for its result and then thinks.
func (s Sizing) Wait(machines int64) time.Duration {
	people, gpus := s.participants(), int(machines)*max(1, s.offer.GPUs)
	load := float64(s.jobTime) / float64(thinkTime)
	weight, waiting, thinking := 1.0, 0.0, float64(people) // weight is the relative probability of n open jobs
	for n := 1; n <= people; n++ {
		weight *= load * float64(people-n+1) / float64(min(n, gpus))
		waiting += weight * float64(max(0, n-gpus))
		thinking += weight * float64(people-n)
		if weight > 1 { // Rescale, because a large class would overflow.
			weight, waiting, thinking = 1, waiting/weight, thinking/weight
		}
	}
	return time.Duration(waiting / thinking * float64(thinkTime)) // Little's law
}

// Machines returns the fewest machines with an acceptable wait, or else the most that can be rented.
func (s Sizing) Machines() int64 { return s.Enough(max(acceptableWait-s.slowdown, negligibleWait)) }

// Enough is Machines for any average wait.
func (s Sizing) Enough(wait time.Duration) int64 {
	n := int64(1)
	for n < operations.MaxRentedAtOnce && s.Wait(n) > wait {
		n++
	}
	return n
}

// Measured reports whether a rehearsal has timed every template on this type.
func (s Sizing) Measured() bool { return s.measured > 0 && s.measured == len(s.workload.templates) }

// DescribeClass names the number of participants.
func (s Sizing) DescribeClass() string {
	if s.workload.participants == 0 {
		return fmt.Sprintf("%d people (assumed until you add yours)", s.participants())
	}
	return fmt.Sprintf("%d people", s.participants())
}

// Basis says whether the estimates are measured or guessed.
func (s Sizing) Basis() string {
	switch all := len(s.workload.templates); {
	case s.rehearsed == 0:
		return "This is a guess until you rehearse."
	case s.measured == all:
		return "This uses the render times measured in your rehearsal."
	case s.rehearsed == all:
		return "This is estimated from your rehearsal and rough relative GPU speeds."
	default:
		return fmt.Sprintf("This is partly a guess, because rehearsals have timed only %d of your %d templates.", s.rehearsed, all)
	}
}

// DescribeWait rounds a wait, as in "about 8 minutes".
func DescribeWait(d time.Duration) string {
	if d <= time.Minute {
		return "under a minute"
	}
	return "about " + english.Plural(int(d.Round(time.Minute).Minutes()), "minute", "")
}

// QuotaReminder asks the instructor to check her Verda quota, which its API doesn't show.
func QuotaReminder(machines int64) string {
	return fmt.Sprintf("Check in the Verda console that your GPU quota allows %s, the most that can be rented. An increase takes about one business day.", english.Plural(int(machines), "machine", ""))
}
