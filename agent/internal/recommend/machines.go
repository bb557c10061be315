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

// What is assumed about a class, as in sim.Class. A rehearsal replaces the run and load times.
const (
	assumedParticipants = 20
	assumedVideo        = 90 * time.Second
	assumedImage        = 15 * time.Second
	assumedLoad         = 40 * time.Second
	thinkTime           = 5 * time.Minute // between a result and that person's next job
	jobsPerSwitch       = 4               // the scheduler groups jobs by model
	acceptableWait      = 2 * time.Minute
)

// Sizing estimates a class's waits on one GPU type.
type Sizing struct {
	workload Workload
	offer    status.Offer
	jobTime  time.Duration // on average, with its share of loading models
	measured int           // templates whose times come from a rehearsal
}

// Sizing takes the rehearsal runs that count for the type, by template. Without a type, it assumes
// machines with one GPU.
func (w Workload) Sizing(o status.Offer, rehearsed map[string]status.Run) Sizing {
	s, mix := Sizing{workload: w, offer: o}, w.templates
	if len(mix) == 0 {
		mix = []status.Template{{Makes: templates.MakesVideo}, {Makes: templates.MakesImage}}
	}
	for _, t := range mix {
		run, load := assumedVideo, assumedLoad
		if r, ok := rehearsed[t.Name]; ok {
			load = time.Duration(r.Phases.Loading) * time.Millisecond
			run = time.Duration(r.Millis)*time.Millisecond - load
			s.measured++
		} else if t.Makes == templates.MakesImage || t.Makes == templates.MakesAudio {
			run = assumedImage
		}
		if len(mix) > 1 {
			run += load / jobsPerSwitch
		}
		s.jobTime += run / time.Duration(len(mix))
	}
	return s
}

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
func (s Sizing) Machines() int64 {
	n := int64(1)
	for n < operations.MaxRentedAtOnce && s.Wait(n) > acceptableWait {
		n++
	}
	return n
}

// Notes explains the suggestion, and how the chosen number compares. chosen is 0 if there is none.
func (s Sizing) Notes(chosen int64, spot bool) []Note {
	suggested, class := s.Machines(), english.Plural(s.participants(), "participant", "")
	if s.workload.participants == 0 {
		class += " (assumed until you add people)"
	}
	suggestion := note("Suggested: %s for %s, with an average wait of %s.", countMachines(suggested), class, describeWait(s.Wait(suggested)))
	suggestion.Cost, _ = terms(s.offer, spot)
	suggestion.Cost.Hour *= suggested
	notes := []Note{suggestion, note("%s It assumes that each person queues a job %.0f minutes after their last result.", s.basis(), thinkTime.Minutes())}
	if chosen > 0 && chosen != suggested {
		other := note("With %s, the average wait would be %s.", countMachines(chosen), describeWait(s.Wait(chosen)))
		other.Warn = chosen < suggested
		notes = append(notes, other)
	}
	return notes
}

func (s Sizing) basis() string {
	switch all := len(s.workload.templates); s.measured {
	case 0:
		return "This is an estimate until a rehearsal has measured your templates on this GPU type."
	case all:
		return "This uses the render times measured in your rehearsal."
	default:
		return fmt.Sprintf("This is an estimate, because the last rehearsal measured only %d of your %d templates on this GPU type.", s.measured, all)
	}
}

func countMachines(n int64) string { return english.Plural(int(n), "machine", "") }

func describeWait(d time.Duration) string {
	if d < time.Minute {
		return "under a minute"
	}
	return fmt.Sprintf("about %.0f min", d.Minutes())
}

// QuotaReminder asks the instructor to check her Verda quota, which its API doesn't show.
func QuotaReminder(machines int64) string {
	return fmt.Sprintf("Check in the Verda console that your GPU quota allows %s. An increase takes about one business day.", countMachines(machines))
}
