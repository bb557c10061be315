package render

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/roles/gateway/internal/cut"
)

func (e *encoder) encodeClip(ctx context.Context, clip *cut.Clip, video, audio io.Writer) error {
	samples := e.sampleAt(clip.Start+clip.Length) - e.sampleAt(clip.Start)
	sound := &boundedWriter{to: audio, left: samples * bytesPerSample}
	if clip.Gap {
		black := []string{"-f", "lavfi", "-i", fmt.Sprintf("color=black:size=%dx%d:rate=%s", e.width, e.height, e.rate())}
		return errors.Join(e.workspace.Run(ctx, nil, append(black, e.videoOptions(clip, nil)...), video), sound.fill())
	}
	source, err := e.frames.From(ctx, e.user, clip.File, e.SourceFrame(*clip, 0), clip.Rate, e.width, e.height)
	if err != nil {
		return err
	}
	if err := e.workspace.Run(ctx, &source.Input, e.videoOptions(clip, source.Video), video); err != nil {
		return err
	}
	if audio := clip.Description.Audio; !clip.Muted && (audio.Codec != "" || audio.Channels > 0) {
		filters := append(source.Audio, fmt.Sprintf("aresample=%d:async=1:min_hard_comp=0.02:first_pts=0,apad,atrim=end_sample=%d", sampleRate, samples))
		options := []string{"-nostdin", "-map", "0:a:0", "-af", strings.Join(filters, ","), "-ac", "2", "-f", "s16le", "pipe:1"}
		if err := e.workspace.Run(ctx, &source.Input, options, sound); err != nil {
			return err
		}
	}
	return sound.fill()
}

// videoOptions encode a clip's frames, given the filters that decode them at its own rate.
func (e *encoder) videoOptions(clip *cut.Clip, decode []string) []string {
	filters := slices.Concat(decode, []string{
		premultiply(clip),
		fmt.Sprintf("pad=%d:%d:(ow-iw)/2:(oh-ih)/2", e.width, e.height),
		"scale=out_color_matrix=bt709:out_range=tv:flags=bicubic+accurate_rnd+full_chroma_inp", "format=yuv420p", "setsar=1",
		"setparams=colorspace=bt709:color_primaries=bt709:color_trc=iec61966-2-1:range=tv",
		// Rounding each frame's start up selects the same frames as Timeline.SourceFrame.
		"tpad=stop=-1:stop_mode=clone", "fps=fps=" + e.rate() + ":round=up",
	})
	if clip.Start == 0 && e.FadeIn > 0 {
		filters = append(filters, fmt.Sprintf("fade=t=in:s=0:n=%d", e.FadeIn))
	}
	if clip.Start+clip.Length == e.Frames() && e.FadeOut > 0 {
		filters = append(filters, fmt.Sprintf("fade=t=out:s=%d:n=%d", clip.Length-1-e.FadeOut, e.FadeOut))
	}
	bitRate := strconv.FormatInt(e.bitRate, 10)
	return []string{
		"-nostdin", "-map", "0:v:0", "-vf", strings.Join(filters, ","), "-filter_threads", "1", "-frames:v", strconv.FormatInt(clip.Length, 10),
		"-c:v", "libx264", "-threads", "2", "-preset", "veryfast", "-crf", "18", "-maxrate", bitRate, "-bufsize", bitRate,
		// A raw stream can't reorder frames, and frequent key frames make stepping quick.
		"-bf", "0", "-g", "24", "-x264-params", "stitchable=1", "-a53cc", "0",
		"-colorspace", "bt709", "-color_primaries", "bt709", "-color_trc", "iec61966-2-1", "-color_range", "tv", "-f", "h264", "pipe:1",
	}
}

// premultiply shows transparent pixels over black, as the player does.
func premultiply(clip *cut.Clip) string {
	if clip.Description.Alpha {
		return "format=gbrap,premultiply=inplace=1,format=gbrp"
	}
	return "format=gbrp"
}
