package queue

import "github.com/ahelme/comfyume/cluster/jobs"

// HoldWhile stops jobs from being assigned while why returns a reason, which waiting jobs then show.
// It is meant for full disks. why is called often, and without the scheduler's lock.
func (s *Scheduler) HoldWhile(why func() string) { s.hold.Store(&why) }

func (s *Scheduler) holdReason() string {
	if why := s.hold.Load(); why != nil {
		return (*why)()
	}
	return ""
}

// rules returns what people have set, with the queue paused during a hold.
func (s *Scheduler) rules() Rules {
	rules := s.peoplesRules()
	if why := s.holdReason(); why != "" {
		rules.Paused.All, rules.Paused.Why = true, why
	}
	return rules
}

// discardedWithoutHold reports whether a result was given up for lack of space although the queue is
// running. The job would start again at once, so only a strike limits how often it renders.
func (s *Scheduler) discardedWithoutHold(reason jobs.Reason) bool {
	return reason.Unquote().Is(jobs.WhyServerDiskFull) && s.holdReason() == ""
}

// Workers of earlier releases do not wait for space. They fail the job if a result is refused, and
// report an unexpected error if its history is. During a hold, neither counts against the job.

func (s *Scheduler) failedForSpace(f jobs.Finish) bool {
	return f.State == jobs.Failed && f.Failure != nil && f.Failure.Type == "no_space" && s.holdReason() != ""
}

func (s *Scheduler) gaveUpForSpace(reason jobs.Reason) bool {
	return reason.Unquote().Is(jobs.WhyTrouble) && s.holdReason() != ""
}
