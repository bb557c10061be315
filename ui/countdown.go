package ui

import (
	"regexp"
	"slices"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/status"
)

var countdownSentence = regexp.MustCompile(`Starts in about [\d.]+ (s|min|h)\.`)

// startTimes holds the start time that pages have for each waiting job.
type startTimes map[jobs.ID]int64

// steady returns a queue whose rows don't change merely because time passes. The page fills in
// "{countdown}", and a start time is only corrected once it is off by 5%, between 3 and 30 seconds.
func (sent startTimes) steady(queue []status.Job, now int64) ([]status.Job, startTimes) {
	queue, next := slices.Clone(queue), startTimes{}
	for i := range queue {
		j := &queue[i]
		if j.Start == 0 || j.Blocked {
			continue
		}
		id, tolerance := jobs.ID{User: j.User, Prompt: j.Prompt}, min(max((j.Start-now)/20, 3000), 30_000)
		if old := sent[id]; max(old-j.Start, j.Start-old) < tolerance {
			j.Start = old
		}
		next[id], j.Reason = j.Start, countdownSentence.ReplaceAllLiteralString(j.Reason, "{countdown}")
	}
	return queue, next
}
