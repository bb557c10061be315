package mediafile

import (
	"fmt"
	"strings"
)

// MixRate is the sample rate of Mix.
const MixRate = 48_000

// Limiter is the ffmpeg filters that keep audio at MixRate below -2 dBFS, which leaves room for AAC's overshoot.
// Quieter audio is unchanged. They remove their own delay, so their input must run 5 ms past the end.
const Limiter = "alimiter=limit=0.79:attack=5:release=100:level=0,atrim=start_sample=239,asetpts=N/SR/TB"

// Mix returns a filter graph that mixes one or more tracks to stereo, from a timestamp onwards and then
// silence without end. Its samples may exceed full scale.
func Mix(tracks []Stream, start float64) string {
	var graph, labels strings.Builder
	for i := range tracks {
		track := &tracks[i]
		fmt.Fprintf(&graph, "[0:%d]asetpts=PTS-(%.6f)/TB,%s,aresample=%d:async=1:min_hard_comp=0.02:first_pts=0:rematrix_maxval=1,aformat=sample_fmts=flt:channel_layouts=stereo,apad",
			track.Index, start, pairChannels(track), MixRate)
		if len(tracks) == 1 {
			return graph.String()
		}
		fmt.Fprintf(&graph, "[track%d];", i)
		fmt.Fprintf(&labels, "[track%d]", i)
	}
	return fmt.Sprintf("%s%samix=inputs=%d:normalize=0", &graph, &labels, len(tracks))
}

// pairChannels returns a filter that adds up discrete channels as stereo pairs. ffmpeg would refuse them, or
// guess a layout and drop the microphone that it takes for a subwoofer.
func pairChannels(track *Stream) string {
	if !track.Discrete() {
		return "anull"
	}
	var sides [2][]string
	for i := range track.Channels {
		sides[i%2] = append(sides[i%2], fmt.Sprint("c", i))
	}
	return "aformat=sample_fmts=fltp,pan=stereo|c0=" + strings.Join(sides[0], "+") + "|c1=" + strings.Join(sides[1], "+")
}
