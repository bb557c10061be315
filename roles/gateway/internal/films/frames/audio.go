package frames

import (
	"fmt"
	"strings"

	"github.com/ahelme/comfyume/roles/gateway/internal/media/clipinfo"
)

// Audio returns a filter graph that mixes all decodable audio tracks of a file to stereo, from the range's
// first frame onwards and then silence without end. It returns "" if there are no such tracks.
func (r *Range) Audio(sampleRate int) string {
	if len(r.tracks) == 0 {
		return ""
	}
	var graph, labels strings.Builder
	for i := range r.tracks {
		track := &r.tracks[i]
		fmt.Fprintf(&graph, "[0:%d]asetpts=PTS-(%.6f)/TB,%s,aresample=%d:async=1:min_hard_comp=0.02:first_pts=0,aformat=sample_fmts=s16:channel_layouts=stereo,apad",
			track.Index, r.audioStart, pairChannels(track), sampleRate)
		if len(r.tracks) == 1 {
			return graph.String()
		}
		fmt.Fprintf(&graph, "[track%d];", i)
		fmt.Fprintf(&labels, "[track%d]", i)
	}
	return fmt.Sprintf("%s%samix=inputs=%d:normalize=0", &graph, &labels, len(r.tracks))
}

// pairChannels returns a filter that adds up discrete channels as stereo pairs. ffmpeg would refuse them, or
// guess a layout and drop the microphone that it takes for a subwoofer.
func pairChannels(track *clipinfo.Stream) string {
	if !track.Discrete() {
		return "anull"
	}
	var sides [2][]string
	for i := range track.Channels {
		sides[i%2] = append(sides[i%2], fmt.Sprint("c", i))
	}
	return "pan=stereo|c0=" + strings.Join(sides[0], "+") + "|c1=" + strings.Join(sides[1], "+")
}
