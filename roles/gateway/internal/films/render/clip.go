package render

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/roles/gateway/internal/films/cut"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/frames"
)

// encodePart appends a part's frames. The last part adds the audio that ends with its clip, if any does.
func (e *encoder) encodePart(ctx context.Context, p part, sound *cut.Clip) error {
	if err := e.encodeVideo(ctx, p.Clip, p.offset, p.length, e.pictures); err != nil || p.offset+p.length < p.Length {
		return err
	}
	if sound == nil {
		return nil
	}
	return e.encodeAudio(ctx, sound, e.audio)
}

// encodeVideo writes count frames of a clip as H.264, from timeline frame clip.Start+first.
// Consecutive parts of a clip give the same frames as the whole.
func (e *encoder) encodeVideo(ctx context.Context, clip *cut.Clip, first, count int64, out io.Writer) error {
	if clip.Gap {
		black := []string{"-f", "lavfi", "-i", fmt.Sprintf("color=black:size=%dx%d:rate=%s", e.width, e.height, e.rate())}
		return e.workspace.Run(ctx, nil, append(black, e.videoOptions(e.fitFilters(clip, false), count)...), out)
	}
	if err := e.frames.CheckComplete(ctx, e.user, clip.File, clip.FileOut()); err != nil {
		return err
	}
	from := e.SourceFrame(*clip, first)
	source, err := e.frames.From(ctx, e.user, clip.File, from, frames.Output{Rate: clip.Rate, Width: e.width, Height: e.height, Fill: clip.Fill})
	if err != nil {
		return err
	}
	filters := slices.Concat(source.Video, e.fitFilters(clip, source.YUV), e.timingFilters(clip, from-e.SourceFrame(*clip, 0), first))
	return e.workspace.Run(ctx, &source.Input, e.videoOptions(filters, count), out)
}

// fitFilters centre frames in the output's size and pixel format. They take RGB unless yuv is set.
func (e *encoder) fitFilters(clip *cut.Clip, yuv bool) []string {
	filters := []string{fmt.Sprintf("pad=%d:%d:(ow-iw)/2:(oh-ih)/2", e.width, e.height)}
	if !yuv {
		filters = []string{premultiply(clip), filters[0], "scale=out_color_matrix=bt709:out_range=tv:flags=bicubic+accurate_rnd+full_chroma_inp", "format=yuv420p"}
	}
	return append(filters, "setsar=1", "setparams=colorspace=bt709:color_primaries=bt709:color_trc=iec61966-2-1:range=tv:field_mode=prog")
}

// timingFilters convert to the timeline's rate and add its fades. Their input begins skipped source frames
// after the clip's in point, and their output at frame first of the clip.
func (e *encoder) timingFilters(clip *cut.Clip, skipped, first int64) []string {
	// Rounding each frame's start up selects the same frames as Timeline.SourceFrame.
	fps := "fps=fps=" + e.rate() + ":round=up"
	filters := []string{
		"tpad=stop=-1:stop_mode=clone",
		fmt.Sprintf("settb=%d/%d", clip.Rate.Den, clip.Rate.Num*cut.PhaseUnits),
		fmt.Sprintf("setpts=PTS%+d", skipped*cut.PhaseUnits-e.Phase(*clip)),
		fps,
		fmt.Sprintf("trim=start_pts=%d", first),
	}
	fade := func(direction string, start, frames int64) string {
		return fmt.Sprintf("fade=t=%s:st=%.6f:d=%.6f", direction, float64(start)/e.Rate.Float(), float64(frames)/e.Rate.Float())
	}
	if clip.Start == 0 && e.FadeIn > 0 {
		filters = append(filters, fade("in", 0, e.FadeIn))
	}
	if clip.Start+clip.Length == e.Frames() && e.FadeOut > 0 {
		filters = append(filters, fade("out", clip.Length-1-e.FadeOut, e.FadeOut))
	}
	// Newer versions of ffmpeg forget the rate after setpts, and the encoder needs it.
	return append(filters, "setpts=PTS-STARTPTS", fps)
}

// videoOptions encode the first count frames that leave the filters.
func (e *encoder) videoOptions(filters []string, count int64) []string {
	options := []string{"-nostdin", "-map", "0:v:0", "-vf", strings.Join(filters, ","), "-filter_threads", "1", "-frames:v", strconv.FormatInt(count, 10)}
	return slices.Concat(options, e.h264Options(), []string{"-f", "h264", "pipe:1"})
}

func (f format) h264Options() []string {
	bitRate := strconv.FormatInt(f.bitRate, 10)
	return []string{
		"-c:v", "libx264", "-threads", "2", "-preset", "veryfast", "-crf", "18", "-maxrate", bitRate, "-bufsize", bitRate,
		// A raw stream can't reorder frames, and frequent key frames make stepping quick.
		"-bf", "0", "-g", "24", "-x264-params", "stitchable=1", "-a53cc", "0",
		"-colorspace", "bt709", "-color_primaries", "bt709", "-color_trc", "iec61966-2-1", "-color_range", "tv",
	}
}

// premultiply shows transparent pixels over black, as the player does.
func premultiply(clip *cut.Clip) string {
	if clip.Description.Alpha {
		return "format=gbrap,premultiply=inplace=1,format=gbrp"
	}
	return "format=gbrp"
}
